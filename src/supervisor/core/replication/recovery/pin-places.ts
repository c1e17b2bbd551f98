/**
 * Computes how far the pin may advance in each remote segment. The pin must retain every entry that a restarted replicator may
 * read back. It therefore stops at the lowest checkpoint among the source segments that can send to that remote segment.
 */

import type { SourcePosition } from '../../../../modules/entry/index.js';
import { lowestPosition } from '../../../../modules/entry/index.js';
import { isLegacy, type Layout, type Segment } from '../../../../modules/layout/index.js';
import { overlaps } from '../../../../modules/ring/index.js';
import { checkpointOf, recordOf } from '../cursor/cursor.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { areParentsDrained } from '../cursor/parent-gate.js';
import { ACCEPTED_ID, TOPIC_ID } from '../cursor/reset.js';
import type { RemoteTopicLayout } from '../remote-values.js';

export interface PinPlan {
  /** Maps each remote segment id to the position up to which its pin may advance. The pins of omitted segments must not move. */
  readonly places: Map<number, SourcePosition>;
  /** The sealed remote segments that no process will read back. Their pins may advance to the end. */
  readonly unneeded: readonly Segment[];
}

/** `mayRest` is true for replicators with the option `restMs`. They keep no checkpoint in a sealed segment without copies. */
export function pinPlan(
  source: Pick<Layout, 'segments'>,
  remote: Pick<RemoteTopicLayout, 'segments'>,
  records: ReadonlyMap<number, CursorRecord>,
  mayRest: boolean,
): PinPlan {
  const places = new Map<number, SourcePosition>();
  const unneeded: Segment[] = [];
  const reading = mayReadBack(source, records, mayRest);
  for (const segment of remote.segments.values()) {
    const isFinal = mayRest && segment.state === 'sealed';
    const senders = reading.filter(
      (one) => touches(one, segment) && !(isFinal && hasNoCopies(segment, recordOf(one, records))),
    );
    if (isFinal && senders.length === 0) unneeded.push(segment);
    // The pin of a remote segment cannot advance until every source segment that sends to it has a checkpoint.
    const lowest = lowestPosition(senders.map((one) => checkpointIn(segment, one, records)));
    if (lowest !== undefined) places.set(segment.segmentId, lowest);
  }
  return { places, unneeded };
}

function hasNoCopies(remote: Segment, record: CursorRecord | undefined): boolean {
  if (record?.readBack === undefined || record.drained) return false;
  return record.readBack === 'nothing' || checkpointOf(remote, record) === undefined;
}

/**
 * True if the stored cursors show that no process has anything to read back. The pin can then be released. `mayTerminate` is true
 * for the source of a move, which a cut-over can terminate.
 */
export function isPinUnused(
  source: Pick<Layout, 'segments'>,
  records: ReadonlyMap<number, CursorRecord>,
  mayTerminate = false,
): boolean {
  if (mayTerminate && isTerminated(source, records)) return true;
  return mayReadBack(source, records, true).every((segment) => {
    const record = recordOf(segment, records);
    return record?.readBack === 'nothing' && !record.drained;
  });
}

/** True if all segments are drained, even the active ones, and no cursor or claim shows a successor that the layout lacks. */
function isTerminated({ segments }: Pick<Layout, 'segments'>, records: ReadonlyMap<number, CursorRecord>): boolean {
  const ids = [...segments.keys()];
  const nextId = Math.max(...ids) + 1;
  // The ids of claims count down from `TOPIC_ID`.
  const hasSuccessor = [...records.keys()].some((id) => id >= nextId && id < TOPIC_ID - nextId && id !== ACCEPTED_ID);
  return !hasSuccessor && ids.every((id) => records.get(id)?.drained === true);
}

/**
 * The source segments that are not drained. With `mayRest`, those that wait for a parent are left out: they have not sent, and a
 * pin that starts at the end keeps nothing that their first search would find.
 */
function mayReadBack(
  source: Pick<Layout, 'segments'>,
  records: ReadonlyMap<number, CursorRecord>,
  mayRest: boolean,
): readonly Segment[] {
  const hasDrained = (id: number) => {
    const parent = source.segments.get(id);
    return parent && recordOf(parent, records)?.drained;
  };
  return [...source.segments.values()].filter((segment) => {
    const record = recordOf(segment, records);
    if (record === undefined) return !mayRest || areParentsDrained(segment, source, hasDrained);
    return segment.state === 'active' || !record.drained;
  });
}

/** The position up to which a source segment's cursor record lets the pin of a remote segment advance; undefined if unknown. */
function checkpointIn(
  remote: Segment,
  source: Segment,
  records: ReadonlyMap<number, CursorRecord>,
): SourcePosition | undefined {
  // If a source segment is drained but still listed as active, our source layout is stale and lacks the segment's successors.
  // Their replicators may need to read back remote entries, so return no checkpoint. This keeps the pin from advancing.
  const isOldLayout = records.get(source.segmentId)?.drained === true;
  const record = isOldLayout ? undefined : recordOf(source, records);
  // A store that writes maps as JSON may return this field as a list of pairs.
  const searchedTo = record?.searchedTo && checkpointOf(remote, { ...record, checkpoints: new Map(record.searchedTo) });
  return searchedTo ?? checkpointOf(remote, record);
}

function touches(source: Segment, remote: Segment): boolean {
  return isLegacy(source) || isLegacy(remote) || overlaps(source.range, remote.range);
}
