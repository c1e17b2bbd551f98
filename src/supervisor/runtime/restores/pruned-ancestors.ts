/** Asks the remote for the copies of the ancestors that the source has pruned. Only their kept cursors still name those copies. */

import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { coverTogether, type HashRange, overlaps } from '../../../modules/ring/index.js';
import {
  type CursorRecord,
  type FactsFor,
  isCopyLost,
  recordOf,
  reportsDeletedParents,
  unexplainedCopies,
  vouchesForParents,
  withHeldRange,
} from '../../core/replication/index.js';
import { Copies, type CopyPorts } from './lost-copies.js';

interface Ports extends CopyPorts {
  sourceLayout(): Layout | undefined;
  readonly records: ReadonlyMap<number, CursorRecord>;
}

/** A source segment with a cursor. */
interface Relative {
  readonly segmentId: number;
  readonly record: CursorRecord;
  readonly range: HashRange;
  readonly isPruned: boolean;
}

/** Returns the state of a lost copy of a pruned ancestor; undefined if there is none, or if the loss was reported before. */
export async function lostOfPrunedAncestors(
  ports: Ports,
  segment: SourceSegment,
  signal: AbortSignal,
): Promise<FactsFor<'position'> | undefined> {
  const relatives = relativesOf(ports, segment);
  const ask = async ({ segmentId, range, record, isPruned }: Relative) => {
    const copies = new Copies(ports, { segmentId, range, legacy: false }, record, signal);
    const states = await (isPruned ? statesOf(copies) : Promise.all(copies.places.map((copy) => copies.factsOf(copy))));
    return { places: copies.places, states };
  };
  const reports = ({ segmentId, record }: Relative) =>
    reportsDeletedParents({ sourceLayout: ports.sourceLayout(), segmentId }, record);
  const vouching = new Set<Relative>();
  for (const ancestor of relatives) {
    const { segmentId, record, range, isPruned } = ancestor;
    if (!isPruned || !record.drained || segmentId > segment.segmentId || !overlaps(range, segment.range)) continue;
    const descendants = relatives.filter((one) => isDescendant(one, ancestor));
    if (descendants.some((one) => vouching.has(one) || reports(one))) continue;
    const { places, states } = await ask(ancestor);
    // Without its range, a segment may be no descendant of the older ones.
    if (vouchesForParents(states) && record.range !== undefined) vouching.add(ancestor);
    const lost = states.filter(isCopyLost);
    let missing = places.filter((_, i) => lost.some((state) => state === states[i]));
    // A dedup window may forget a segment once a descendant has sent to it.
    for (const descendant of ports.remote.supports.dedup === 'window' ? descendants : []) {
      if (missing.length === 0) break;
      const later = await ask(descendant);
      missing = [
        ...unexplainedCopies(
          missing.map((copy) => withHeldRange(record, copy)),
          later.places,
          later.states,
        ),
      ];
    }
    if (missing.length > 0) return lost[0];
  }
  return undefined;
}

/** True if the remote has all copies of the pruned ancestors. False also if a cursor is gone, or cannot show that. */
export async function hasPrunedCopies(ports: Ports, segment: SourceSegment, signal: AbortSignal): Promise<boolean> {
  const kept = ports.sourceLayout()?.segments;
  const vouched: HashRange[] = [];
  for (let segmentId = segment.segmentId - 1; segmentId >= 0 && !coverTogether(vouched, segment.range); segmentId--) {
    if (kept?.has(segmentId)) continue;
    const record = ports.records.get(segmentId);
    const range = record?.range;
    if (record === undefined || range === undefined) return false;
    if (!overlaps(range, segment.range)) continue;
    // A new producer name can leave a cursor without the copies under the earlier one.
    if (!record.drained || record.renamed !== undefined) return false;
    const states = await statesOf(new Copies(ports, { segmentId, range, legacy: false }, record, signal));
    if (states.some((state) => isCopyLost(state) || state.entry !== 'same')) return false;
    if (vouchesForParents(states)) vouched.push(range);
  }
  return true;
}

/** The states of the last copies of a pruned segment. Its cursor can name a remote segment that has only inherited a copy. */
function statesOf(copies: Copies): Promise<FactsFor<'position'>[]> {
  const states = copies.places.map(async (copy): Promise<FactsFor<'position'>> => {
    const state = await copies.factsOf(copy);
    const isUndone = isCopyLost(state) && state.segment !== 'same' && state.segment !== 'pruned';
    return isUndone && (await copies.isShownByActive(copy)) ? { segment: 'same', entry: 'same' } : state;
  });
  return Promise.all(states);
}

/** The youngest come first. A pruned segment whose cursor lacks the range counts as an ancestor of `segment`. */
function relativesOf({ sourceLayout, records }: Ports, segment: SourceSegment): Relative[] {
  const layout = sourceLayout();
  if (layout === undefined) return [];
  const relatives = [...records].flatMap(([segmentId, record]) => {
    const kept = layout.segments.get(segmentId);
    if (segmentId < 0 || segmentId >= layout.nextSegmentId || (kept && !recordOf(kept, records))) return [];
    return { segmentId, record, range: kept?.range ?? record.range ?? segment.range, isPruned: kept === undefined };
  });
  return relatives.sort((a, b) => b.segmentId - a.segmentId);
}

function isDescendant(one: Relative, ancestor: Relative): boolean {
  return one.segmentId > ancestor.segmentId && overlaps(one.range, ancestor.range);
}
