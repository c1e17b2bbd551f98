/**
 * A model of the replication from one simulated cluster to another. It divides batches, leaves entries out, and stores its cursor
 * late. Its cursor never passes markers at the end of a segment.
 */
import { joinBuffers, parseEntry, restamp } from '../../core/entry/index.js';
import type { CursorRecord } from '../../ports/index.js';
import { encode, type SimulatedCluster } from './cluster.js';
import type { SimulatedSegment, Stored } from './segment.js';

const NEW: CursorRecord = { session: 1, drained: false, skipped: [], checkpoints: new Map() };

export class SimulatedDirection {
  /** The direction copies nothing before this time, because it has not started or is paused. */
  resumesAtMs = 0;
  /** The fault that hits the next original entry, which is then not copied. */
  nextOmission: 'skipped' | 'lost' | undefined;
  private readonly stored = new Map<number, CursorRecord>();
  private readonly current = new Map<number, CursorRecord>();

  constructor(
    readonly from: SimulatedCluster,
    readonly to: SimulatedCluster,
  ) {
    to.cursors.set(from.name, this.stored);
  }

  /** Stores the cursors of the previous step, and copies at most `limit` entries of each segment. */
  step(limit: number): void {
    if (this.from.isLost || this.to.isLost) return;
    for (const [segmentId, record] of this.current) this.stored.set(segmentId, record);
    for (const segment of this.from.segments.values()) {
      const { segmentId, entries } = segment;
      let record = this.current.get(segmentId) ?? NEW;
      const rest = entries.slice(segment.countUpTo(record.settled)).filter(({ messages }) => messages.length > 0);
      for (const entry of rest.slice(0, limit)) record = { ...this.copy(entry, record), settled: entry.position };
      const drained = rest.length <= limit && this.from.layout.segments.get(segmentId)?.state === 'sealed';
      this.current.set(segmentId, { ...record, drained });
    }
  }

  /** The number of entries of a segment that the source may delete. */
  released(segment: SimulatedSegment): number {
    return segment.countUpTo(this.stored.get(segment.segmentId)?.settled);
  }

  hasDrained({ segmentId }: SimulatedSegment): boolean {
    return this.stored.get(segmentId)?.drained ?? false;
  }

  /** Removes the cursor of a pruned segment, unless it lists omissions. */
  forget({ segmentId }: SimulatedSegment): void {
    const { skipped, incompleteUpTo } = this.current.get(segmentId) ?? NEW;
    this.current.delete(segmentId);
    if (skipped.length === 0 && incompleteUpTo === undefined) this.stored.delete(segmentId);
  }

  private copy(entry: Stored, record: CursorRecord): CursorRecord {
    const { position, messages, replicateTo } = entry;
    const { from, to, nextOmission } = this;
    if (!entry.isOriginal) return record;
    const isExcluded = replicateTo.length > 0 && !replicateTo.includes(to.name);
    if (isExcluded || nextOmission !== undefined) {
      for (const { name } of messages) to.omitted.add(name);
      if (isExcluded) return record;
      this.nextOmission = undefined;
      return nextOmission === 'lost'
        ? { ...record, incompleteUpTo: position }
        : { ...record, skipped: [...record.skipped, position] };
    }
    const groups = [...to.route(messages)];
    for (const [part, [segment, group]] of groups.entries()) {
      const [bytes, sourcePosition] =
        groups.length === 1 ? [entry.bytes, position] : [encode(group, replicateTo), { ...position, part }];
      const copy = joinBuffers(restamp(parseEntry(bytes), { replicatedFrom: from.name, sourcePosition }));
      segment.append({ bytes: copy, messages: group, isOriginal: false, replicateTo });
    }
    return record;
  }
}
