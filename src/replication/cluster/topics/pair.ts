/** One topic for one peer. It has a loop only while there is work, and otherwise the records of its last loop. */

import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { MessageHashes, Segment } from '../../send-queue/index.js';
import {
  type BatchBlockage,
  nextDueMs,
  recordIn,
  type SegmentRecord,
  withSkippedBlockage,
} from '../../send-queue/internal.js';
import type { TopicPeerStatus } from '../peer-status.js';
import { type Creation, creationOf, describeRefusal, type Refusal } from '../wire/index.js';
import { type Drop, dropOf } from './drops.js';
import { Lag, type Span } from './lag.js';
import { OpenLoop } from './open-loop.js';
import { type News, type PeerSide, type TopicSide, URGENCIES, type Urgency } from './sides.js';
import type { ProgressOwner } from './stored-progress.js';

const NO_RECORDS: readonly SegmentRecord[] = [];
const RETRY_AFTER_CRASH_MS = 5_000;

/** The parts of a sender that follow its pairs. */
interface Keepers<Member> {
  readonly turns: {
    queue(pair: Member, urgency: Urgency | undefined): void;
    setAlarm(pair: Member, atMs: number | undefined): void;
    takeStart(pair: Member): void;
    takeClosed(pair: Member): void;
    isPlaceWanted(pair: Member): boolean;
  };
  readonly checker: Record<'takeRecent' | 'takeIntact' | 'takeRestore', (pair: Member) => void>;
  readonly tally: { take(pair: Member): void; takePins(pair: Member): void };
  remove(pair: Member): void;
}

export class Pair<Data, Message extends MessageHashes> {
  /** As of the end of the last loop. The list is replaced, and never changed. */
  records = NO_RECORDS;
  /** Undefined if the peer has each write that is known. */
  lag: Lag | undefined;
  /** A check has missed copies. Nothing is deletable until a later check of a loop, which compares the object. */
  doubt: object | undefined;
  /** Why the topic waits for the peer. */
  refusal: string | undefined;
  /** The report, while calls for this pair fail. */
  failure: string | undefined;
  isClosed = false;
  /** Each of them is called after each change. */
  watchers: Set<() => void> | undefined;
  #open: OpenLoop<Data, Message> | undefined;
  /** Why the pair needs a loop that it does not have. */
  #need: Urgency | undefined;
  #hasStarted = false;
  /** The operations that change its stored progress now. */
  #holds = 0;

  /**
   * `isOld` says that the writes of the topic can have any age, so the lag is unknown until the peer has those writes. A look has shown that
   * the peer has each write from before `seenAtMs`, which is an elapsed time.
   */
  constructor(
    readonly topic: TopicSide & { pairs: readonly Pair<Data, Message>[] },
    readonly sender: PeerSide<Data, Message> & Keepers<Pair<Data, Message>>,
    private isOld: boolean,
    public seenAtMs: number,
  ) {}

  get place(): { readonly topic: string; readonly peer: string } {
    return { topic: this.topic.id.name, peer: this.sender.name };
  }

  get progressOwner(): ProgressOwner {
    return { cluster: this.sender.context.settings.cluster, peer: this.sender.name, facts: this.topic.id };
  }

  get creation(): Creation | undefined {
    return this.sender.context.settings.createTopics ? creationOf(this.topic.layout) : undefined;
  }

  get open(): OpenLoop<Data, Message> | undefined {
    return this.#open;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  get isPaused(): boolean {
    return this.sender.isTopicPaused(this.topic.id.name);
  }

  get isPlaceWanted(): boolean {
    return this.sender.turns.isPlaceWanted(this);
  }

  get isLagKnown(): boolean {
    return !this.isOld;
  }

  get isUnreadable(): boolean {
    return this.topic.isUnreadable || this.#open?.sight.isBlind === true;
  }

  /** True if the records are all that is known about the writes of the topic. The loop for spare work can be long in coming. */
  get isParked(): boolean {
    return !this.isOpen && (this.#need ?? 'spare') === 'spare' && this.refusal === undefined && !this.isClosed;
  }

  /** False during a pause or an outage, in which the pair gets no loop. */
  get isRunning(): boolean {
    return this.sender.isRunning && !this.isPaused;
  }

  /** A pair that gets no loop is polled only until it has a lag. */
  get needsPoll(): boolean {
    return this.isRunning ? this.isParked : this.lag === undefined;
  }

  /** The pause of a whole peer is not part of it. */
  get state(): TopicPeerStatus['state'] {
    if (this.isPaused) return 'paused';
    if (this.refusal !== undefined) return 'waiting';
    if (this.blockages.length > 0 || this.drops.length > 0) return 'blocked';
    if (!this.#hasStarted) return 'starting';
    if (this.lag !== undefined) return 'copying';
    return this.isUnreadable ? 'starting' : 'caughtUp';
  }

  get blockages(): readonly BatchBlockage[] {
    return this.#open?.loop.blockages ?? this.records.flatMap(({ troubles }) => troubles?.blockage ?? []);
  }

  get drops(): Drop[] {
    const loop = this.#open?.loop;
    if (loop?.hasDrops === false) return [];
    return (loop?.records() ?? this.records).flatMap((record) => dropOf(record) ?? []);
  }

  recordOf(segmentId: number): SegmentRecord | undefined {
    if (this.#open !== undefined) return this.#open.loop.recordOf(segmentId);
    return recordIn(this.records, segmentId);
  }

  /** The record, unless the peer may have lost what it shows. */
  trustedRecordOf(segmentId: number): SegmentRecord | undefined {
    return this.doubt === undefined && this.refusal === undefined ? this.recordOf(segmentId) : undefined;
  }

  isDrained({ segmentId, createdAtMs, sealedAtMs }: Segment): boolean {
    const record = this.trustedRecordOf(segmentId);
    return (
      record?.isDrained === true &&
      record.segment.createdAtMs === createdAtMs &&
      record.segment.sealedAtMs === sealedAtMs
    );
  }

  lacks(segmentId: number, position: SourcePosition): boolean {
    return isAfter(position, this.recordOf(segmentId)?.progress.cursor);
  }

  start(): void {
    this.takeWrite(this.isOld ? this.sender.waitsSinceMs : undefined);
    this.#ask(this.isOld ? 'background' : 'urgent');
    this.takeLayout();
  }

  /** Returns the span that includes each write so far. */
  wake(segmentId?: number): Span {
    const span = this.takeWrite();
    if (this.#open !== undefined) this.#open.loop.wake(segmentId);
    else if (!this.#isBlockedFor(segmentId)) this.#ask('urgent');
    return span;
  }

  /** Lets a loop look at the topic, although no write is known. */
  stir(urgency: Urgency): void {
    if (this.#open !== undefined) this.#open.loop.poll();
    else this.#ask(urgency);
  }

  pollLoop(): void {
    this.#open?.loop.poll();
  }

  /** Takes the result of a poll that has begun at `atMs`. */
  takeNews(news: News, atMs: number): void {
    if (news !== 'none') this.stir(news === 'copies' ? 'spare' : 'background');
    if (this.lag !== undefined) return;
    // A poll does not read the segments that wait.
    const hasReadAll = this.records.every(({ state }) => state === 'copying' || state === 'drained');
    if (news !== 'work' && hasReadAll) this.takeSeen(atMs);
    else if (!this.isRunning) this.takeWrite();
  }

  takeSeen(atMs: number): void {
    if (atMs >= this.seenAtMs) this.isOld = false;
    if (atMs <= this.seenAtMs || this.isClosed) return;
    this.seenAtMs = atMs;
    this.sender.tally.take(this);
    this.sender.context.onSeen(this.topic.id.name);
  }

  takeWrite(sinceMs: number = this.sender.context.clock.elapsedMs): Span {
    const isFirst = this.lag === undefined;
    this.lag ??= new Lag();
    const span = this.lag.takeWrite(sinceMs);
    if (isFirst) this.update();
    return span;
  }

  takeLayout(): void {
    this.sender.tally.takePins(this);
  }

  /** A loop has compared the topic with the peer, and knows whether there is work. */
  takeStart(): void {
    this.#hasStarted = true;
    this.sender.turns.takeStart(this);
    this.sender.checker.takeIntact(this);
  }

  /** A loop has found that the peer has lost copies. */
  takeRestore(): void {
    this.takeWrite();
    this.sender.checker.takeRestore(this);
  }

  takeRefusal(refusal: Refusal): void {
    const reason = describeRefusal(this.topic.id, refusal);
    if (reason === this.refusal) return;
    this.refusal = reason;
    this.failure = undefined;
    this.#hasStarted = true;
    this.sender.checker.takeRecent(this);
    this.takeLoss();
    this.sender.context.clock.report('topicWaits', reason, this.place);
  }

  /** The peer has the topic in this generation now. */
  endRefusal(): void {
    this.refusal = undefined;
    this.#ask('urgent');
  }

  /** The peer seems to lack copies that it had. */
  takeLoss(): void {
    this.doubt = {};
    this.takeWrite();
    this.interrupt('urgent');
  }

  /** The next loop knows the dropped batches only when it has loaded the progress. Until then, the lag must stay unknown. */
  takeNewLife(): void {
    this.isOld ||= this.drops.length > 0;
    this.takeLoss();
  }

  /** A fault of the loop itself must not end the other topics. */
  takeCrash(open: OpenLoop<Data, Message>, cause: unknown): void {
    if (open !== this.#open) return;
    const { clock } = this.sender.context;
    clock.start(() => this.withoutLoop(() => clock.sleep(RETRY_AFTER_CRASH_MS)));
    this.failure = clock.report('callFailed', 'the loop has failed', { ...this.place, cause }).message;
    this.update();
  }

  /** Called in the turn of this pair. */
  openLoop(): void {
    this.#need = undefined;
    this.sender.turns.setAlarm(this, undefined);
    this.#open = new OpenLoop(this);
  }

  /** Closes the loop, which has no more work. */
  park(): void {
    this.#closeLoop();
    this.sender.turns.setAlarm(this, nextDueMs(this.records, this.sender.context.settings));
    this.update();
  }

  /** Closes the loop, if there is one. The next loop goes on from the stored progress, as after a crash. */
  interrupt(urgency: Urgency = this.lag === undefined ? 'background' : 'urgent'): void {
    this.#closeLoop();
    this.#ask(urgency);
  }

  /** Follows a change of its pause. */
  takePause(): void {
    if (this.isOpen && this.isPaused) this.interrupt();
    else this.#queue();
  }

  /** No loop of this pair writes its progress during `work`, and the next loop loads it. */
  async withoutLoop<Value>(work: () => Promise<Value>): Promise<Value> {
    this.#holds++;
    this.interrupt('urgent');
    try {
      return await work();
    } finally {
      this.#holds--;
      this.#queue();
    }
  }

  /** Call it within `withoutLoop`. */
  takeSkip(producer: string, position: SourcePosition): void {
    this.records = this.records.map((one) => (one.producer === producer ? withSkippedBlockage(one, position) : one));
  }

  close(): void {
    this.#closeLoop();
    this.isClosed = true;
    this.topic.pairs = this.topic.pairs.filter((pair) => pair !== this);
    this.sender.remove(this);
    this.update();
  }

  /** Call it after each change. */
  update(): void {
    if (this.lag?.sinceMs === undefined) this.lag = undefined;
    if (!this.isClosed) this.sender.tally.take(this);
    for (const watcher of this.watchers ?? []) watcher();
  }

  /** A write to a blocked segment, or to one of its descendants, waits for the next retry. */
  #isBlockedFor(segmentId: number | undefined): boolean {
    const woken = this.records.filter(({ segment }) => segmentId === undefined || segment.segmentId === segmentId);
    return this.blockages.length > 0 && woken.length > 0 && woken.every(({ state }) => state !== 'copying');
  }

  #ask(urgency: Urgency): void {
    this.#need = URGENCIES.find((one) => one === urgency || one === this.#need);
    this.#queue();
  }

  #queue(): void {
    if (this.isClosed) return;
    const mayOpen = this.refusal === undefined && this.#holds === 0 && !this.isPaused;
    if (!this.isOpen) this.sender.turns.queue(this, mayOpen ? this.#need : undefined);
    this.update();
  }

  #closeLoop(): void {
    const open = this.#open;
    if (open === undefined) return;
    this.records = open.loop.records();
    this.#open = undefined;
    open.close();
    this.sender.turns.takeClosed(this);
    this.sender.tally.takePins(this);
    if (open.hasFoundWrite) this.sender.checker.takeRecent(this);
  }
}
