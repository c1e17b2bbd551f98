/**
 * Makes the transactions of one segment, which the offers of all shards share. It confines a failure to the shard that
 * causes it.
 */

import { hashKey } from '../../../modules/ring/index.js';
import { refuseData } from '../contract/checks.js';
import { hasRecords, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import type { TopicDestination } from '../contract/topic.js';
import type { Stored } from '../running/answers.js';
import type { ForwardingRun, Outcome } from '../running/forwarding-run.js';
import { Overlap } from './overlap.js';
import type { SizeGuess } from './size-guess.js';
import { Suspects } from './suspects.js';
import { bytesOf, type Call, OFFER_BYTES, WaitingOffers } from './waiting-offers.js';
import { WriteBackoff } from './write-backoff.js';

type State =
  /** Transactions are as large as they may be, and overlap during a backlog. */
  | { readonly name: 'flowing' }
  /**
   * A shared transaction has failed, and its offers wait again. One transaction at a time tries them, in groups that
   * halve at a failure and double at a success. If most shards fail, that costs about one call for each.
   */
  | { readonly name: 'searching'; readonly lastSerial: number; maxOffers: number; failures: number }
  /** The segment is down, or refuses all writes. No transaction starts. */
  | { readonly name: 'paused' };

interface Failure {
  readonly cause: unknown;
}

/** The value of `maxJoinedBytes`, and whether the host has named it. */
export interface WriteLimit {
  readonly bytes: number;
  readonly isNamed: boolean;
  readonly sizeGuess: SizeGuess;
}

const FLOWING: State = { name: 'flowing' };
/** The source of a question that only finds out whether a segment answers. */
const PROBE = 'isthmus probe';
/** A search probes again after so many failures. Otherwise an outage that begins meanwhile would blame each shard. */
const PROBE_EVERY = 8;

export class SegmentQueue<Item, Whole extends Iterable<Item>> {
  #state = FLOWING;
  /** The number of transactions under way, each with its probe and its pause. */
  #inFlight = 0;
  /**
   * The size of a transaction. Unless the host has named a limit, it has room for two full reads, which halves the
   * commits of a backlog. That ends when such a transaction fails, because the store may have found it too large.
   */
  #maxBytes: number;
  readonly #suspects = new Suspects();
  readonly #waiting = new WaitingOffers<Item, Whole>(this.#suspects);
  readonly #overlap = new Overlap();
  readonly #backoff: WriteBackoff;

  constructor(
    private readonly run: ForwardingRun,
    private readonly destination: TopicDestination<Item, Whole>,
    private readonly segmentId: number,
    private readonly limit: WriteLimit,
    private readonly drainSoon: () => void,
  ) {
    this.#maxBytes = limit.isNamed ? limit.bytes : 2 * (limit.bytes + OFFER_BYTES);
    this.#backoff = new WriteBackoff(run, () => this.#waiting.some(({ sender }) => this.#suspects.has(sender)));
  }

  add(offer: SpanOffer<Item, Whole>, bytes: number, sender: ForwardingRun, readBytes: number): Promise<Stored> {
    return this.#waiting.add(offer, bytes, sender, readBytes);
  }

  awaitRetry(sender: ForwardingRun, failures: number): Promise<void> {
    return this.#backoff.pauseShard(sender, failures, this.#suspects.has(sender));
  }

  dropAbandoned(): void {
    this.#waiting.dropAbandoned();
    this.#backoff.dropAbandoned();
  }

  /** Starts a transaction if none is under way, and a further one only if it is full. Returns true if it has. */
  startTransaction(): boolean {
    const state = this.#state;
    const isOverlapping = this.#inFlight > 0;
    if (isOverlapping && !this.#mayOverlap()) return false;
    const maxOffers = state.name === 'searching' ? state.maxOffers : Number.POSITIVE_INFINITY;
    const calls = this.#waiting.take(this.#maxBytes, maxOffers);
    if (calls.length === 0) return false;
    this.#inFlight++;
    this.run.start(() => this.#transact(calls, isOverlapping));
    if (this.#overlap.isSpacing && calls.some(({ offer }) => hasRecords(offer)))
      this.run.start(() => this.#keepSpacing());
    return true;
  }

  #mayOverlap(): boolean {
    return this.#state.name === 'flowing' && this.#overlap.allowsAnother(this.#inFlight) && this.#hasBacklog();
  }

  #hasBacklog(): boolean {
    return this.#waiting.bytes > this.limit.bytes;
  }

  async #keepSpacing(): Promise<void> {
    await this.#overlap.keepSpacing(this.run.host.wait);
    if (!this.#hasBacklog()) return;
    this.#overlap.takeDelay(this.#inFlight);
    this.drainSoon();
  }

  async #transact(calls: readonly Call<Item, Whole>[], isOverlapping: boolean): Promise<void> {
    const startedIn = this.#state;
    const isSharedRetry = calls.length > 1 && calls.every(({ sender }) => this.#suspects.has(sender));
    const outcome = await this.#call(calls.map(({ offer }) => offer));
    if ('cause' in outcome && isSharedRetry) this.#retryAlone(calls);
    else if ('cause' in outcome) await this.#takeFailure(calls, outcome, startedIn);
    else {
      this.#takeAnswers(calls, outcome.value, isOverlapping);
      if (startedIn.name === 'searching') startedIn.maxOffers = Math.max(startedIn.maxOffers, 2 * calls.length);
    }
    this.#inFlight--;
    const state = this.#state;
    if (state.name === 'searching' && !this.#waiting.some(({ serial }) => serial <= state.lastSerial))
      this.#state = FLOWING;
    if (this.#waiting.bytes > 0) this.drainSoon();
  }

  #takeAnswers(
    calls: readonly Call<Item, Whole>[],
    answers: readonly SpanAnswer[] | 'sealed',
    isOverlapping: boolean,
  ): void {
    if (answers !== 'sealed' && answers?.length !== calls.length)
      refuseData('the result of destination.storeSpans', answers, 'must be `sealed`, or the `answers` of admitSpans');
    this.#overlap.takeSuccess();
    this.#backoff.takeAnswer();
    const tooEarly: Call<Item, Whole>[] = [];
    for (const [i, call] of calls.entries()) {
      const value = answers === 'sealed' ? answers : (answers[i] as SpanAnswer);
      const isGap = meetsGap(call.offer, value);
      if (isGap) this.#overlap.takeGap();
      else if (value !== 'sealed') this.#takeSuccess(call);
      if (isGap && isOverlapping) tooEarly.push(call);
      else call.settle({ value });
    }
    // These offers may only have overtaken others. They go again first, because each waiting offer of their shards
    // would meet the same gap.
    this.#waiting.putBack(tooEarly);
  }

  #takeSuccess({ sender, offer }: Call<Item, Whole>): void {
    if (hasRecords(offer)) this.#backoff.takeWrite();
    if (!this.#suspects.has(sender)) return;
    this.#suspects.acquit(sender, offer);
    if (!this.#suspects.has(sender)) this.#backoff.takeRecovery();
  }

  async #takeFailure(calls: readonly Call<Item, Whole>[], failure: Failure, startedIn: State): Promise<void> {
    const first = calls[0] as Call<Item, Whole>;
    // A suspect that fails again says nothing about the segment.
    if (calls.length === 1 && this.#suspects.has(first.sender)) return this.#blame(first, failure);

    this.#overlap.takeFailure();
    if (startedIn.name === 'searching') startedIn.failures++;
    const mustProbe = startedIn.name !== 'searching' || startedIn.failures % PROBE_EVERY === 0;
    if (mustProbe && (await this.#isDown(first.offer))) {
      this.#report(failure);
      this.#waiting.putBack(calls);
      this.#waiting.fail(() => true);
      return this.#pause('down');
    }
    if (calls.length > 1) {
      if (bytesOf(calls) > this.limit.bytes) this.#maxBytes = this.limit.bytes;
      if (startedIn.name !== 'searching') {
        this.limit.sizeGuess.takeFailure();
        const asWholeReads = calls.map((call) => ({ ...call, bytes: call.readBytes }));
        // The size was our own choice. If it was not the cause, a smaller transaction fails too, and is reported.
        if (!this.limit.isNamed && bytesOf(asWholeReads) > this.limit.bytes) return this.#putBack(asWholeReads);
        this.#report(failure);
      }
      return this.#search(calls);
    }
    this.#blame(first, failure);
    this.#backoff.takeNewSuspect();
    if (!this.#backoff.isRefusing) return;
    await this.#pause('refusing');
    // One write ends these pauses. The choice varies, because neighbouring shards may all have rejected records.
    this.#waiting.preferSample(hashKey(`${this.run.nowMs}`));
  }

  /** These suspects keep their turns, because most of them may be healthy by now. */
  #retryAlone(calls: readonly Call<Item, Whole>[]): void {
    this.#suspects.separate();
    this.#waiting.putBack(calls);
  }

  #putBack(calls: readonly Call<Item, Whole>[]): void {
    // An overlapping transaction may have traced its failure to one of these shards.
    for (const { sender, settle } of calls) if (this.#suspects.has(sender)) settle('failed');
    this.#waiting.putBack(calls.filter(({ sender }) => !this.#suspects.has(sender)));
  }

  /** Begins or narrows the search for the cause of a failure among these offers. */
  #search(calls: readonly Call<Item, Whole>[]): void {
    this.#putBack(calls);
    const maxOffers = Math.ceil(calls.length / 2);
    if (this.#state.name === 'searching') this.#state.maxOffers = maxOffers;
    else if (this.#state.name === 'flowing')
      this.#state = { name: 'searching', lastSerial: calls.at(-1)?.serial ?? 0, maxOffers, failures: 0 };
  }

  #blame({ sender, offer, settle }: Call<Item, Whole>, failure: Failure): void {
    this.#suspects.blame(sender, offer);
    settle(failure);
    // The later offers of this shard could only find a gap.
    this.#waiting.fail((other) => other === sender);
  }

  /** Transactions that fail together share one pause. */
  async #pause(reason: 'down' | 'refusing'): Promise<void> {
    const before = this.#state;
    if (before.name === 'paused') return;
    this.#state = { name: 'paused' };
    await this.#backoff.pauseSegment(reason);
    this.#state = before;
  }

  #report(failure: Failure): void {
    const { segmentId } = this;
    this.run.report('callFailed', `storeSpans has failed in segment ${segmentId}`, { segmentId, ...failure });
  }

  async #isDown(offer: SpanOffer<Item, Whole>): Promise<boolean> {
    const question = { ...offer, source: PROBE, isQuestion: true, isFirst: false, parents: [], records: [] };
    return 'cause' in (await this.#call([question]));
  }

  #call(offers: readonly SpanOffer<Item, Whole>[]): Promise<Outcome<readonly SpanAnswer[] | 'sealed'>> {
    const { segmentId } = this;
    const sources = new Set<string>();
    for (const { source, parents = [] } of offers) {
      sources.add(source);
      for (const parent of parents) sources.add(parent.source);
    }
    return this.run.call('storeSpans', () => this.destination.storeSpans(segmentId, offers, [...sources]), {
      segmentId,
    });
  }
}

function meetsGap({ upTo, isQuestion }: SpanOffer<unknown, Iterable<unknown>>, answer: SpanAnswer | 'sealed'): boolean {
  return typeof answer === 'object' && answer.has !== upTo && !isQuestion && BigInt(answer.has) < BigInt(upTo);
}
