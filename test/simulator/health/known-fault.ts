/** The fault of the product that this simulation finds, and that is not mended. A run counts the seeds that meet it, and goes on. */
import type { HealthWorld, WrittenMessage } from './world.js';

export const KNOWN_FAULT =
  'known fault: under a dispatch rate, an entry that has expired during its read counts in place of a waiting one';

/**
 * The age of a backlog is counted in entries. If a read delivers an entry that the source has deleted meanwhile, the status can call
 * one waiting message of that segment replicated. That lasts long enough to show only if the source delivers slowly.
 *
 * `claimed` has all waiting messages that the status calls replicated. Each needs its own deleted entry, which has arrived since the
 * message was written.
 */
export function isCountedInPlaceOfDeleted(
  world: HealthWorld,
  message: WrittenMessage,
  claimed: readonly WrittenMessage[],
): boolean {
  const isInSegment = ({ segmentId }: WrittenMessage) => segmentId === message.segmentId;
  const deleted = world.written.filter((one) => isInSegment(one) && (one.arrivedDeletedAtMs ?? 0) >= message.atMs);
  return world.faults.has('dispatchRate') && claimed.filter(isInSegment).length <= deleted.length;
}
