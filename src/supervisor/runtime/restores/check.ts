/** Compares the evidence of one source segment with both clusters. It collects the facts from which `rewinds` in the core decides. */

import { hasReached, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import { isLegacy, type Layout } from '../../../modules/layout/index.js';
import { orUndefined, timeOfDay, within } from '../../../platform/index.js';
import {
  type ContinuityFacts,
  type CopyPlace,
  type Evidence,
  type Fact,
  type FactsFor,
  type FoundAncestor,
  type FoundLastCopies,
  type FoundSubscription,
  hasCopy,
  isCopyLost,
  lastCopyFate,
  notedEntry,
  noteFact,
  type RewindFindings,
  type RewindNeed,
  type Rewinds,
  readFromOf,
  recordOf,
  reliesOnPruned,
  rewinds,
  type SealCheck,
  vouchesForParents,
  withHeldRange,
} from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, RemoteTopicLayout } from '../../ports/index.js';
import { currentLayout } from '../current-layout.js';
import type { SegmentEvidence } from './evidence.js';
import { isForgotten } from './forgotten-sources.js';
import { replicatedUpTo } from './kept-entries.js';
import { Copies, type CopyPorts, type Inheritance, LAYOUT_WAIT_MS, ONE_ENTRY } from './lost-copies.js';
import { hasNewerEntry } from './newer-entries.js';
import { firstNameCopies, hidesLostCopy, withNextName } from './producer-names.js';
import { hasPrunedCopies, lostOfPrunedAncestors } from './pruned-ancestors.js';
import { sharedPosition } from './shared-notes.js';
import { lastSurvivor } from './survivors.js';

export interface CheckPorts extends CopyPorts {
  readonly cursors: CursorStore;
  /** Loads the cursors. Unlike a load of `cursors`, it does not end the run if they have gone back in time. */
  loadUnwatched(): Promise<ReadonlyMap<number, CursorRecord>>;
  readonly areCursorsOnRemote: boolean;
  sourceLayout(): Layout | undefined;
  /** The latest known cursors, by source segment. */
  readonly records: ReadonlyMap<number, CursorRecord>;
}

/** The note can also show that the entry is gone. */
interface Noted {
  readonly note: Fact<'note'>;
  readonly entry?: Fact<'entry'>;
}

/** A last copy of the segment or of an ancestor, which one check has looked for. */
interface Looked {
  readonly copies: Copies;
  readonly copy: CopyPlace;
  readonly state: FactsFor<'position'>;
}

export class StepBackCheck {
  private hasNote = false;
  /** The number of checks that have found a lost copy, and still search for the position to go back to. */
  private searching = 0;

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

  /** True while a check knows that a copy is lost, and has not returned yet. */
  get isSearching(): boolean {
    return this.searching > 0;
  }

  /**
   * Rejects if a cluster does not answer. `withRemote` needs the layout of the remote. `isSent`: all entries of the segment are
   * settled, although no stored cursor says so yet.
   */
  async run(withRemote: boolean, withSource: boolean, isSent = false): Promise<Rewinds> {
    const { segmentId } = this.segment;
    const storedBefore = this.record();
    for (const copy of withRemote ? firstNameCopies(storedBefore) : []) {
      if (await hidesLostCopy(this.ports.remote, segmentId, storedBefore, copy))
        return new Map([[segmentId, withNextName(storedBefore, this.nowMs)]]);
    }
    const noting = withSource ? this.note() : undefined;
    const [noted, entry] = await Promise.all([noting, noting && this.sourceEntry(noting)]);
    // The last acknowledgement of a drained segment can come after its end, when nothing can be read any more.
    const mayReopen = entry !== 'gone' && storedBefore.drained && !this.signal.aborted;
    const segment = mayReopen && !(await this.hasEnded(storedBefore)) ? 'reopened' : 'same';
    // A check of the remote alone relies on the latest check of the source.
    const source = { segment, entry: entry ?? 'same', note: noted?.note ?? 'same' } as const;
    const hasWindows = this.ports.remote.supports.dedup === 'window';
    const facts = {
      segmentId,
      hasWindows,
      areCursorsOnRemote: this.ports.areCursorsOnRemote,
      setsPublishTimes: this.ports.source.setsPublishTimes,
      withSource,
      withRemote,
      isSent,
      source,
      storedBefore,
      stored: this.record(),
    };
    const decide = (found: RewindFindings) =>
      rewinds({ ...facts, sourceLayout: this.ports.sourceLayout(), nowMs: this.nowMs }, found);

    const layout = this.ports.remoteLayout();
    const looked: Looked[] = [];
    let found: RewindFindings = {};
    let result = decide(found);
    // If the decision needs a note that cannot be read, it has thrown, and the next check reads the note again.
    this.hasNote ||= withSource;
    while ('needs' in result) {
      found = { ...found, ...(await this.find(result, looked)) };
      result = decide(found);
    }
    // A pruning can hide the loss from this check. If it passed, a lane would send newer entries before the lost ones.
    if (withRemote && result.cursors.size === 0 && this.searching > 0) throw new Error('a cluster was restored');
    const rewound = result.cursors.get(segmentId);
    if (result.shownBy && rewound) this.onFound(result.shownBy, rewound);
    if (withRemote && layout && result.cursors.size === 0 && !this.ports.areCursorsOnRemote)
      await this.noteSeals(layout, looked);
    return result.cursors;
  }

  /** Asks only the remote. True if it has the last copies that the cursor names, or those of the ancestors if there are none. */
  async hasAllCopies(): Promise<boolean> {
    const { states } = await this.lastCopies([]);
    const own = states.map(({ state }) => state);
    if (own.some(isCopyLost)) return false;
    if (this.record().settled !== undefined && vouchesForParents(own)) return true;
    const ancestors = await this.ancestors(this.segment.segmentId, [this.evidence.seals.latest], []);
    if (ancestors.some((ancestor) => ancestor.states.some(isCopyLost))) return false;
    const { ports, segment, signal } = this;
    const place = { sourceLayout: ports.sourceLayout(), segmentId: segment.segmentId };
    if (ports.areCursorsOnRemote || !reliesOnPruned(place, ancestors)) return true;
    return (await lostOfPrunedAncestors(ports, segment, signal)) === undefined;
  }

  private async noteSeals(layout: RemoteTopicLayout, looked: readonly Looked[]): Promise<void> {
    const needed = await Promise.all(looked.map(({ copies, copy }) => copies.needsCheck(copy, layout)));
    const sealed = looked.filter((_, i) => needed[i]);
    const found = sealed.filter(({ copies, copy, state }) => state.segment === 'same' && !copies.isChecked(copy));
    if (found.length > 0) {
      // A remote also confirms a copy whose segment it has just pruned. The next check then knows the new layout.
      const { segments } = await currentLayout((signal) => this.ports.remote.layouts(signal), this.signal);
      if (found.some(({ copy }) => !segments.has(copy.segmentId))) return;
    }
    const isUnchecked = sealed.some(({ copies, copy, state }) => copies.isUnchecked(copy, state));
    const ids = sealed.map(({ copy }) => copy.segmentId);
    this.evidence.seals.note(layout, ids, isUnchecked ? this.nowMs : undefined);
  }

  private async find(need: RewindNeed, looked: Looked[]): Promise<RewindFindings> {
    switch (need.needs) {
      case 'subscription':
        return { subscription: await this.subscription() };
      case 'copies':
        return { copies: await this.lastCopies(looked) };
      case 'complete':
        return { complete: { upTo: await this.completeUpTo(need.record, need.lost) } };
      case 'strangeWatermark':
        return { strangeWatermark: { position: await this.strangeWatermark(need.record) } };
      case 'survivors':
        return { survivors: { upTo: await lastSurvivor(this.ports, this.segment, need, this.signal) } };
      case 'prunedAncestors':
        return { prunedAncestors: { lost: await lostOfPrunedAncestors(this.ports, this.segment, this.signal) } };
      case 'hasPrunedCopies':
        return { hasPrunedCopies: await hasPrunedCopies(this.ports, this.segment, this.signal) };
      case 'ancestors':
        return { ancestors: await this.ancestors(this.segment.segmentId, [this.evidence.seals.latest], looked) };
    }
  }

  private async completeUpTo(record: CursorRecord, lost: ReadonlySet<number>): Promise<SourcePosition | undefined> {
    this.searching++;
    try {
      // A cursor that is kept elsewhere can have passed copies that a pruned segment had lost.
      const restoredToo = this.ports.areCursorsOnRemote ? this.record() : undefined;
      return await this.copiesOf(record).completeUpTo(lost, restoredToo);
    } finally {
      this.searching--;
    }
  }

  /** The present state of the entry that was read last. Its deletion is checked only if its note is missing. */
  private async sourceEntry(noted: Promise<Noted>): Promise<Fact<'entry'>> {
    const { source } = this.ports;
    const { segmentId } = this.segment;
    const record = this.record();
    const has = async (evidence: Evidence | undefined, emptyUpTo?: SourcePosition) =>
      evidence === undefined || source.history.holds(segmentId, evidence, emptyUpTo);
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
    if (note !== 'same' && hasReached(await source.retention.deletedUpTo(segmentId), position)) return 'deleted';
    return isSame ? 'same' : 'shifted';
  }

  /** A source cannot go back in time while this process has its segment, so only the first check needs the note. */
  private async note(): Promise<Noted> {
    const { notes } = this.ports.source;
    const record = this.record();
    if (this.hasNote || notes === undefined || record.noted === undefined) return { note: 'same' };
    const loaded = await orUndefined(() => notes.load());
    if (loaded === undefined) return { note: 'unknown' };
    const { segmentId } = this.segment;
    const entry = notedEntry(loaded, segmentId, record);
    return { note: noteFact(loaded, segmentId, record), ...(entry && { entry }) };
  }

  private get nowMs(): number {
    return Math.floor(timeOfDay(this.ports.clock));
  }

  private async subscription(): Promise<FoundSubscription> {
    const { source } = this.ports;
    const { segmentId } = this.segment;
    const record = this.evidence.addTo(this.record());
    const reached = this.evidence.lastRead?.position ?? readFromOf(record);
    const subscription = await source.acknowledged(segmentId, { isStart: true });
    const acknowledged =
      (await sharedPosition(source, segmentId, record, subscription)) ?? (await this.withKept(record, subscription));
    // A subscription that has passed the lost entry has passed new entries too.
    const hasPassedNew = hasReached(acknowledged, reached) || (await this.isNewerThanCursor(acknowledged));
    return { record, reached, acknowledged, hasPassedNew };
  }

  /**
   * The entries after the subscription would count as new, and be copied twice. The cursor in the store can be from the same backup
   * as the source, and then knows the kept entries of that time.
   */
  private async withKept(
    record: CursorRecord,
    subscription: SourcePosition | undefined,
  ): Promise<SourcePosition | undefined> {
    if (record.kept === undefined) return subscription;
    const { source } = this.ports;
    const { segmentId } = this.segment;
    const stored = (await this.ports.loadUnwatched()).get(segmentId);
    const known = await replicatedUpTo(source, segmentId, record, subscription);
    return stored?.createdAtMs === record.createdAtMs ? replicatedUpTo(source, segmentId, stored, known) : known;
  }

  /**
   * True if an entry up to a position was published after all that the cursor knows. Then an earlier run has found this step back
   * and gone on, and its cursors were lost in another restore, perhaps with its copies.
   */
  private async isNewerThanCursor(position: SourcePosition | undefined): Promise<boolean> {
    const { source } = this.ports;
    const { segmentId } = this.segment;
    const knownMs = this.evidence.lastRead?.publishedUpToMs;
    if (position === undefined || knownMs === undefined) return false;
    if (hasReached(await source.retention.deletedUpTo(segmentId), position)) return false;
    return hasNewerEntry(this.ports, segmentId, position, knownMs, this.signal);
  }

  /** False if a drained segment takes entries again, because the source has gone back to before its seal. */
  private async hasEnded(record: CursorRecord): Promise<boolean> {
    const { source, clock, sourceLayout } = this.ports;
    const { segmentId, legacy } = this.segment;
    if (legacy) return true;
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

  private copiesOf(record: CursorRecord): Copies {
    return new Copies(this.ports, this.segment, record, this.signal);
  }

  private async lastCopies(looked: Looked[]): Promise<FoundLastCopies> {
    const record = this.evidence.addTo(this.record());
    const copies = this.copiesOf(record);
    const states = await Promise.all(copies.places.map(async (copy) => ({ copy, state: await copies.factsOf(copy) })));
    looked.push(...states.map((one) => ({ copies, ...one })));
    // Without dedup windows, only a cursor store on the remote shows a restore now. A load notices that, and a write would hide it.
    if (this.ports.remote.supports.dedup === 'readBack' && states.some(({ state }) => state.segment === 'pruned'))
      await this.ports.cursors.load();
    if (!states.some(({ state }) => isCopyLost(state)))
      await Promise.all(states.map(({ copy, state }) => this.updateEvidence({ copies, copy, state })));
    return { record, states, atMs: this.nowMs, stored: this.record() };
  }

  /** Collects the facts for `lastCopyFate`, and applies its answer. */
  private async updateEvidence({ copies, copy, state }: Looked): Promise<void> {
    const { evidence, ports } = this;
    const { segmentId } = copy;
    const facts = {
      segment: state.segment,
      isSealed: ports.remoteLayout()?.segments.get(segmentId)?.state === 'sealed',
      hasPosition: 'position' in copy,
      isUnchecked: copies.isUnchecked(copy, state),
      areCursorsOnRemote: ports.areCursorsOnRemote,
    };
    let fate = lastCopyFate(facts);
    let inheritance: Inheritance | undefined;
    if (fate === 'askHeirs') {
      inheritance = await copies.inheritance(copy);
      const later = copies.places.filter((other) => other.segmentId > segmentId);
      fate = lastCopyFate(facts, {
        shownBy: inheritance?.shownBy,
        isOnlyPinned: ports.remote.pin !== undefined && 'position' in copy && !hasCopy(this.record(), copy),
        later: later.map((other) => (ports.remoteLayout()?.segments.has(other.segmentId) ? 'kept' : 'pruned')),
      });
    }
    if (fate === 'distrustHeirs') evidence.distrustHeirs(segmentId);
    if (fate !== 'forget') return;
    for (const heir of inheritance?.heirs ?? [])
      if (heir.watermark) evidence.saw(heir.segmentId, { position: heir.watermark });
    evidence.forget(segmentId);
  }

  /** Returns a watermark, last send or floor after the cursor whose entry the source lacks. The others become evidence. */
  private async strangeWatermark(record: CursorRecord): Promise<SourcePosition | undefined> {
    const { source } = this.ports;
    const { settled } = record;
    const copies = this.copiesOf(record);
    const all = copies.touched.map(async ({ segmentId }) => {
      const isEmpty = await this.evidence.emptyWindows.has(segmentId);
      return [segmentId, isEmpty ? undefined : await copies.windowIn(segmentId)] as const;
    });
    for (const [segmentId, window] of await Promise.all(all)) {
      if (window === undefined) continue;
      const last = { watermark: window.last?.position, checksum: window.last?.checksum };
      for (const { watermark, checksum } of [window, last, ...(window.floors ?? [])]) {
        if (watermark === undefined) continue;
        const entry: Evidence = { position: { ledgerId: watermark.ledgerId, entryId: watermark.entryId }, checksum };
        const isDoubted = !hasReached(settled, entry.position);
        if (isDoubted && (await source.history.holds(this.segment.segmentId, entry)) === false) return entry.position;
      }
      this.evidence.sawWindow(segmentId, window);
    }
    return undefined;
  }

  /** Rejects if an ancestor is not drained, because the child must then wait for it. */
  private async ancestors(
    childId: number,
    checks: readonly (SealCheck | undefined)[],
    looked: Looked[],
    seen = new Set<number>(),
  ): Promise<readonly FoundAncestor[]> {
    const segments = this.ports.sourceLayout()?.segments;
    const found: FoundAncestor[] = [];
    for (const segmentId of segments?.get(childId)?.parentIds ?? []) {
      const parent = segments?.get(segmentId);
      if (parent === undefined || seen.has(segmentId)) continue;
      seen.add(segmentId);
      // A restore can remove the cursor of an ancestor, just before that of an empty segment between the two is stored.
      const record = recordOf(parent, this.ports.records);
      if (record?.drained !== true) throw new Error(`the parent segment ${segmentId} is being replicated again`);
      const copies = new Copies(this.ports, { ...parent, legacy: isLegacy(parent) }, record, this.signal, checks);
      const own = await Promise.all(
        copies.places.map(async (copy) => ({ copies, copy, state: await copies.factsOf(copy) })),
      );
      const missing = own.filter(({ state }) => isCopyLost(state)).map(({ copy }) => withHeldRange(record, copy));
      if (await isForgotten(this.ports, segmentId, missing, this.signal)) continue;
      const states = own.map(({ state }) => state);
      looked.push(...own);
      found.push({ segmentId, record, states });
      // No check sees a hidden copy. So a remote segment that is named only by a held floor shows nothing of the older ancestors.
      const isShown = ({ copy }: Looked) =>
        'position' in copy || record.remoteCreatedAtMs?.[copy.segmentId] !== undefined;
      if (states.some(isCopyLost) || !vouchesForParents(own.filter(isShown).map(({ state }) => state)))
        found.push(...(await this.ancestors(segmentId, [...checks, record.sealCheck], looked, seen)));
    }
    return found;
  }
}
