/**
 * Compares the evidence of one source segment with both clusters. If a cluster has gone back in time, the check returns the cursor
 * records from which replication has to start again.
 */

import { hasReached, isAfter, type SourcePosition } from '../../core/entry/index.js';
import { isLegacy, type Layout } from '../../core/layout/index.js';
import {
  afterRemoteWentBack,
  afterSourceWentBack,
  type ContinuityFacts,
  DELETED_PARENTS,
  type Evidence,
  type Fact,
  hasCopy,
  notedEntry,
  noteFact,
  readFromOf,
  recordOf,
  replicatedUpTo,
  stepBack,
  withLoss,
  withoutCheckpoints,
  withStepBack,
} from '../../core/replication/index.js';
import { coverTogether } from '../../core/ring/index.js';
import type { SourceSegment } from '../../core/routing/index.js';
import { orUndefined, timeOfDay, within } from '../../platform/index.js';
import type { CursorRecord } from '../../ports/index.js';
import { decided } from './ask.js';
import type { SegmentEvidence } from './evidence.js';
import { Copies, type CopyPorts, LAYOUT_WAIT_MS, ONE_ENTRY } from './lost-copies.js';
import { hasNewerEntry } from './newer-entries.js';
import { sharedPosition } from './shared-notes.js';

export interface CheckPorts extends CopyPorts {
  sourceLayout(): Layout | undefined;
  /** The latest known cursors, by source segment. */
  readonly records: ReadonlyMap<number, CursorRecord>;
}

/** New cursor records by source segment. Empty if nothing has gone back. */
export type Rewinds = ReadonlyMap<number, CursorRecord>;

export class StepBackCheck {
  private hasNote = false;

  constructor(
    private readonly ports: CheckPorts,
    private readonly segment: SourceSegment,
    private readonly evidence: SegmentEvidence,
    /** Returns the cursor record that was stored last. */
    private readonly record: () => CursorRecord,
    private readonly signal: AbortSignal,
    /** Gets the facts of a step back, and the cursor that follows from them. */
    private readonly onFound: (facts: ContinuityFacts, rewound: CursorRecord) => void,
  ) {}

  /** The present state of the entry that was read last. Its deletion is checked only if its note is missing. */
  private async sourceEntry(noted: Promise<ContinuityFacts>): Promise<Fact<'entry'>> {
    const [{ source }, { segmentId }, record] = [this.ports, this.segment, this.record()];
    const has = async (evidence: Evidence | undefined, emptyUpTo?: SourcePosition) =>
      evidence === undefined || (await source.holds?.(segmentId, evidence, emptyUpTo)) !== false;
    const holds = async (upTo: SourcePosition | undefined) => {
      const { lastRead } = this.evidence;
      if (upTo === undefined || hasReached(lastRead?.position, upTo)) return has(lastRead);
      if (lastRead !== undefined && hasReached(record.settled, lastRead.position)) return has(lastRead, upTo);
      // The empty range begins at the cursor. A backup can bring back an entry in it that was read, but never sent.
      return (await has(lastRead)) && has({ position: record.settled ?? upTo }, upTo);
    };
    const isSame = await holds(readFromOf(record));
    if (!isSame && !(isAfter(record.emptyUpTo, record.settled) && (await holds(record.settled)))) return 'gone';
    const position = this.evidence.lastRead?.position;
    const { note, entry } = await noted;
    if (entry !== undefined) return entry;
    if (note !== 'same' && hasReached(await source.deletedUpTo?.(segmentId), position)) return 'deleted';
    return isSame ? 'same' : 'shifted';
  }

  /** A source cannot go back in time while this process has its segment, so only the first check needs the note. */
  private async note(): Promise<ContinuityFacts> {
    const [{ notes }, record] = [this.ports.source, this.record()];
    if (this.hasNote || notes === undefined || record.noted === undefined) return { note: 'same' };
    const loaded = await orUndefined(() => notes.load());
    if (loaded === undefined) return { note: 'unknown' };
    const { segmentId } = this.segment;
    const entry = notedEntry(loaded, segmentId, record);
    return { note: noteFact(loaded, segmentId, record), ...(entry && { entry }) };
  }

  /**
   * Rejects if a cluster does not answer. `withRemote` needs the layout of the remote. `isSent`: all entries of the segment are
   * settled, although no stored cursor says so yet.
   */
  async rewinds(withRemote: boolean, withSource: boolean, isSent = false): Promise<Rewinds> {
    const { segmentId } = this.segment;
    const own = (rewound: CursorRecord, facts?: ContinuityFacts) => {
      if (facts !== undefined) this.onFound(facts, rewound);
      return new Map([[segmentId, rewound]]);
    };
    const stored = this.record();
    const noting = withSource ? this.note() : undefined;
    const [{ note = 'same' } = {}, entry = 'same'] = await Promise.all([noting, noting && this.sourceEntry(noting)]);
    // The last acknowledgement of a drained segment can come after its end, when nothing can be read any more.
    const mayReopen = entry !== 'gone' && stored.drained && !this.signal.aborted;
    const facts = { segment: mayReopen && !(await this.hasEnded(stored)) ? 'reopened' : 'same', entry, note } as const;
    const { answer, when } = decided(facts);
    this.hasNote ||= withSource;
    if (answer === 'wentBack') {
      if (when.entry) return own(await this.fromSubscription(this.evidence.addTo(this.record())), facts);
      const step = stepBack('source', this.nowMs, stored.settled, stored.settled);
      // The pin has not waited for the checkpoints of a drained segment.
      return own(withStepBack({ ...withoutCheckpoints(stored), drained: false }, step), facts);
    }
    if (entry === 'shifted') {
      const { emptyUpTo: _, ...rest } = this.record();
      // The checkpoints may have passed the copies of deleted entries that are back.
      return own(withoutCheckpoints(rest));
    }
    if (!withRemote) return new Map();
    const record = this.evidence.addTo(this.record());
    const copies = new Copies(this.ports, this.segment, record, this.signal);
    const lastCopies = record.lastCopies ?? [];
    const lost = new Map<number, ContinuityFacts>();
    const all = copies.places.map(async (copy) => [copy, await copies.factsOf(copy)] as const);
    const states = await Promise.all(all);
    for (const [{ segmentId: id }, ofCopy] of states) {
      if (isLost(ofCopy)) lost.set(id, ofCopy);
      else if (ofCopy.segment !== 'same') this.evidence.forget(id);
    }
    const [ofCopy] = lost.values();
    if (ofCopy !== undefined) {
      const ids = new Set(lost.keys());
      const step = stepBack('remote', this.nowMs, await copies.completeUpTo(ids), record.settled);
      const rewound = afterRemoteWentBack(record, step, ids);
      return own(this.withDeletedParents(rewound) ?? rewound, ofCopy);
    }
    // If the remote has lost only the copies since the last cursor write, the stored cursor is still right.
    if (
      states.some(
        ([copy, state]) => 'position' in copy && !hasCopy(this.record(), copy) && isLost({ ...state, pin: 'keeps' }),
      )
    )
      return own(this.record());
    const stranger = withSource ? await this.strangeWatermark(copies, record) : undefined;
    if (stranger !== undefined) {
      const step = stepBack('source', this.nowMs, record.settled, stranger);
      return own(afterSourceWentBack(record, step, true), { entry: 'gone' });
    }
    const isResent = record.settled !== undefined && hasReached(record.settled, record.stepBack?.to);
    // Before that, the evidence can be the last entry of a search and no copy, so it does not vouch for the parents.
    if (lastCopies.length > 0 && (isResent || isSent)) return new Map();
    // The source can delete a parent after the step back was found, and before the parent is sent again.
    const reported = isResent && !record.losses ? undefined : this.withDeletedParents(record);
    return reported === undefined ? this.ancestorsWithLostCopies(segmentId, new Set()) : own(reported);
  }

  /** Reports a possible loss in the deleted parents, once for each step back of the remote. Undefined if there is none to report. */
  private withDeletedParents(record: CursorRecord): CursorRecord | undefined {
    const { stepBack: step, losses } = record;
    if (step?.side !== 'remote') return undefined;
    // A copy that is kept vouches for the parents, which were sent earlier.
    const cursor = step.from === undefined ? 'behind' : 'current';
    if (decided({ gap: this.hasDeletedParent ? 'beginning' : 'nothing', cursor }).answer !== 'maybeLost')
      return undefined;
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
    const { segmentId } = this.segment;
    const subscription = await source.acknowledged(segmentId, { isStart: true });
    const acknowledged = (await sharedPosition(source, segmentId, record, subscription)) ?? subscription;
    // A subscription that has passed the lost entry has passed new entries too.
    const hasPassedNew = hasReached(acknowledged, reached) || (await this.isNewerThanCursor(acknowledged));
    const hasWindows = remote.supports.dedup === 'window';
    const from = hasPassedNew ? undefined : replicatedUpTo(record, acknowledged, hasWindows);
    return afterSourceWentBack(record, stepBack('source', this.nowMs, from, reached), hasWindows);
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
    const endsAfter = async (from: SourcePosition | undefined, signal: AbortSignal): Promise<boolean> => {
      const { entries, ended, gap } = await source.read(segmentId, from, { ...ONE_ENTRY, signal });
      if (entries.length > 0 || (gap && isActive())) return false;
      // A segment that was sealed again can have new entries after a deleted ledger.
      return ended || gap === undefined || endsAfter(gap.upTo, signal);
    };
    const ends = await within(clock, LAYOUT_WAIT_MS, (signal) => endsAfter(after, signal), this.signal);
    return ends === 'late' ? !isActive() : ends;
  }

  /** Returns a watermark or floor after the cursor whose entry the source lacks. The cursors may have gone back with the source. */
  private async strangeWatermark(copies: Copies, { settled }: CursorRecord): Promise<SourcePosition | undefined> {
    const { source, remote } = this.ports;
    if (remote.supports.dedup !== 'window') return undefined;
    const all = copies.touched.map(async ({ segmentId }) => [segmentId, await copies.windowIn(segmentId)] as const);
    for (const [segmentId, window] of await Promise.all(all)) {
      if (window === undefined) continue;
      for (const { watermark, checksum } of [window, ...(window.floors ?? [])]) {
        if (watermark === undefined) continue;
        const entry: Evidence = { position: { ledgerId: watermark.ledgerId, entryId: watermark.entryId }, checksum };
        const isDoubted = !hasReached(settled, entry.position);
        if (isDoubted && (await source.holds?.(this.segment.segmentId, entry)) === false) return entry.position;
      }
      if (window.watermark !== undefined) this.evidence.saw(segmentId, { position: window.watermark });
      else if (window.floors?.length) this.evidence.sawFloors(segmentId);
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
      if (parent === undefined || seen.has(segmentId)) continue;
      seen.add(segmentId);
      // A restore can remove the cursor of an ancestor, just before that of an empty segment between the two is stored.
      const record = recordOf(parent, this.ports.records);
      if (record?.drained !== true) throw new Error(`the parent segment ${segmentId} is being replicated again`);
      const copies = new Copies(this.ports, { ...parent, legacy: isLegacy(parent) }, record, this.signal);
      const all = await Promise.all(copies.places.map((copy) => copies.factsOf(copy)));
      if (all.some(isLost)) rewinds.set(segmentId, { ...record, drained: false });
      if (all.some(isLost) || all.every(({ segment }) => segment !== 'same')) {
        for (const one of await this.ancestorsWithLostCopies(segmentId, seen)) rewinds.set(...one);
      }
    }
    return rewinds;
  }
}

function isLost(ofCopy: ContinuityFacts): boolean {
  return decided(ofCopy).answer === 'wentBack';
}
