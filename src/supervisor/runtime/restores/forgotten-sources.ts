/** Asks the remote for the copies of the descendants of a drained segment, whose own copies a dedup window may have forgotten. */

import { isLegacy, type Layout, segmentFact } from '../../../modules/layout/index.js';
import {
  type CopyPlace,
  type CursorRecord,
  descendantsOf,
  isCopyLost,
  isRestoredAtStart,
  recordOf,
  unexplainedByHidden,
  unexplainedCopies,
} from '../../core/replication/index.js';
import { Copies, type CopyPorts } from './lost-copies.js';

interface Ports extends CopyPorts {
  sourceLayout(): Layout | undefined;
  readonly records: ReadonlyMap<number, CursorRecord>;
}

/** True if the descendants explain each of the `missing` copies. */
export async function isForgotten(
  ports: Ports,
  segmentId: number,
  missing: readonly CopyPlace[],
  signal: AbortSignal,
): Promise<boolean> {
  const remoteLayout = ports.remoteLayout();
  if (missing.length === 0 || remoteLayout === undefined || ports.remote.supports.dedup !== 'window') return false;
  const isUndone = (copy: CopyPlace) => segmentFact(remoteLayout, copy.segmentId, copy.createdAtMs) === 'undone';
  let unexplained = missing;
  // The youngest come first, because the window may have forgotten older descendants too.
  for (const descendant of descendantsOf(ports.sourceLayout(), segmentId).reverse()) {
    const record = recordOf(descendant, ports.records);
    if (record === undefined || isRestoredAtStart(record)) continue;
    const copies = new Copies(ports, { ...descendant, legacy: isLegacy(descendant) }, record, signal);
    // A descendant with a copy in an undone segment proves nothing, so the remote need not be called for it.
    if (copies.places.some(isUndone)) continue;
    const states = await Promise.all(copies.places.map((copy) => copies.factsOf(copy)));
    unexplained = unexplainedCopies(unexplained, copies.places, states);
    if (unexplained.length > 0 && !states.some(isCopyLost))
      unexplained = unexplainedByHidden(unexplained, await copies.hiddenCopies(), record);
    if (unexplained.length === 0) return true;
  }
  return false;
}
