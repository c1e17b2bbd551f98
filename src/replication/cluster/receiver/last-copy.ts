/** Reads the position of the last copy from a stored window. */
import { DedupWindow } from '../../../modules/dedup-keys/index.js';
import type { SourcePosition } from '../../../modules/entry/index.js';
import { FULL_RANGE } from '../../../modules/ring/index.js';
import type { DedupSnapshot } from '../../send-queue/index.js';
import { highestOf, proofsOf } from '../../send-queue/internal.js';

export function lastCopyIn(window: DedupSnapshot | undefined, producer: string): SourcePosition | undefined {
  return window && highestOf(proofsOf(DedupWindow.restore(window), producer, FULL_RANGE));
}
