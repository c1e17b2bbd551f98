/** Lets all offers that wait for a segment share one transaction, whatever their source, and confines a failure to its source. */

import { refuse } from '../contract/checks.js';
import type { SpanAnswer, SpanOffer } from '../contract/span.js';
import type { TopicDestination } from '../contract/topic.js';
import type { Run } from '../running/run.js';
import type { Stored } from '../running/shared.js';

interface Call<Offer> {
  readonly offer: Offer;
  readonly bytes: number;
  readonly sender: Run;
  readonly settle: (outcome: Stored) => void;
}

interface Queue<Offer> {
  readonly segmentId: number;
  /** The offers that wait, in the order of each source. */
  calls: Call<Offer>[];
  /** The number of transactions under way. */
  inFlight: number;
  /** The limit of `inFlight`. Transactions can overtake each other, so it falls to 1 at a gap or a failure, and rises slowly. */
  depth: number;
  /** How many times in a row the segment was found to be down. */
  failures: number;
  /** The sources whose offers go alone, each until the segment has taken one up to this position. */
  readonly suspects: Map<string, bigint>;
}

/** One full transaction at a time leaves a long link idle for most of each round trip. */
const DEPTH = { most: 8, growth: 1 / 8 };
/** An offer counts as so many bytes more than its records, which bounds the number of empty ones in a transaction. */
const OFFER_BYTES = 100;
/** The source of a question that only finds out whether a segment answers. */
const PROBE = 'isthmus probe';

export class Transactions<Item, Whole extends Iterable<Item>> {
  readonly #queues = new Map<number, Queue<SpanOffer<Item, Whole>>>();
  /** The queues that have changed. While there are some, a task waits to start their transactions. */
  readonly #due = new Set<Queue<SpanOffer<Item, Whole>>>();

  constructor(
    private readonly run: Run,
    private readonly destination: TopicDestination<Item, Whole>,
    private readonly maxBytes: number,
  ) {}

  store(offer: SpanOffer<Item, Whole>, bytes: number, sender: Run): Promise<Stored> {
    const { segmentId } = offer;
    let queue = this.#queues.get(segmentId);
    queue ??= { segmentId, calls: [], inFlight: 0, depth: DEPTH.most, failures: 0, suspects: new Map() };
    this.#queues.set(segmentId, queue);
    this.#schedule(queue);
    return new Promise((resolve) => {
      const settle = (outcome: Stored) => sender.isOver || resolve(outcome);
      queue.calls.push({ offer, bytes: bytes + OFFER_BYTES, sender, settle });
    });
  }

  #schedule(queue: Queue<SpanOffer<Item, Whole>>): void {
    const isScheduled = this.#due.size > 0;
    this.#due.add(queue);
    if (isScheduled) return;
    this.run.start(async () => {
      // One fetch or one tick brings the offers of many sources. They all arrive before the shortest timer fires.
      await this.run.host.wait(0);
      const due = [...this.#due];
      this.#due.clear();
      for (const one of due) this.#drain(one);
    });
  }

  /** Starts a transaction if none is under way, and further ones only if they are full. */
  #drain(queue: Queue<SpanOffer<Item, Whole>>): void {
    const waitingBytes = () => queue.calls.reduce((sum, { bytes }) => sum + bytes, 0);
    while (queue.inFlight === 0 || (queue.inFlight + 1 <= queue.depth && waitingBytes() > this.maxBytes)) {
      const calls = this.#take(queue);
      if (calls.length === 0) return;
      queue.inFlight++;
      this.run.start(async () => {
        await this.#store(queue, calls, true);
        queue.inFlight--;
        if (queue.calls.length > 0) this.#schedule(queue);
      });
    }
  }

  /** Takes the first offer, and all later ones that fit. So the offer of a small shard passes those of a backlog. */
  #take(queue: Queue<SpanOffer<Item, Whole>>): Call<SpanOffer<Item, Whole>>[] {
    const taken: typeof queue.calls = [];
    const passed = new Set<string>();
    let room = this.maxBytes;
    queue.calls = queue.calls.filter((call) => {
      const { source } = call.offer;
      const isAlone = queue.suspects.has(source);
      if (call.sender.isOver) return false;
      if (taken.length > 0 && (isAlone || call.bytes > room || passed.has(source))) return passed.add(source);
      taken.push(call);
      room = isAlone ? 0 : room - call.bytes;
      return false;
    });
    return taken;
  }

  /** After a failure in a segment that answers, each half of the offers is tried in turn, down to the offer that fails alone. */
  async #store(
    queue: Queue<SpanOffer<Item, Whole>>,
    calls: readonly Call<SpanOffer<Item, Whole>>[],
    isWhole: boolean,
  ): Promise<void> {
    const { run } = this;
    const { segmentId } = queue;
    const offers = calls.map(({ offer }) => offer);
    const outcome = await this.#call(segmentId, offers);
    if ('value' in outcome) return this.#answer(queue, calls, outcome.value);
    queue.depth = 1;
    const first = calls[0] as Call<SpanOffer<Item, Whole>>;
    const question = { ...first.offer, source: PROBE, isQuestion: true, isFirst: false, parents: [], records: [] };
    const isDown = 'cause' in (await this.#call(segmentId, [question]));
    if (isDown || (isWhole && calls.length > 1))
      run.report('callFailed', `storeSpans has failed in segment ${segmentId}`, { segmentId, ...outcome });
    if (isDown) {
      for (const { settle } of [...calls, ...queue.calls.splice(0)]) settle('failed');
      return run.backOff(++queue.failures);
    }
    if (calls.length > 1) {
      const half = calls.length >> 1;
      await this.#store(queue, calls.slice(0, half), false);
      return this.#store(queue, calls.slice(half), false);
    }
    const { source, upTo } = first.offer;
    queue.suspects.set(source, BigInt(upTo));
    first.settle(outcome);
    // The later offers of this source could only find a gap.
    for (const { offer, settle } of queue.calls) if (offer.source === source) settle('failed');
    queue.calls = queue.calls.filter(({ offer }) => offer.source !== source);
  }

  #call(segmentId: number, offers: readonly SpanOffer<Item, Whole>[]) {
    const sources = new Set<string>();
    for (const { source, parents = [] } of offers) {
      sources.add(source);
      for (const parent of parents) sources.add(parent.source);
    }
    const work = () => this.destination.storeSpans(segmentId, offers, [...sources]);
    return this.run.call('storeSpans', work, { segmentId });
  }

  #answer(
    queue: Queue<SpanOffer<Item, Whole>>,
    calls: readonly Call<SpanOffer<Item, Whole>>[],
    answers: readonly SpanAnswer[] | 'sealed',
  ): void {
    if (answers !== 'sealed' && answers?.length !== calls.length)
      refuse('the result of destination.storeSpans', answers, 'must be `sealed`, or the `answers` of admitSpans');
    queue.failures = 0;
    queue.depth = Math.min(DEPTH.most, queue.depth + DEPTH.growth);
    for (const [i, { offer, settle }] of calls.entries()) {
      const value = answers === 'sealed' ? answers : (answers[i] as SpanAnswer);
      settle({ value });
      if (typeof value !== 'object') continue;
      const failedAt = queue.suspects.get(offer.source);
      if (value.has !== offer.upTo && !offer.isQuestion && BigInt(value.has) < BigInt(offer.upTo)) queue.depth = 1;
      else if (failedAt !== undefined && BigInt(offer.upTo) >= failedAt) queue.suspects.delete(offer.source);
    }
  }
}
