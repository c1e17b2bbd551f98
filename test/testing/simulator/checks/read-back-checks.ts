/**
 * The invariant `reading`: what a replicator reads back from the remote depends on what it had in flight, never on what the
 * remote retains. The first search of a direction is exempt, because no cursor shows yet where copies can be.
 */

import { formatSourcePosition, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { isLegacy, segmentFact } from '../../../../src/modules/layout/index.js';
import { overlaps } from '../../../../src/modules/ring/index.js';
import type { SegmentLog } from '../cluster/log.js';
import { isRecordOf } from '../cluster/topic.js';
import type { Direction, ReplicatorProcess } from '../link/direction.js';

export class ReadBackChecks {
  /** For each remote segment, by source segment: the index from which the remote segment can have its copies. */
  private readonly firstUse = new WeakMap<SegmentLog, Map<number, number>>();
  private isFirstSearchOver = false;

  constructor(private readonly link: Direction) {}

  /** Called when the cursors do not show any more where copies are: a topic was created again. */
  recreated(): void {
    this.isFirstSearchOver = false;
  }

  /** Called when a producer of a source segment has been opened on a remote segment. */
  opened(log: SegmentLog, sourceSegmentId: number): void {
    const { source, remote } = this.link;
    const uses = this.usesOf(log);
    const segment = source.layout.segments.get(sourceSegmentId);
    const isInRange =
      segment !== undefined &&
      (isLegacy(segment) || remote.partitions.has(log.segmentId) || overlaps(segment.range, log.range));
    // A remote segment that gets only keys from outside the range of the source segment is searched from its start.
    if (!uses.has(sourceSegmentId)) uses.set(sourceSegmentId, isInRange ? log.entries.length : 0);
  }

  private usesOf(log: SegmentLog): Map<number, number> {
    const uses = this.firstUse.get(log) ?? new Map<number, number>();
    this.firstUse.set(log, uses);
    return uses;
  }

  /** Called after cursors were stored. */
  written(): void {
    const { source, remote, options } = this.link;
    const { records } = source.toward(remote.cluster);
    // A checkpoint that only follows the end of an unused segment looks like that of a lane to a successor.
    for (const [sourceSegmentId, { checkpoints }] of options.restMs === undefined ? [] : records) {
      for (const [segmentId, at] of checkpoints) {
        const log = remote.logs.get(segmentId);
        if (log === undefined) continue;
        const uses = this.usesOf(log);
        uses.set(sourceSegmentId, Math.min(log.indexAfter(at), uses.get(sourceSegmentId) ?? log.entries.length));
      }
    }
    this.isFirstSearchOver ||= source.layout.active.every((segment) => {
      const record = records.get(segment.segmentId);
      const isOfDeletedRemote = Object.entries(record?.remoteCreatedAtMs ?? {}).some(
        ([id, createdAtMs]) => !['same', 'pruned'].includes(segmentFact(remote.layout, Number(id), createdAtMs)),
      );
      return record?.readBack !== undefined && isRecordOf(segment, record) && !isOfDeletedRemote;
    });
  }

  /** Returns why reading a remote segment from the position after `after` breaks the invariant; undefined if it does not. */
  forbids(process: ReplicatorProcess, log: SegmentLog, after: SourcePosition | undefined): string | undefined {
    if (!this.isFirstSearchOver) return undefined;
    const { source, remote } = this.link;
    const { records } = source.toward(remote.cluster);
    // A rebuilt remote whose clock is slow looks like a restored one, and is searched from its start.
    const copies = [...records.values()].flatMap(({ lastCopies = [] }) => lastCopies);
    if (
      remote.incarnation > 0 &&
      copies.some((copy) => segmentFact(remote.layout, copy.segmentId, copy.createdAtMs) === 'undone')
    )
      return undefined;
    const uses = [...(this.firstUse.get(log) ?? [])].filter(([id]) => {
      const segment = source.layout.segments.get(id);
      const record = records.get(id);
      const isDrained = segment === undefined || (record?.drained === true && isRecordOf(segment, record));
      // A search can begin while the answer to the segment's last cursor write is on its way.
      return !isDrained || process.replicator.hasDrained(id) === false;
    });
    const earliest = Math.min(log.entries.length, ...uses.map(([, index]) => index));
    const from = Math.max(log.indexAfter(after), log.trimmed);
    const first = log.entries[from];
    if (first === undefined || from >= earliest) return undefined;
    const where = `segment ${log.segmentId} of ${remote.cluster} from ${formatSourcePosition(first.position)}`;
    return `${where}, although nothing that is still unsettled was sent there so early`;
  }
}
