/**
 * The steps of one comparison, which `verify` and the continuous audit share. Their order makes the result certain:
 * 1. Read the source, up to where it ends now.
 * 2. Wait until the cursors have passed these entries. From then on, all their copies are stored.
 * 3. Read the destination, up to where it ends then.
 * 4. Ask the destination what it has deleted. This comes last, because a reader skips the entries that are deleted while it reads.
 */

import { type Codecs, hasReached, later, positionBefore, type SegmentPlace } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { timeOfDay as exactTimeOfDay } from '../../../platform/index.js';
import {
  type BrokerCopies,
  Comparison,
  type Difference,
  type DifferingSpan,
  type KeptSegment,
  MessageDifferences,
  type Places,
  type Slice,
  skippedIn,
} from '../../core/comparison/index.js';
import { recordOf, sourceWentBackAtMs } from '../../core/replication/index.js';
import type { AuditPorts, Clock, CursorRecord, StoredEntry } from '../../ports/index.js';
import { type ReaderOptions, type Snapshot, TopicReader } from './reader.js';

export interface ComparedPorts extends Omit<AuditPorts, 'store'> {
  /** Present if the brokers copy the entries themselves. It serves one verification, or one comparison of the audit. */
  readonly brokerCopies?: BrokerCopies | undefined;
  /** By destination segment: each entry that is stored after the creation of these ports comes after this place. */
  readonly floors?: Places | undefined;
}

export interface CompareOptions extends ReaderOptions {
  readonly codecs: Codecs;
  /** The message TTL of the topic, in milliseconds. Older messages may be absent on the destination. With 0, there is no TTL. */
  readonly ttlMs: number;
  /** Messages that were published before this time are left out. */
  readonly sinceMs?: number | undefined;
  /** Called when a step begins, and when it has finished a segment. */
  readonly onStep?: ((step: CompareStep) => void) | undefined;
}

export interface CompareStep {
  readonly step: 'both' | 'source' | 'replication' | 'destination' | 'differingCopies' | 'differingEntries';
  /** The step has finished `done` of its `segments`. */
  readonly done: number;
  readonly segments: number;
}

/** By segment id: reading begins after this place. */
export type Starts = (segmentId: number) => SegmentPlace;

/** Returns false to end the read. With `isCopy`, the entry has the bytes of its copy. */
export type Visit = (entry: StoredEntry, isCopy?: boolean) => boolean;

/** The first pass over both clusters. It may leave out the entries of the destination that are no copies from the source. */
export interface Reads {
  source(segment: Segment, from: SegmentPlace, through: SegmentPlace, visit: Visit): Promise<void>;
  destination(segment: Segment, from: SegmentPlace, through: SegmentPlace, visit: Visit): Promise<void>;
  /** How far the destination is read, given where it ends now. */
  destinationEnds(ends: Places): Places;
}

/** An entry of the source that differs from its copies. */
export interface DifferingEntry {
  readonly segment: Segment;
  readonly stored: StoredEntry;
  readonly difference: Difference;
  readonly compare: Compare;
  /** How far the destination was read. */
  readonly destination: Snapshot;
}

/** The pause between two looks at the cursors is a fraction of the time waited so far, so it prolongs a wait only by that fraction. */
const CURSOR_POLL = { minMs: 200, maxMs: 5_000, fraction: 0.2 };

/** While a slice lacks copies, it reads this many entries further in each segment, and then four times as many. */
const FIRST_OVERRUN = 1_000;

export function timeOfDay(clock: Clock): number {
  return Math.floor(exactTimeOfDay(clock));
}

/** Copies that were not found can be in the part of the destination that was left out. No difference has been reported. */
export class StartTooLate extends Error {}

export class Compare {
  /** By source segment, after a wait in vain: the entries after this place are left out. */
  stops: Places = new Map();
  reads: Reads = {
    source: (...call) => this.readers.source.read(...call),
    destination: (...call) => this.readers.destination.read(...call),
    destinationEnds: (ends) => ends,
  };

  private constructor(
    private readonly ports: ComparedPorts,
    private readonly options: CompareOptions,
    readonly readers: { readonly source: TopicReader; readonly destination: TopicReader },
    /** The comparison covers every message that the source had stored at `atMs`. */
    readonly source: Snapshot & { readonly atMs: number },
    readonly comparison: Comparison,
    public cursors: ReadonlyMap<number, CursorRecord>,
  ) {}

  static async begin(ports: ComparedPorts, options: CompareOptions): Promise<Compare> {
    const { clock, codecs, ttlMs, sinceMs } = options;
    const source = new TopicReader(ports.source, options);
    const cursors = await ports.cursors.load();
    const atMs = timeOfDay(clock);
    const snapshot = await source.snapshot();
    const { cluster: from, segmentHash } = ports.source;
    const comparison = new Comparison({
      ...{ from, to: ports.destination.cluster, toNames: ports.toNames, sinceMs, layout: snapshot.layout },
      ...{
        codecs,
        segmentHash,
        ttlMs,
        nowMs: atMs,
        skipped: skippedIn(cursors),
        wentBackAtMs: sourceWentBackAtMs(cursors),
        isMove: ports.move !== undefined,
        partitionHash: ports.move?.hash,
        brokerCopies: ports.brokerCopies,
      },
    });
    const readers = { source, destination: new TopicReader(ports.destination, options) };
    return new Compare(ports, options, readers, { ...snapshot, atMs }, comparison, cursors);
  }

  /** Reads about `maxEntries` at most. Returns how far each segment was read. A segment in `leftOut` is not read. */
  async readSource(starts: Starts, maxEntries: number, slice?: Slice, leftOut?: Places): Promise<Places> {
    const { layout, ends } = this.source;
    const reached = new Map(Array.from(layout.segments.keys(), (segmentId) => [segmentId, starts(segmentId)]));
    let entries = 0;
    await this.sideBySide('source', layout, async (segment) => {
      const { segmentId } = segment;
      let at = starts(segmentId);
      let goesOn = entries < maxEntries && !leftOut?.has(segmentId);
      if (goesOn) {
        await this.reads.source(segment, at, ends.get(segmentId), (entry, isCopy = false) => {
          this.comparison.addOriginal(segment, entry, isCopy);
          slice?.addEntry(segment, entry.position);
          at = entry.position;
          // A message whose chunks are in two slices could not be compared.
          goesOn =
            ++entries < maxEntries ||
            (slice !== undefined && entries < 2 * maxEntries && this.comparison.hasOpenChunks(segment));
          return goesOn;
        });
      }
      reached.set(segmentId, goesOn && !hasReached(at, ends.get(segmentId)) ? ends.get(segmentId) : at);
      return goesOn;
    });
    slice?.endSource(reached, ends);
    this.comparison.endSource();
    return reached;
  }

  /**
   * Waits until the cursors have passed the entries that were read, or until `isPatient` returns false. Entries after the cursors
   * are then left out. Returns true if there are none. `stalledMs` is the time since a cursor that is waited for has moved.
   */
  async awaitReplication(isPatient: (stalledMs: number) => boolean): Promise<boolean> {
    const cursorOf = await this.awaitCursors(this.comparison.spans(), isPatient);
    if (cursorOf !== undefined) this.stops = this.comparison.stopAt(cursorOf);
    return cursorOf === undefined;
  }

  /** The wait of `awaitReplication`, for any entries. Returns the cursors if it was in vain. */
  async awaitCursors(spans: readonly Omit<DifferingSpan, 'first'>[], isPatient: (stalledMs: number) => boolean) {
    const { clock, signal, onStep } = this.options;
    // The cursors of the brokers' replicator have no other news, and asking for them can cross a link.
    const isPassed = ({ segment, last }: (typeof spans)[number]) =>
      hasReached(recordOf(segment, this.cursors)?.settled, last);
    if (this.ports.brokerCopies && spans.every(isPassed)) return undefined;
    const begunAtMs = clock.now();
    let movedAtMs = begunAtMs;
    let before = new Map<number, SegmentPlace>();
    while (spans.length > 0) {
      this.cursors = await this.ports.cursors.load();
      // The cursor of a pruned segment is removed.
      const { segments } = await this.readers.source.layout();
      const cursorOf = (segment: Segment): SegmentPlace => {
        const cursor = recordOf(segment, this.cursors);
        return cursor?.drained || !segments.has(segment.segmentId) ? 'end' : cursor?.settled;
      };
      const behind = spans.filter(({ segment, last }) => !hasReached(cursorOf(segment), last));
      if (behind.length === 0) break;
      const places = new Map(behind.map(({ segment }) => [segment.segmentId, cursorOf(segment)]));
      const hasMoved = places.size < before.size || [...places].some(([id, at]) => !hasReached(before.get(id), at));
      if (hasMoved) movedAtMs = clock.now();
      before = places;
      if (!isPatient(clock.now() - movedAtMs)) return cursorOf;
      onStep?.({ step: 'replication', done: 0, segments: 0 });
      const { minMs, maxMs, fraction } = CURSOR_POLL;
      await clock.sleep(Math.min(maxMs, Math.max(minMs, Math.round((clock.now() - begunAtMs) * fraction))), signal);
    }
    return undefined;
  }

  /**
   * Reads the destination, and reports each entry of the source that differs. Returns how far the destination was read. With
   * `needsRecord`, a copy does not count as deleted if the cursors prove that it was never sent.
   */
  async readDestination(
    starts: Starts,
    options: {
      readonly needsRecord: boolean;
      /** The copies were stored after these places, also those that are deleted. */
      readonly copiesAfter: Starts;
      readonly slice?: Slice;
      /** The destination was not read up to these places. With `mayRepeat`, a doubt about them throws `StartTooLate`. */
      readonly unread?: { readonly upTo: Places; readonly mayRepeat: boolean } | undefined;
      readonly onEntry?: (segment: Segment, entry: StoredEntry) => void;
      readonly onDifference: (entry: DifferingEntry) => void | Promise<void>;
    },
  ): Promise<Snapshot> {
    const { comparison, readers } = this;
    const snapshot = await this.readCopies(starts, options.slice, options.onEntry);
    const examination = new MessageDifferences(comparison);
    // The first pass only finds which entries differ. Read them again to identify their messages.
    if (comparison.hasDifferingCopies) {
      await this.sideBySide('differingCopies', snapshot.layout, async (segment) => {
        const [start, end] = [starts(segment.segmentId), snapshot.ends.get(segment.segmentId)];
        await readers.destination.read(segment, start, end, (entry) => examination.addCopy(segment, entry));
        return true;
      });
    }
    if (!comparison.hasDifferences) return snapshot;
    const { unread } = options;
    const destination = (await this.keptOn(snapshot, options.copiesAfter)).map((kept) => ({
      ...kept,
      deletedUpTo: later(kept.deletedUpTo, unread?.upTo.get(kept.segment.segmentId)),
    }));
    const nowMs = timeOfDay(this.options.clock);
    const facts = { nowMs, cursors: this.cursors, destination };
    // Even a copy of which the cursor has no record can be among the unread entries.
    comparison.absences.learn({ ...facts, needsRecord: options.needsRecord && unread === undefined });
    if (unread?.mayRepeat && comparison.mayLackDeleted) throw new StartTooLate();
    const spans = comparison.differences();
    for (const [done, { segment, first, last }] of spans.entries()) {
      this.options.onStep?.({ step: 'differingEntries', done, segments: spans.length });
      await readers.source.read(segment, positionBefore(first), last, (stored) => {
        const difference = examination.judge(segment, stored);
        return (
          difference && options.onDifference({ segment, stored, difference, compare: this, destination: snapshot })
        );
      });
    }
    comparison.endExamination();
    return snapshot;
  }

  /** Reads to the ends of the destination, or until a slice has found all its copies. */
  private async readCopies(
    starts: Starts,
    slice: Slice | undefined,
    onEntry: ((segment: Segment, entry: StoredEntry) => void) | undefined,
  ): Promise<Snapshot> {
    const { comparison, readers } = this;
    const { layout, ends: present } = await readers.destination.snapshot();
    const ends = this.reads.destinationEnds(present);
    const reached = new Map(Array.from(layout.segments.keys(), (segmentId) => [segmentId, starts(segmentId)]));
    for (let overrun = 0; ; overrun = Math.max(FIRST_OVERRUN, 4 * overrun)) {
      const isAtEnds = await this.sideBySide('destination', layout, async (segment) => {
        const { segmentId } = segment;
        let [at, left] = [reached.get(segmentId), overrun];
        await this.reads.destination(segment, at, ends.get(segmentId), (entry) => {
          (slice ?? comparison).addCopy(segment, entry, at);
          this.ports.brokerCopies?.add(segment, entry);
          onEntry?.(segment, entry);
          at = entry.position;
          return slice?.hasPassed(segmentId) !== true || --left >= 0;
        });
        reached.set(segmentId, left < 0 ? at : ends.get(segmentId));
        return left >= 0;
      });
      if (isAtEnds || !comparison.hasDifferences) return { layout, ends: reached };
    }
  }

  private async keptOn({ layout }: Snapshot, starts: Starts): Promise<readonly KeptSegment[]> {
    const { destination } = this.readers;
    const kept = await Promise.all(
      Array.from(layout.segments.values(), async (segment) => {
        const copiesAfter = starts(segment.segmentId);
        return {
          segment,
          copiesAfter,
          deletedUpTo: copiesAfter === 'end' ? copiesAfter : await destination.deletedUpTo(segment),
        };
      }),
    );
    // A pruned segment may have been read in part. A topic that was created again has other entries at the same places.
    const { segments } = await destination.layout();
    return kept.map((one) => (segments.has(one.segment.segmentId) ? one : { ...one, deletedUpTo: 'end' }));
  }

  private sideBySide(step: CompareStep['step'], layout: Layout, work: (segment: Segment) => Promise<boolean>) {
    const { onStep } = this.options;
    const segments = layout.segments.size;
    let done = 0;
    onStep?.({ step, done, segments });
    return this.readers[step === 'source' ? step : 'destination'].each(layout, async (segment) => {
      const isDone = await work(segment);
      if (++done < segments) onStep?.({ step, done, segments });
      return isDone;
    });
  }
}
