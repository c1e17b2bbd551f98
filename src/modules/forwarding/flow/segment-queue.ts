/**
 * Lets all offers that wait for one segment share a transaction, whatever their shard. It confines a failure to the shard that causes it,
 * and backs off as a whole if the segment is down or refuses writes.
 */

import { hashKey } from '../../ring/index.js';
import { refuse } from '../contract/checks.js';
import { hasRecords, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import type { TopicDestination } from '../contract/topic.js';
import type { Stored } from '../running/answers.js';
import type { Outcome, Run } from '../running/run.js';
import { Overlap } from './overlap.js';
import { Suspects } from './suspects.js';

interface Call<Item, Whole extends Iterable<Item>> {
  /** It rises with each offer of the queue. */
  readonly serial: number;
  readonly offer: SpanOffer<Item, Whole>;
  readonly bytes: number;
  readonly sender: Run;
  readonly settle: (outcome: Stored) => void;
}

interface Failure {
  readonly cause: unknown;
}

/** Which offers must wait after a transaction. */
type Pause = 'none' | 'suspects' | 'all';

/** An offer counts as so many bytes more than its records, which bounds the number of empty ones in a transaction. */
const OFFER_BYTES = 100;
/** The source of a question that only finds out whether a segment answers. */
const PROBE = 'isthmus probe';

export class SegmentQueue<Item, Whole extends Iterable<Item>> {
  /** The offers that wait, in the order of each shard. */
  #calls: Call<Item, Whole>[] = [];
  #nextSerial = 0;
  /** The number of transactions under way. A pause of all offers counts as one. */
  #inFlight = 0;
  readonly #overlap = new Overlap();
  /** The number of pauses since the segment last worked. */
  #pauses = 0;
  #areSuspectsPaused = false;
  readonly #suspects = new Suspects();

  constructor(
    private readonly run: Run,
    private readonly destination: TopicDestination<Item, Whole>,
    private readonly segmentId: number,
    private readonly maxBytes: number,
    private readonly drainSoon: () => void,
  ) {}

  add(offer: SpanOffer<Item, Whole>, bytes: number, sender: Run): Promise<Stored> {
    return new Promise((resolve) => {
      // No list of calls may be in the scope of this function. Each waiting offer would keep the offers before it alive, and their records.
      const settle = (outcome: Stored): void => {
        if (!sender.isOver) resolve(outcome);
      };
      this.#calls.push({ serial: this.#nextSerial++, offer, bytes: bytes + OFFER_BYTES, sender, settle });
    });
  }

  dropAbandoned(): void {
    this.#calls = this.#calls.filter(({ sender }) => !sender.isOver);
  }

  /** Starts a transaction if none is under way, and a further one only if it is full. Returns false if it has started none. */
  startTransaction(): boolean {
    const isOverlapping = this.#inFlight > 0;
    if (isOverlapping && (!this.#overlap.allowsAnother(this.#inFlight) || this.#waitingBytes() <= this.maxBytes))
      return false;
    const calls = this.#take();
    if (calls.length === 0) return false;
    this.#inFlight++;
    const transaction = this.#transact(calls, isOverlapping);
    this.run.start(async () => this.#endTransaction(await transaction));
    if (this.#overlap.isSpacing && calls.some(({ offer }) => hasRecords(offer)))
      this.run.start(() => this.#keepSpacing());
    return true;
  }

  async #keepSpacing(): Promise<void> {
    await this.#overlap.keepSpacing(this.run.host.wait);
    if (this.#waitingBytes() <= this.maxBytes) return;
    this.#overlap.takeDelay(this.#inFlight);
    this.drainSoon();
  }

  #waitingBytes(): number {
    return this.#calls.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async #endTransaction(pause: Pause): Promise<void> {
    if (pause !== 'none') this.#pauses++;
    if (pause === 'all') await this.run.backOff(this.#pauses);
    this.#inFlight--;
    if (this.#calls.length > 0) this.drainSoon();
    if (pause !== 'suspects') return;
    this.#areSuspectsPaused = true;
    await this.run.backOff(this.#pauses);
    this.#areSuspectsPaused = false;
    this.drainSoon();
  }

  /** Takes the offers of the next transaction out of the queue. */
  #take(): Call<Item, Whole>[] {
    this.dropAbandoned();
    const suspects = this.#suspects;
    const [first] = this.#calls;
    const isPaused = this.#areSuspectsPaused && suspects.isRefusing;
    if (first === undefined || !suspects.has(first.sender) || isPaused) return this.#takeTrusted();
    // A shard that has failed once must not wait for many shards that always fail.
    let next = first;
    for (const call of this.#calls)
      if (suspects.has(call.sender) && suspects.failuresOf(call.sender) < suspects.failuresOf(next.sender)) next = call;
    return this.#calls.splice(this.#calls.indexOf(next), 1);
  }

  /** Takes the first offer that is not suspected, and all later ones that fit. So the offer of a small shard passes those of a backlog. */
  #takeTrusted(): Call<Item, Whole>[] {
    const taken: Call<Item, Whole>[] = [];
    const left: Call<Item, Whole>[] = [];
    const passed = new Set<Run>();
    let room = this.maxBytes;
    for (const call of this.#calls) {
      const fits = taken.length === 0 || call.bytes <= room;
      if (fits && !passed.has(call.sender) && !this.#suspects.has(call.sender)) {
        taken.push(call);
        room -= call.bytes;
      } else {
        left.push(call);
        passed.add(call.sender);
      }
    }
    this.#calls = left;
    return taken;
  }

  async #transact(calls: readonly Call<Item, Whole>[], isOverlapping: boolean): Promise<Pause> {
    const failure = await this.#store(calls, isOverlapping);
    const [first] = calls;
    if (failure === undefined || first === undefined) return 'none';
    const { segmentId } = this;
    const isDown = !this.#suspects.isRefusing && (await this.#isDown(first.offer));
    if (isDown || calls.length > 1)
      this.run.report('callFailed', `storeSpans has failed in segment ${segmentId}`, { segmentId, ...failure });
    if (isDown) {
      this.#fail(calls, () => true);
      return 'all';
    }
    const isRetry = calls.length === 1 && this.#suspects.has(first.sender);
    const isConfined = await this.#confine(calls, failure);
    if (isConfined) return 'none';
    // A few shards with rejected records look like a refusing segment while the others are idle, so their retries pause only each other.
    if (isRetry) return 'suspects';
    this.#fail(calls, (sender) => !this.#suspects.has(sender));
    return 'all';
  }

  /** Tries ever smaller groups of these failed offers, down to those that fail alone. Gives up, with false, if the segment refuses. */
  async #confine(calls: readonly Call<Item, Whole>[], failure: Failure): Promise<boolean> {
    const [first] = calls;
    if (first !== undefined && calls.length === 1) {
      this.#suspects.blame(first.sender, first.offer);
      first.settle(failure);
      // The later offers of this shard could only find a gap.
      this.#fail([], (sender) => sender === first.sender);
      return !this.#suspects.isRefusing;
    }
    for (const candidates of this.#suspects.isRefusing ? this.#sampleAndRest(calls) : halvesOf(calls)) {
      // The failure of an earlier group may have been traced to one of these shards.
      const group = candidates.filter(({ sender }) => !this.#suspects.has(sender));
      for (const { sender, settle } of candidates) if (this.#suspects.has(sender)) settle('failed');
      if (group.length === 0) continue;
      const again = await this.#store(group, false);
      if (again !== undefined && !(await this.#confine(group, again))) return false;
    }
    return true;
  }

  /** One write shows whether the segment still refuses. The choice varies, because neighbouring shards may all have rejected records. */
  #sampleAndRest(calls: readonly Call<Item, Whole>[]): Call<Item, Whole>[][] {
    const withRecords = calls.filter(({ offer }) => hasRecords(offer));
    const writes = withRecords.length > 0 ? withRecords : calls.filter(({ offer }) => mayWrite(offer));
    const chosen = writes[hashKey(`${this.run.nowMs}`) % writes.length];
    const sample = calls.find(({ sender }) => sender === chosen?.sender);
    return sample === undefined ? halvesOf(calls) : [[sample], calls.filter((call) => call !== sample)];
  }

  /** Fails those of `calls` that are not yet settled, and the waiting offers of the chosen shards. */
  #fail(calls: readonly Call<Item, Whole>[], isChosen: (sender: Run) => boolean): void {
    const waiting = this.#calls.filter(({ sender }) => isChosen(sender));
    this.#calls = this.#calls.filter(({ sender }) => !isChosen(sender));
    for (const { settle } of [...calls, ...waiting]) settle('failed');
  }

  async #isDown(offer: SpanOffer<Item, Whole>): Promise<boolean> {
    const question = { ...offer, source: PROBE, isQuestion: true, isFirst: false, parents: [], records: [] };
    return 'cause' in (await this.#call([question]));
  }

  /** Makes one transaction. Settles the offers only if it succeeds. */
  async #store(calls: readonly Call<Item, Whole>[], isOverlapping: boolean): Promise<Failure | undefined> {
    const outcome = await this.#call(calls.map(({ offer }) => offer));
    if ('cause' in outcome) {
      this.#overlap.takeFailure();
      return outcome;
    }
    const answers = outcome.value;
    if (answers !== 'sealed' && answers?.length !== calls.length)
      refuse('the result of destination.storeSpans', answers, 'must be `sealed`, or the `answers` of admitSpans');
    this.#overlap.takeSuccess();
    const tooEarly: Call<Item, Whole>[] = [];
    for (const [i, call] of calls.entries()) {
      const value = answers === 'sealed' ? answers : (answers[i] as SpanAnswer);
      const isGap = meetsGap(call.offer, value);
      if (isGap) this.#overlap.takeGap();
      else if (typeof value === 'object') this.#suspects.acquit(call.sender, call.offer);
      if (isGap && isOverlapping) tooEarly.push(call);
      else call.settle({ value });
    }
    // These offers may only have overtaken others. They go again first, because each waiting offer of their shards would meet the same gap.
    if (tooEarly.length > 0) this.#calls = [...tooEarly, ...this.#calls].sort((a, b) => a.serial - b.serial);
    if (!this.#suspects.isRefusing) this.#pauses = 0;
    return undefined;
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

function mayWrite({ isFirst, after, upTo }: SpanOffer<unknown, Iterable<unknown>>): boolean {
  return isFirst || after !== upTo;
}

function halvesOf<Value>(values: readonly Value[]): Value[][] {
  const half = values.length >> 1;
  return [values.slice(0, half), values.slice(half)];
}
