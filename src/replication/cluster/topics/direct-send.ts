/**
 * The turn of a pair that needs no loop. It reads the few new batches, and sends them with what the pair already knows, in one round trip.
 * If anything is unusual, it gives up, and a loop goes on from the records.
 */
import { isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { MessageHashes } from '../../send-queue/index.js';
import {
  COPY_BYTES,
  DIRECT_BYTES,
  isSuspect,
  type MemoryUser,
  type ReadBatch,
  type ReleaseTime,
  readUpTo,
  requestFor,
  type SegmentRecord,
  type Sighting,
  sizesOf,
  sourcesOf,
  View,
  withCopies,
  withSent,
  withView,
} from '../../send-queue/internal.js';
import { assert } from '../assert.js';
import { LEAST_PATIENCE_MS, type LinkDestination } from '../link/index.js';
import { readFacts } from '../records.js';
import type { TopicFacts, TopicReads } from '../store.js';
import type { Urgency } from '../store-access.js';
import type { Creation, Refusal } from '../wire/index.js';
import type { Lag, Span } from './lag.js';
import { checkEarlierLife } from './lost-life.js';
import { isUncompared, recordsToSend } from './pair-work.js';
import { scan } from './scan.js';
import type { PeerSide, TopicSide } from './sides.js';
import { firstRecords, loadAllProgress, type ProgressOwner } from './stored-progress.js';

/** A topic that gets further writes during so many round trips in a row needs a loop, which has several requests in flight. */
const MAX_ROUNDS = 3;
const READ_PATIENCE_MS = 5_000;

/** A pair, as its direct send sees it. */
interface SendingPair<Data, Message> {
  readonly topic: TopicSide;
  readonly sender: PeerSide<Data, Message>;
  readonly place: { readonly topic: string; readonly peer: string };
  readonly progressOwner: ProgressOwner;
  readonly creation: Creation | undefined;
  readonly turn: object | undefined;
  readonly urgency: Urgency;
  readonly lag: Lag | undefined;
  records: readonly SegmentRecord[];
  failure: string | undefined;
  recordOf(segmentId: number): SegmentRecord | undefined;
  change(record: SegmentRecord, changed: (record: SegmentRecord) => SegmentRecord): void;
  takeStart(): void;
  takeSent(): void;
  takeSeen(atMs: number): void;
  takeRefusal(refusal: Refusal): void;
  handOver(): void;
  park(): void;
  update(): void;
}

/** The reads of one round. */
interface Round<Data> {
  /** The elapsed time before the first read. */
  readonly startMs: number;
  /** The reads include each write of this span. */
  readonly span: Span | undefined;
  readonly sightings: ReadonlyMap<SegmentRecord, Sighting<Data>>;
  /** False if the store had no progress for some segment. */
  readonly hasProgress: boolean;
}

export class DirectSend<Data, Message extends MessageHashes> implements MemoryUser {
  readonly openedAtMs: number;
  readonly hasBacklog = false;
  heldBytes = 0;
  #creation: Creation | undefined;
  readonly #destination: LinkDestination<Data>;
  /** By producer key, the last copy that the peer had, if the request has not named it. */
  readonly #shownCopies = new Map<string, SourcePosition>();
  /** It is `waiting` for a slot of the store. */
  #step: { readonly type: 'waiting' | 'reading' | 'sending'; readonly sinceMs: number } = {
    type: 'waiting',
    sinceMs: 0,
  };

  constructor(private readonly pair: SendingPair<Data, Message>) {
    const { topic, sender, place } = pair;
    const { context } = sender;
    this.openedAtMs = context.clock.nowMs;
    this.#destination = sender.link.destination(topic.idInLife, {
      creation: () => this.#creation,
      beforeFirstCopy: (first) => context.hooks.beforeFirstCopy(sender.name, topic.id.name, topic.fullLayout, first),
      beforeCopies: () => topic.unsent.refresh(context, pair),
      tagging: () => sender.taggingOf(topic),
      onDescribed: (described) => context.hooks.onDescribed(topic.id, topic.layout, sender.name, described),
      onRefused: (refusal) => pair.takeRefusal(refusal),
      onDuplicate: (producer, lastCopy) => this.#shownCopies.set(producer, lastCopy),
      onEarlierLife: (copy) => context.clock.start(() => checkEarlierLife(context, place, pair.records, copy)),
    });
  }

  /** Call it when the pair has this turn. */
  async run(): Promise<void> {
    const { pair } = this;
    try {
      await this.#sendAll();
    } catch (cause) {
      if (this.#isOver) return;
      const report = pair.sender.context.clock.report('callFailed', 'sending has failed', { ...pair.place, cause });
      pair.failure = report.message;
    }
    if (!this.#isOver) pair.handOver();
  }

  /**
   * Call it once a second. A loop overtakes a read that hangs, and also a slow request, which can wait for another topic. It may repeat
   * the batches of that request, so it comes no earlier than a retry of the link.
   */
  inspect(): void {
    const { lag, sender } = this.pair;
    const { clock, access } = sender.context;
    const waitedMs = clock.nowMs - this.#step.sinceMs;
    const isHanging = this.#step.type === 'reading' && waitedMs >= READ_PATIENCE_MS + access.delayMs;
    const isOvertaken = this.#step.type === 'sending' && waitedMs >= LEAST_PATIENCE_MS && lag?.hasOpenSpan === true;
    if (isHanging || isOvertaken) this.pair.handOver();
  }

  /** It never waits for memory. */
  onRoom(): void {}

  close(): void {
    this.#destination.close();
    this.pair.sender.loopParts.memory.remove(this);
  }

  get #isOver(): boolean {
    return this.pair.turn !== this || this.pair.sender.context.clock.isOver;
  }

  get #time(): ReleaseTime {
    const { clock, settings } = this.pair.sender.context;
    return { nowMs: clock.nowMs, lagMs: settings.maxReplicaLagMs };
  }

  /** Parks the pair, unless it needs a loop. Each step returns false, or undefined, in that case. */
  async #sendAll(): Promise<void> {
    const { pair } = this;
    for (let rounds = 0; rounds < MAX_ROUNDS; rounds++) {
      const round = await this.#read((reads) => this.#look(reads).catch((cause) => this.#explain(reads, cause)));
      if (round === undefined || this.#isOver) return;
      // If a failover has removed its starting point, the peer would get the excluded history.
      await pair.sender.confirmStart?.(pair.topic.id.name, round.hasProgress);
      if (this.#isOver || (isUncompared(pair.records) && !(await this.#compare([...round.sightings.keys()])))) return;
      if (!(await this.#send(round))) return;
      // No `await` may lie between this test and the end of the turn, or a call of `wake` would be lost.
      if (pair.lag === undefined && !this.#isOver) return pair.park();
    }
  }

  /** The batches count only with facts that are no older than the last read, which end this turn in another generation or life. */
  async #look(reads: TopicReads<Data>): Promise<Round<Data> | undefined> {
    const { pair } = this;
    const { context } = pair.sender;
    const { topic, progressOwner } = pair;
    const { layout, life } = topic;
    const stored = isUncompared(pair.records) ? await loadAllProgress(reads, progressOwner, layout) : undefined;
    const all =
      stored === undefined ? pair.records : firstRecords(progressOwner, { layout, life }, context.settings, stored);
    const records = recordsToSend(all, stored === undefined ? pair.lag?.segmentIds : undefined);
    if (records === undefined || this.#isOver) return undefined;
    const startMs = context.clock.elapsedMs;
    const span = pair.lag?.closeForReads();
    const sightings = new Map<SegmentRecord, Sighting<Data>>();
    let facts: TopicFacts | undefined;
    for (const record of records) {
      const segment = { reads, segmentId: record.segment.segmentId };
      const sighting = await scan(segment, readUpTo(record), DIRECT_BYTES - this.heldBytes, context);
      if (this.#isOver || !sighting.hasEnded || isSuspect(record, sighting) || !this.#hold(sighting.own))
        return undefined;
      sightings.set(record, sighting);
      facts = sighting.facts;
    }
    this.#takeFacts(facts ?? (await readFacts(reads)));
    return pair.topic.hasLayoutOf(all)
      ? { startMs, span, sightings, hasProgress: (stored?.size ?? all.length) === all.length }
      : undefined;
  }

  /** A read may fail because its topic is deleted. The facts then end this turn, so nothing is reported. */
  async #explain(reads: TopicReads<Data>, cause: unknown): Promise<never> {
    this.#takeFacts(await readFacts(reads));
    throw cause;
  }

  #takeFacts(facts: TopicFacts): void {
    if (!this.#isOver) this.pair.topic.takeFacts(facts);
  }

  /** Gives the pair its first records, if the peer agrees with them. The peer creates the topic if it lacks it. */
  async #compare(loaded: readonly SegmentRecord[]): Promise<boolean> {
    const { pair } = this;
    const { topic, sender } = pair;
    const sources = loaded.flatMap(({ producer, segment: { range }, progress }) =>
      sourcesOf({ producer, range }, progress),
    );
    const isLikely = loaded.every(({ progress }) => progress.cursor === undefined) || undefined;
    this.#creation = pair.creation && { ...pair.creation, isLikely };
    const view = new View(await this.#destination.describe({ cluster: sender.name, sources }));
    const records = loaded.flatMap((record) => withView(record, view, this.#time) ?? []);
    if (this.#isOver || !topic.hasLayoutOf(records) || sender.owedAfter !== undefined) return false;
    pair.records = records;
    return true;
  }

  #hold(batches: readonly ReadBatch<Data>[]): boolean {
    const { memory } = this.pair.sender.loopParts;
    const bytes = sizesOf(batches).bytes + batches.length * COPY_BYTES;
    if (bytes > 0 && bytes > memory.roomFor(this)) return false;
    this.heldBytes += bytes;
    memory.set(this, this.heldBytes);
    return true;
  }

  async #send({ startMs, span, sightings }: Round<Data>): Promise<boolean> {
    const { pair } = this;
    pair.takeStart();
    const areSent = await Promise.all(
      Array.from(sightings, ([record, sighting]) => this.#sendSegment(record, sighting)),
    );
    if (this.#isOver || areSent.includes(false)) return false;
    this.heldBytes = 0;
    pair.sender.loopParts.memory.set(this, 0);
    pair.failure = undefined;
    if (span !== undefined) pair.lag?.confirmUpTo(span);
    if (sightings.size === pair.records.filter(({ state }) => state !== 'drained').length) pair.takeSeen(startMs);
    pair.update();
    return true;
  }

  async #sendSegment({ segment }: SegmentRecord, sighting: Sighting<Data>): Promise<boolean> {
    const { pair } = this;
    const record = pair.recordOf(segment.segmentId);
    assert(record !== undefined, 'a direct send has a record for each segment');
    if (!(await this.#store(record, sighting.own))) return false;
    const time = this.#time;
    pair.change(record, (one) => withCopies(withSent(one, sighting.own, time), sighting, time));
    return true;
  }

  async #store(record: SegmentRecord, batches: readonly ReadBatch<Data>[]): Promise<boolean> {
    const { pair } = this;
    const { context, loopParts } = pair.sender;
    const last = batches.at(-1);
    if (last === undefined) return true;
    pair.topic.takeBatch(record.segment.segmentId, last.position);
    const request = requestFor(record, batches, context.settings.maxRequestBytes);
    if (request === undefined) return false;
    const [response] = await this.#destination.store(request);
    if (this.#isOver) return false;
    const answers = response?.answers ?? [];
    const stored = batches.filter((_, i) => answers[i] === 'stored');
    loopParts.counts.verbatim.copies += stored.length;
    loopParts.counts.verbatim.bytes += sizesOf(stored).bytes;
    pair.takeSent();
    const shown = this.#shownCopies.get(request.producer);
    this.#shownCopies.delete(request.producer);
    if (shown !== undefined && !batches.some(({ position }) => isSameEntry(position, shown))) {
      pair.change(record, (one) => ({ ...one, stray: shown }));
      return false;
    }
    return batches.every((_, i) => answers[i] === 'stored' || answers[i] === 'duplicate');
  }

  /** Rejects if the turn has ended before the store has had a slot. */
  #read<Value>(work: (reads: TopicReads<Data>) => Promise<Value>): Promise<Value> {
    const { topic, sender, urgency } = this.pair;
    const { access, clock } = sender.context;
    this.#step = { type: 'waiting', sinceMs: clock.nowMs };
    return access.read(topic.id.name, urgency, async (reads) => {
      if (this.#isOver) throw new Error('the turn has ended');
      this.#step = { type: 'reading', sinceMs: clock.nowMs };
      const value = await work(reads);
      this.#step = { type: 'sending', sinceMs: clock.nowMs };
      return value;
    });
  }
}
