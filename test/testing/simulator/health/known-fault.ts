/** The fault of the product that this simulation finds, and that is not mended. A run counts the seeds that meet it, and goes on. */
import type { HealthWorld, WrittenMessage } from './world.js';

export const KNOWN_FAULT =
  'known fault: under a dispatch rate, an entry that has expired during its read counts in place of a waiting one';

/**
 * The age of a backlog is counted in entries. If a read delivers an entry that the source has deleted meanwhile, the status can call
 * one waiting message of that segment replicated, until that message arrives. The cursor passes the deleted entry, whether it is then
 * copied or reported as lost. Only a throttled read lasts long enough for the source to report a backlog without its entry.
 *
 * `claimed` has all waiting messages that the status calls replicated. Each needs its own deleted entry, which a throttled read has
 * returned since the message was written.
 */
export function isCountedInPlaceOfDeleted(
  world: HealthWorld,
  message: WrittenMessage,
  claimed: readonly WrittenMessage[],
): boolean {
  const isInSegment = ({ segmentId }: { readonly segmentId: number }) => segmentId === message.segmentId;
  const deleted = world.deletedInRead.filter((one) => isInSegment(one) && one.atMs >= message.atMs);
  return claimed.filter(isInSegment).length <= deleted.length;
}
