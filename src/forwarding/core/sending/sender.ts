/** Makes the calls of one pipeline: reads the log, offers its spans, and retries failed writes. */

import type { LogRead } from '../contract/log.js';
import type { SpanOffer } from '../contract/span.js';
import { isMisplaced, neighbourOf } from '../placing/route.js';
import { answerOf, reportFailure, type Stored } from '../running/answers.js';
import { TICK_MS } from '../running/forwarding-run.js';
import type { Shard } from '../running/shard.js';
import type { Loss } from '../status/source-progress.js';
import type { Pipeline } from './pipeline.js';
import type { Span, SpanLane } from './span-lane.js';

/** Why the log has no more for a pipeline. */
export type ReadEnd = 'ended' | 'trimmed' | 'wentBack' | 'misplaced' | 'levelled';

/** Why a pipeline sends no more. */
export type Drop =
  /** Its work is done, or the layout has changed. */
  | { readonly type: 'replaced' }
  | { readonly type: 'restored'; readonly loss: Loss }
  /** The segment keeps failing, or has no window. The next question says why a window is missing. */
  | { readonly type: 'failed' | 'forgotten' };

export class Sender<Item, Whole extends Iterable<Item>> {
  #drop: Drop | undefined;
  #isSampleDue = false;

  constructor(
    private readonly shard: Shard<Item, Whole>,
    readonly pipeline: Pipeline<Item, Whole>,
    private readonly onDrop: (drop: Drop) => void,
  ) {}

  get isDropped(): boolean {
    return this.#drop !== undefined;
  }

  /** Only the first reason counts. */
  drop(drop: Drop): void {
    if (this.isDropped) return;
    this.#drop = drop;
    this.onDrop(drop);
    this.shard.changes.notify();
  }

  /** Reads and sends until the log has no more, or up to `levelAt`. Returns undefined if the pipeline is dropped before. */
  async readAll(levelAt: bigint | undefined): Promise<ReadEnd | undefined> {
    const { run, changes } = this.shard;
    while (!this.isDropped) {
      const after = this.pipeline.readTo;
      const { nowMs } = run;
      if (levelAt !== undefined && after >= levelAt) return 'levelled';
      const end = await this.#readOnce(after);
      if (end !== undefined) return end === 'ended' && levelAt !== undefined ? 'levelled' : end;
      // A blocked shard would read far ahead for each attempt, only to give up those reads.
      if (this.pipeline.isOnTrial) await changes.until(() => this.isDropped || !this.pipeline.isOnTrial);
      // A read that has waited for records can be repeated at once.
      if (this.pipeline.readTo === after && run.nowMs === nowMs && !this.isDropped) await run.sleep(TICK_MS);
    }
    return undefined;
  }

  /** Lets each segment confirm the last read, unless the pipeline is dropped before. */
  async finish(): Promise<void> {
    await this.#flush();
    this.checkSegments();
    await this.#flush();
  }

  /** Drops the pipeline, and waits for the offers in flight, which hold their reads. Returns true if it has failed. */
  async close(): Promise<boolean> {
    this.drop({ type: 'replaced' });
    await this.shard.changes.until(() => this.pipeline.lanes.every(({ inFlight }) => inFlight === 0));
    return this.#drop?.type === 'failed' || this.#drop?.type === 'forgotten';
  }

  /** Sends an empty offer to each idle segment, which finds a restore. */
  checkSegments(): void {
    this.#isSampleDue = true;
    for (const lane of this.pipeline.check()) this.#send(lane);
  }

  /** Sends an empty offer to each segment that has got nothing of the last read. */
  advanceIdleSegments(): void {
    for (const lane of this.pipeline.advanceIdleLanes()) this.#send(lane);
  }

  async #readOnce(after: bigint): Promise<ReadEnd | undefined> {
    const { reader, shared } = this.shard;
    const { pipeline } = this;
    const read = await reader.peek(after, () => this.isDropped);
    if (read === undefined || read === 'trimmed') return read;
    if (read.wentBack) return 'wentBack';
    if (neighbourOf(pipeline.route) !== undefined) {
      // The source may have got more partitions than it says.
      if (shared.rules.ifMisplaced === 'report') await this.#sample(read, after);
      else if (isMisplaced(pipeline.route, read.records, shared.format)) return 'misplaced';
    }
    if (this.isDropped) return undefined;
    for (const lane of pipeline.add(read, shared.format, shared.sizeGuess)) this.#send(lane);
    reader.handOver(pipeline.heldBytes);
    return read.ended ? 'ended' : undefined;
  }

  async #sample(read: LogRead<Item, Whole>, after: bigint): Promise<void> {
    const { run, shared } = this.shard;
    if (!this.#isSampleDue || read.bytes === 0) return;
    this.#isSampleDue = false;
    const found = await run.call('hashOf', () => isMisplaced(this.pipeline.route, read.records, shared.format));
    if ('value' in found && found.value)
      run.report('misplaced', 'a key belongs to another partition: check sourcePartitions and hashOf', { after });
  }

  async #flush(): Promise<void> {
    for (const lane of this.pipeline.lanes)
      await this.shard.changes.until(() => this.isDropped || lane.oldest === undefined);
  }

  /** The budget has room for two offers of each lane. With one, the link would be idle while they are answered. */
  get #maxOfferBytes(): number {
    const { maxJoinedBytes, budget } = this.shard.shared;
    const { length } = this.pipeline.lanes;
    return length === 1 ? maxJoinedBytes : Math.min(maxJoinedBytes, budget.limit / length / 2);
  }

  /** True if the span has joined more than the default limit, with each part counted as its whole read. */
  #isEnlarged({ isJoined, readBytes }: Span<unknown>): boolean {
    const { sizeGuess, maxJoinedBytes } = this.shard.shared;
    return isJoined && !sizeGuess.isLimitNamed && readBytes > maxJoinedBytes;
  }

  #send(lane: SpanLane<Item, Whole>): void {
    const { run } = this.shard;
    while (!this.isDropped) {
      const span = lane.take(this.#maxOfferBytes, this.pipeline.lanes.length > 1);
      if (span === undefined) return;
      run.start(() => this.#offer(lane, span));
    }
  }

  async #offer(lane: SpanLane<Item, Whole>, span: Span<Whole | readonly Item[]>): Promise<void> {
    const { run, shared, reader, changes } = this.shard;
    const offer = this.pipeline.offerOf(lane, span);
    const { segmentId } = offer;
    const outcome = await shared.store(offer, span.bytes, run, span.readBytes);
    const answer = answerOf(outcome);
    if (span.isJoined && outcome !== 'failed' && 'cause' in outcome) {
      shared.sizeGuess.takeFailure();
      if (shared.sizeGuess.isPaused) lane.countWholeReads();
    }
    if (answer === undefined) this.#takeFailure(lane, offer, outcome, this.#isEnlarged(span));
    else if (answer === 'unknownSource') {
      lane.fail();
      this.drop({ type: 'forgotten' });
    } else {
      const has = BigInt(answer.has);
      const isIntact = this.pipeline.answer(lane, span, has);
      if (!isIntact) this.drop({ type: 'restored', loss: { segmentId, after: has, upTo: span.confirmed } });
      reader.hold(this.pipeline.heldBytes);
    }
    this.#send(lane);
    changes.notify();
  }

  #takeFailure(lane: SpanLane<Item, Whole>, offer: SpanOffer<Item, Whole>, outcome: Stored, isEnlarged: boolean): void {
    const { run, shared } = this.shard;
    if (!lane.fail()) return;
    const { failures } = lane;
    // The retry has the part of one read. If the size was not the cause, the retry fails too, and is reported.
    const maySucceedInParts = isEnlarged && outcome !== 'failed' && 'cause' in outcome;
    if (!maySucceedInParts) reportFailure(run, offer, outcome, failures);
    shared.layout.refresh();
    if (this.#mustGiveUpReads(lane, outcome)) this.drop({ type: 'failed' });
    else if (!this.isDropped) run.start(() => this.#retry(lane));
  }

  /**
   * A new pipeline costs reads, and needs an answer from each segment. So a shard keeps its reads through the outage of a whole segment,
   * unless they are so large that other shards may wait for their memory.
   */
  #mustGiveUpReads(lane: SpanLane<Item, Whole>, outcome: Stored): boolean {
    if (!lane.holdsReads) return false;
    const { shared, reader } = this.shard;
    // The failures of earlier pipelines count too, so a shard that stays blocked reads again for each attempt.
    const isLasting = lane.failures >= shared.rules.attemptsBeforeRereading;
    if (outcome === 'failed') return isLasting && reader.exceedsMaxBytes;
    return 'cause' in outcome && (isLasting || reader.blocksOthers);
  }

  /** The other lanes go on meanwhile, also while the layout cannot be read. */
  async #retry(lane: SpanLane<Item, Whole>): Promise<void> {
    const { run, shared } = this.shard;
    await shared.awaitRetry(lane.target.segmentId, lane.failures, run);
    lane.resume();
    this.#send(lane);
  }
}
