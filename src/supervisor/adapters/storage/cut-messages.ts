/**
 * A restore can cut a chunked message, and only the window of its segment shows that. So `prune` keeps a sealed segment with an incomplete
 * message until the replicator has sent to a successor, because a check for a restore comes before that send.
 */
import type { DedupSnapshot } from '../../../modules/dedup-keys/index.js';
import { isAfter, parseSourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';

/** A source may never send again. In milliseconds since the seal. */
const LONGEST_WAIT_MS = 24 * 3_600_000;

/** `heirs` are the windows of the active segments that have keys of the sealed one. */
export function awaitsCheck(
  { sealedAtMs }: Segment,
  window: DedupSnapshot,
  heirs: readonly DedupSnapshot[],
  nowMs: number,
): boolean {
  const hasGoneOn = (producer: string) =>
    heirs.some((heir) => isAfter(lastOf(heir, producer), lastOf(window, producer)));
  return nowMs - sealedAtMs < LONGEST_WAIT_MS && !Object.keys(window.completeTo ?? {}).every(hasGoneOn);
}

function lastOf({ producers }: DedupSnapshot, producer: string) {
  const text = producers[producer];
  return text === undefined ? undefined : parseSourcePosition(text);
}
