/**
 * Compares the evidence of one source segment with both clusters. If a cluster has gone back in time, the check returns the cursor
 * records from which replication has to start again.
 */
import { earliest, hasReached, type SourcePosition } from '../../core/entry/index.js';
import { isLegacy, type Layout } from '../../core/layout/index.js';
import {
  afterRemoteWentBack,
  afterSourceWentBack,
  DELETED_PARENTS,
  type Evidence,
  readFromOf,
  recordOf,
  stepBack,
  withLoss,
  withStepBack,
} from '../../core/replication/index.js';
import { coverTogether } from '../../core/ring/index.js';
import type { SourceSegment } from '../../core/routing/index.js';
import { orUndefined, timeOfDay, withSignals } from '../../platform/index.js';
import type { CursorRecord } from '../../ports/index.js';
import type { SegmentEvidence } from './evidence.js';
import { Copies, type CopyPorts, LAYOUT_WAIT_MS } from './lost-copies.js';
import { hasNewerEntry } from './newer-entries.js';

export interface CheckPorts extends CopyPorts {
  sourceLayout(): Layout | undefined;
  /** The latest known cursors, by source segment. */
  readonly records: ReadonlyMap<number, CursorRecord>;
}

/** New cursor records by source segment. Empty if nothing has gone back. */
export type Rewinds = ReadonlyMap<number, CursorRecord>;

export class StepBackCheck {
  constructor(
    private readonly ports: CheckPorts,
    private readonly segment: SourceSegment,
    private readonly evidence: SegmentEvidence,
    /** Returns the cursor record that was stored last. */
    private readonly record: () => CursorRecord,
    private readonly signal: AbortSignal,
  ) {}

  /** False if the source lacks the entry that was read last. */
  private async sourceHolds(): Promise<boolean> {
    const readFrom = readFromOf(this.record());
    const lastRead = this.evidence.lastRead ?? (readFrom && { position: readFrom });
    const emptyUpTo = hasReached(lastRead?.position, readFrom) ? undefined : readFrom;
    return (
      lastRead === undefined || (await this.ports.source.holds?.(this.segment.segmentId, lastRead, emptyUpTo)) !== false
    );
  }

  /** Rejects if a cluster does not answer. `withRemote` needs the layout of the remote. */
  async rewinds(withRemote: boolean, withSource: boolean): Promise<Rewinds> {
    const { segmentId } = this.segment;
    const own = (rewound: CursorRecord) => new Map([[segmentId, rewound]]);
    const stored = this.record();
    if (withSource && !(await this.sourceHolds()))
      return own(await this.fromSubscription(this.evidence.addTo(this.record())));
    // The last acknowledgement of a drained segment can come after its end, when nothing can be read any more.
    if (stored.drained && !this.signal.aborted && !(await this.hasEnded(stored))) {
      const step = stepBack('source', this.nowMs, stored.settled, stored.settled);
      return own(withStepBack({ ...stored, drained: false }, step));
    }
    if (!withRemote) return new Map();
    const record = this.evidence.addTo(this.record());
    const copies = new Copies(this.ports, this.segment, record, this.signal);
    const lastCopies = record.lastCopies ?? [];
    const lost = new Set<number>();
    const states = lastCopies.map(async (copy) => [copy.segmentId, await copies.stateOf(copy)] as const);
    for (const [id, state] of await Promise.all(states)) {
      if (state === 'lost') lost.add(id);
      if (state === 'deleted') this.evidence.forget(id);
    }
    if (lost.size > 0) {
      const step = stepBack('remote', this.nowMs, await copies.completeUpTo(lost), record.settled);
      const rewound = afterRemoteWentBack(record, step, lost);
      return own(this.withDeletedParents(rewound) ?? rewound);
    }
    const stranger = withSource ? await this.strangeWatermark(copies, record) : undefined;
    if (stranger !== undefined) {
      return own(afterSourceWentBack(record, stepBack('source', this.nowMs, record.settled, stranger), true));
    }
    if (lastCopies.length > 0) return new Map();
    // The source can delete a parent after the step back was found, and before the parent is sent again.
    const isResent = record.settled !== undefined && hasReached(record.settled, record.stepBack?.to) && !record.losses;
    const reported = isResent ? undefined : this.withDeletedParents(record);
    return reported === undefined ? this.ancestorsWithLostCopies(segmentId, new Set()) : own(reported);
  }

  /** Reports a possible loss in the deleted parents, once for each step back of the remote. Undefined if there is none to report. */
  private withDeletedParents(record: CursorRecord): CursorRecord | undefined {
    const { stepBack: step, losses } = record;
    // A copy that is kept vouches for the parents, which were sent earlier.
    if (step?.side !== 'remote' || step.from !== undefined || !this.hasDeletedParent) return undefined;
    if (losses?.some(({ cause, atMs }) => cause === DELETED_PARENTS && atMs >= step.atMs)) return undefined;
    const loss = { certainty: 'possible', atMs: Math.max(this.nowMs, step.atMs), cause: DELETED_PARENTS } as const;
    return { ...record, losses: withLoss(losses, loss) };
  }

  private get hasDeletedParent(): boolean {
    const segments = this.ports.sourceLayout()?.segments;
    const own = segments?.get(this.segment.segmentId);
    if (own === undefined || own.createdAtEpoch === 0) return false;
    const ranges = own.parentIds.flatMap((id) => segments?.get(id)?.range ?? []);
    return !coverTogether(ranges, own.range);
  }

  private get nowMs(): number {
    return Math.floor(timeOfDay(this.ports.clock));
  }

  /** The subscription has gone back with the entries, so all entries up to its position are old ones. */
  private async fromSubscription(record: CursorRecord): Promise<CursorRecord> {
    const { source, remote } = this.ports;
    const reached = this.evidence.lastRead?.position ?? readFromOf(record);
    const acknowledged = await source.acknowledged(this.segment.segmentId, { isStart: true });
    // A subscription that has passed the lost entry has passed new entries too.
    const hasPassedNew = hasReached(acknowledged, reached) || (await this.isNewerThanCursor(acknowledged));
    const from = hasPassedNew ? undefined : earliest(acknowledged, record.settled);
    return afterSourceWentBack(
      record,
      stepBack('source', this.nowMs, from, reached),
      remote.supports.dedup === 'window',
    );
  }

  /**
   * True if an entry up to a position was published after all that the cursor knows. Then an earlier run has found this step back
   * and gone on, and its cursors were lost in another restore, perhaps with its copies.
   */
  private async isNewerThanCursor(position: SourcePosition | undefined): Promise<boolean> {
    const { source } = this.ports;
    const { segmentId } = this.segment;
    const knownMs = this.evidence.lastRead?.publishedUpToMs;
    if (position === undefined || knownMs === undefined || source.deletedUpTo === undefined) return false;
    if (hasReached(await source.deletedUpTo(segmentId), position)) return false;
    return hasNewerEntry(this.ports, segmentId, position, knownMs, this.signal);
  }

  /** False if a drained segment takes entries again, because the source has gone back to before its seal. */
  private async hasEnded(record: CursorRecord): Promise<boolean> {
    const { source, clock, sourceLayout } = this.ports;
    const { segmentId, legacy } = this.segment;
    if (source.holds === undefined || legacy) return true;
    const isActive = () => sourceLayout()?.segments.get(segmentId)?.state === 'active';
    const after = readFromOf(record);
    if (!isActive() && hasReached(after, await source.lastPosition(segmentId))) return true;
    return withSignals([this.signal], async (signal) => {
      const read = source.read(segmentId, after, { maxEntries: 1, maxBytes: 1, signal, reportsGaps: true });
      const late = orUndefined(() => clock.sleep(LAYOUT_WAIT_MS, signal)).then(() => !isActive());
      return Promise.race([read.then(({ entries, gap }) => entries.length === 0 && !(gap && isActive())), late]);
    });
  }

  /** Returns a watermark after the cursor whose entry the source lacks. The cursors may have gone back with the source. */
  private async strangeWatermark(copies: Copies, { settled }: CursorRecord): Promise<SourcePosition | undefined> {
    const { source, remote } = this.ports;
    if (remote.supports.dedup !== 'window') return undefined;
    for (const { segmentId } of copies.touched) {
      const watermark = await copies.watermarkIn(segmentId);
      if (typeof watermark !== 'object') continue;
      const { ledgerId, entryId } = watermark.position;
      const entry: Evidence = { position: { ledgerId, entryId }, checksum: watermark.checksum };
      const isDoubted = !hasReached(settled, entry.position);
      if (isDoubted && (await source.holds?.(this.segment.segmentId, entry)) === false) return entry.position;
      this.evidence.saw(segmentId, { position: watermark.position });
    }
    return undefined;
  }

  /**
   * Reopens the drained ancestors whose copies the remote has lost. Only the owner of a segment can read it, so the owner's own
   * check moves the cursor back. A segment whose copies are kept vouches for its ancestors, which were sent earlier.
   */
  private async ancestorsWithLostCopies(childId: number, seen: Set<number>): Promise<Rewinds> {
    const segments = this.ports.sourceLayout()?.segments;
    const rewinds = new Map<number, CursorRecord>();
    for (const segmentId of segments?.get(childId)?.parentIds ?? []) {
      const parent = segments?.get(segmentId);
      const record = parent && recordOf(parent, this.ports.records);
      if (parent === undefined || record === undefined || seen.has(segmentId)) continue;
      seen.add(segmentId);
      if (!record.drained) throw new Error(`the parent segment ${segmentId} is being replicated again`);
      const copies = new Copies(this.ports, { ...parent, legacy: isLegacy(parent) }, record, this.signal);
      const states = await Promise.all((record.lastCopies ?? []).map((copy) => copies.stateOf(copy)));
      if (states.includes('lost')) rewinds.set(segmentId, { ...record, drained: false });
      if (states.includes('lost') || !states.includes('kept')) {
        for (const one of await this.ancestorsWithLostCopies(segmentId, seen)) rewinds.set(...one);
      }
    }
    return rewinds;
  }
}
