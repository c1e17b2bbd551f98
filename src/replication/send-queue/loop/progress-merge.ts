/** Joins the progress of this loop with the stored progress, which a second loop for the same destination can have written. */

import { isAfter } from '../../../modules/entry/index.js';
import { withDropsOf } from './drops.js';
import { keysWithout, within } from './evidence.js';
import { withExclusions } from './exclusions.js';
import { type Checkpoint, type Progress, withBequest } from './progress.js';

/** Takes over the facts that no loop may forget. The cursor stays, because it belongs to the queue. Returns `own` if nothing is new. */
export function withStored(own: Progress, stored: Progress): Progress {
  let merged = own;
  if (stored.heals > own.heals) merged = { ...own, heals: stored.heals, lasting: stored.lasting };
  else if (stored.heals === own.heals) merged = withLasting(own, stored.lasting);

  if (isAfter(stored.undoneUpTo, own.undoneUpTo)) merged = { ...merged, undoneUpTo: stored.undoneUpTo };

  return withDropsOf(withExclusions(withInheritanceOf(merged, stored), stored), stored);
}

/** Adds the keys that only `other` has taken over from the ancestors, with their proofs. Returns `own` if no key is new. */
export function withInheritanceOf(own: Progress, other: Progress): Progress {
  let merged = own;
  for (const keys of other.takenOver.flatMap((range) => keysWithout(range, own.takenOver))) {
    const inherited = withBequest(merged.inherited, within(other.inherited, keys), keys);
    merged = { ...merged, inherited, takenOver: [...merged.takenOver, keys] };
  }
  return merged;
}

/** Returns `progress` unless the checkpoint is further than its own. */
export function withLasting(progress: Progress, lasting: Checkpoint | undefined): Progress {
  return isAfter(lasting?.cursor, progress.lasting?.cursor) ? { ...progress, lasting } : progress;
}

/** A loop that lags must not overwrite such progress, because the host may have deleted the batches between the two cursors. */
export function isAhead(stored: Progress, own: Progress): boolean {
  return stored.heals >= own.heals && isAfter(stored.cursor, own.cursor);
}
