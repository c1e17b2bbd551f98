/** Carries the jobs of one queue: it keeps a few requests in flight, and repeats those that fail or hang. */
import { messageOf } from '../../../modules/errors.js';
import { TICK_MS } from '../../../modules/tasks/index.js';
import {
  CAREFUL_GROWTH,
  hasUsedLimit,
  LEAST_BYTES,
  type RequestSize,
  SendWindow,
  type SizedRequest,
  SMALL_BYTES,
} from '../../send-queue/internal.js';
import { assert } from '../assert.js';
import { type Answer, type Failed, failed } from '../wire/index.js';
import type { ByteRate } from './byte-rate.js';
import { FairQueue } from './fair-queue.js';
import type { Gate } from './gate.js';
import type { LinkClock } from './options.js';
import { halvesOf, MOST_JOBS, maxJobsAfter, type Packed, pack } from './packing.js';
import { HANG_MS, LEAST_PATIENCE_MS, patienceMs } from './patience.js';
import { SlowTopics } from './slow-topics.js';
import type { Transport } from './transport.js';
import type { Slice, Work } from './work.js';

/** A job that the peer was too busy for pauses for this part of the time that it has waited, and at least for one tick. */
const BUSY_PAUSE_PART = 1 / 8;

/** The parts that the lanes of one link share. */
interface LinkParts<Data> {
  readonly clock: LinkClock;
  readonly gate: Gate<Data>;
  readonly transport: Transport<Data>;
  readonly size: RequestSize;
  /** The time until all bytes in flight should be answered, also those of the other lane. */
  dueMs(): number;
}

interface Places {
  /** The requests with any number of jobs that may be in flight. They may have the bytes of so many windows. */
  readonly maxLarge: number;
  /** True if one more request with only small jobs may be in flight. */
  readonly hasSparePlace: boolean;
  /** While fewer jobs are in flight, there is little to join, so any number of requests may be. That fills a long link with one topic. */
  readonly fewJobs: number;
}

interface Flight<Data> extends SizedRequest {
  readonly slices: readonly Slice<Data>[];
  /** True if the limit has kept something out of the request. */
  readonly isFull: boolean;
  readonly isRetry: boolean;
  readonly isSpare: boolean;
  /** The size that got through at its start. */
  readonly safeBytes: number;
  readonly sinceMs: number;
  /** Infinite once the request has been found late. */
  patienceMs: number;
}

export class RequestLane<Data> {
  readonly #queue = new FairQueue<Data>();
  readonly #slowTopics = new SlowTopics<Data>((work) => {
    this.#queue.add(work);
    this.schedule();
  });
  /** Checks need no transaction, so their times would make each request with copies look late in a shared window. */
  readonly #window = new SendWindow();
  /** The requests that are neither answered nor given up. A job is in at most one of them, and is then in no queue or line. */
  readonly #flights = new Set<Flight<Data>>();
  /** The halves of failed requests. */
  readonly #retries: (readonly Slice<Data>[])[] = [];
  /** For each job, the first of the answers in a row that said that the peer is busy. */
  readonly #busySinceMs = new WeakMap<Work<Data>, number>();
  /** For each job, the slice that was sent last, until it is answered. The answer to another slice would confirm the wrong copies. */
  readonly #openSlices = new WeakMap<Work<Data>, Slice<Data>>();
  #maxJobs = MOST_JOBS;
  #lastElapsedMs = 0;
  #isScheduled = false;
  #isWatching = false;

  constructor(
    private readonly link: LinkParts<Data>,
    private readonly rate: ByteRate,
    private readonly places: Places,
  ) {}

  get windowBytes(): number {
    return this.#window.bytes;
  }

  /** The time that the bytes in flight need beyond the round trip. */
  get transferMs(): number {
    return this.#window.transferMs(sum([...this.#flights], 'bytes'), this.link.transport.roundTrip.ms ?? 0);
  }

  /** The jobs that the lane itself has added, to ask whether a slow topic is free. */
  get questions(): ReadonlySet<Work<Data>> {
    return this.#slowTopics.questions;
  }

  add(work: Work<Data>): void {
    this.#slowTopics.add(work);
  }

  /** Sends without a timer, but after the running code, so that the jobs of one burst share a request. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.link.clock.start(async () => {
      await undefined;
      this.#isScheduled = false;
      while (this.#sendNext());
    });
  }

  #sendNext(): boolean {
    const { maxLarge, hasSparePlace, fewJobs } = this.places;
    const flights = [...this.#flights];
    const jobCount = flights.reduce((count, { slices }) => count + slices.length, 0);
    const freePlaces = Math.max(maxLarge + Number(hasSparePlace) - flights.length, fewJobs - jobCount);
    if (!this.link.gate.isOpen || freePlaces <= 0) return false;
    if ((this.#retries[0] ?? this.#queue.peek()) === undefined || !this.rate.allowsRequest()) return false;

    const windowBytes = this.#window.bytes;
    const { size, clock } = this.link;
    const limit = Math.min(windowBytes, size.maxBytes, Math.max(LEAST_BYTES, size.bytes));
    const bytesBefore = sum(flights, 'bytes');
    const isCrowded = freePlaces <= Number(hasSparePlace) || bytesBefore + limit > maxLarge * windowBytes;
    if (isCrowded && flights.some(({ isSpare }) => isSpare)) return false;
    // The search for one bad job must leave room for the other topics.
    const mayRetry = flights.filter(({ isRetry }) => isRetry).length < Math.max(1, maxLarge - 1);
    const retry = mayRetry ? this.#retries.shift()?.filter(({ work }) => !work.isDone) : undefined;
    if (retry?.length === 0) return true;
    const { slices, isFull }: Packed<Data> =
      retry === undefined
        ? pack(this.#queue, Math.min(limit, this.rate.bytesPerTick), this.#maxJobs, isCrowded)
        : { slices: retry, isFull: false };
    if (slices.length === 0) return false;

    const flight = {
      slices,
      limit,
      windowBytes,
      safeBytes: size.bytes,
      bytesBefore,
      bytes: sum(slices, 'bytes'),
      isFull: isFull && limit <= this.rate.bytesPerTick,
      isRetry: retry !== undefined,
      isSpare: isCrowded,
      sinceMs: clock.nowMs,
      patienceMs: Number.POSITIVE_INFINITY,
    };
    this.rate.spend(sum(slices, 'batchBytes'));
    for (const slice of slices) this.#openSlices.set(slice.work, slice);
    this.#flights.add(flight);
    const hangs = Math.min(...slices.map(({ work }) => work.flow.hangs));
    flight.patienceMs = patienceMs(this.link.dueMs(), this.#lastElapsedMs, hangs);
    clock.start(() => this.#fly(flight));
    if (!this.#isWatching) clock.start(() => this.#watch());
    return true;
  }

  async #fly(flight: Flight<Data>): Promise<void> {
    const jobs = flight.slices.map((slice) => slice.work.load(slice));
    const { transport, gate } = this.link;
    const outcome = await transport.carry(jobs);
    if ('cause' in outcome) {
      if (!this.#flights.has(flight)) return;
      // The request keeps its place until the probe has ended, so that a dead peer gets no further requests meanwhile.
      flight.patienceMs = Number.POSITIVE_INFINITY;
      const failure = failed(`send has failed, while other requests succeed: ${messageOf(outcome.cause)}`);
      gate.verify((isPeerWell) => this.#repeat(flight, isPeerWell, failure));
      return;
    }
    const { answers, elapsedMs } = outcome.value;
    // A peer that has tried no job answers at once, which says nothing about the time of its work.
    const isTimed = !answers.every((answer) => answer.type === 'failed' && answer.isBusy);
    if (isTimed) this.#maxJobs = maxJobsAfter(this.#maxJobs, jobs.length, transport.roundTrip.delayOf(elapsedMs));
    if (!this.#flights.delete(flight)) return this.#takeLate(flight, answers, isTimed ? elapsedMs : undefined);
    if (isTimed) {
      this.#lastElapsedMs = elapsedMs;
      this.#measure(flight, answers, elapsedMs);
    }
    for (const [i, slice] of flight.slices.entries()) this.#take(slice, answers[i] as Answer);
    this.schedule();
  }

  /** A job that is still held back need not be sent again. */
  #takeLate(flight: Flight<Data>, answers: readonly Answer[], elapsedMs: number | undefined): void {
    // The request has reached the peer, so its size was no obstacle.
    if (hasUsedLimit(flight)) this.link.size.growTo(flight.safeBytes);
    const awaited: [Slice<Data>, Answer][] = [];
    // All leave their lines first, because each answer sends the next job of its line.
    for (const [i, slice] of flight.slices.entries()) {
      const answer = answers[i] as Answer;
      if (answer.type === 'failed' || this.#openSlices.get(slice.work) !== slice) continue;
      if (this.#slowTopics.remove(slice.work)) awaited.push([slice, answer]);
    }
    if (awaited.length > 0 && elapsedMs !== undefined) this.#measure(flight, answers, elapsedMs);
    for (const [slice, answer] of awaited) this.#take(slice, answer);
  }

  #measure(flight: Flight<Data>, answers: readonly Answer[], elapsedMs: number): void {
    // Jobs without copies are quicker than any write, so their time says nothing about a request with copies.
    if (!flight.isFull && flight.slices.every(({ count }) => count === 0)) return;
    const waitedMs = Math.max(...flight.slices.map((slice, i) => waitOf(slice, answers[i] as Answer)));
    const { size, clock } = this.link;
    // Smaller requests would need even more transactions. So that wait only keeps further large requests back.
    const countedMs = flight.windowBytes > size.maxBytes ? elapsedMs : Math.max(0, elapsedMs - waitedMs);
    const isPrompt = this.#window.takeResponse(flight, countedMs, clock.nowMs);
    // A request from before a failure must not undo the effect of that failure.
    if (isPrompt && flight.isFull && flight.safeBytes <= size.bytes) size.growTo(flight.limit * CAREFUL_GROWTH);
  }

  #take(slice: Slice<Data>, answer: Answer): void {
    const { work } = slice;
    if (work.isDone) return;
    assert(this.#openSlices.get(work) === slice, 'a job takes only the answer to its last slice');
    if (answer.type === 'failed') {
      // If the peer's whole store is down, that is one failure of the link, and not one for each topic.
      this.link.gate.verify((isPeerWell) => (isPeerWell ? this.#takeFailure(work, answer) : this.add(work)));
      return;
    }
    this.#busySinceMs.delete(work);
    this.#openSlices.delete(work);
    if (work.hasCopies) work.flow.hangs = 0;
    work.take(answer, slice);
    this.#slowTopics.takeAnswer(slice, answer);
  }

  /** A busy peer says nothing about the job. If the job failed, its loop would blame its batches, and send them one by one. */
  #takeFailure(work: Work<Data>, failure: Failed): void {
    if (work.isDone) return;
    const { question } = work.flow;
    if (failure.isBusy && question !== undefined) return this.#slowTopics.hold(work, question);
    const { clock } = this.link;
    const sinceMs = this.#busySinceMs.get(work) ?? clock.nowMs;
    const waitedMs = clock.nowMs - sinceMs;
    if (!failure.isBusy || waitedMs >= HANG_MS) return this.#fail(work, failure);
    this.#busySinceMs.set(work, sinceMs);
    clock.start(async () => {
      await clock.sleep(waitedMs * BUSY_PAUSE_PART);
      this.add(work);
    });
  }

  #fail(work: Work<Data>, failure: Failed): void {
    work.fail(failure);
    this.add(work);
  }

  /** Ends a request that has failed or hangs. Without a `failure`, even its smallest form gets another try. */
  #repeat(flight: Flight<Data>, isPeerWell: boolean, failure: Failed | undefined): void {
    if (!this.#flights.delete(flight)) return;
    this.schedule();
    const slices = flight.slices.filter(({ work }) => !work.isDone);
    const [first] = slices;
    if (!isPeerWell || first === undefined) {
      for (const { work } of slices) this.add(work);
      return;
    }
    const isAlone = flight.slices.length === 1;
    const halves = halvesOf(slices);
    const isSizeSuspect = !flight.isRetry && halves.length > 0 && hasUsedLimit(flight);
    if (isSizeSuspect) this.link.size.takeFailure(Math.min(flight.bytes, flight.limit));
    if (isAlone) first.work.flow.isSuspect = true;
    if (failure === undefined) this.#repeatHung(slices);
    else if (halves.length > 0) this.#retries.push(...halves);
    else if (isAlone) this.#fail(first.work, failure);
    else this.#retries.push(slices);
  }

  /** The peer may still be storing these slices. A large one is sent again only when its topic is free, and then alone. */
  #repeatHung(slices: readonly Slice<Data>[]): void {
    const atOnce: Slice<Data>[] = [];
    for (const slice of slices) {
      const { work } = slice;
      const { flow } = work;
      const isCheap = slice.bytes <= SMALL_BYTES && !this.#slowTopics.has(flow);
      // If it hangs again although its topic was free, its size can be the cause.
      if (flow.question === undefined || isCheap || flow.hangs > 1) {
        atOnce.push(slice);
      } else {
        flow.isSuspect ||= slice.bytes > SMALL_BYTES;
        this.#slowTopics.hold(work, flow.question);
      }
    }
    const halves = halvesOf(atOnce);
    if (atOnce.length > 0) this.#retries.push(...(halves.length > 0 ? halves : [atOnce]));
  }

  async #watch(): Promise<void> {
    const { clock } = this.link;
    this.#isWatching = true;
    while (this.#flights.size > 0 && !this.link.gate.isClosed) {
      await clock.sleep(TICK_MS);
      for (const flight of this.#flights) {
        const waitedMs = clock.nowMs - flight.sinceMs;
        if (waitedMs >= flight.patienceMs) this.#doubt(flight, waitedMs);
      }
    }
    this.#isWatching = false;
  }

  /** A request that is only slow is answered before the probe that follows it, or still waits in the peer's line. */
  #doubt(flight: Flight<Data>, waitedMs: number): void {
    flight.patienceMs = Number.POSITIVE_INFINITY;
    const problem = `send has not answered for ${waitedMs / 1000} s, while other requests succeed`;
    this.link.gate.verify((isPeerWell) => {
      if (!this.#flights.has(flight)) return;
      if (isPeerWell && waitedMs < HANG_MS && this.link.gate.peerDelayMs >= waitedMs / 2) {
        flight.patienceMs = waitedMs + LEAST_PATIENCE_MS;
        return;
      }
      if (flight.slices.length === 1) for (const { work } of flight.slices) work.flow.hangs++;
      this.#repeat(flight, isPeerWell, waitedMs >= HANG_MS ? failed(problem) : undefined);
    });
  }
}

/** The time of a job that says nothing about the size of requests. A slow topic has its own size. */
function waitOf<Data>({ work }: Slice<Data>, answer: Answer): number {
  if (answer.type !== 'stored') return 0;
  const { waitedMs = 0, slowMs = 0 } = answer;
  return work.flow.slowSize === undefined ? waitedMs : waitedMs + slowMs;
}

function sum<Field extends string>(items: readonly Readonly<Record<Field, number>>[], field: Field): number {
  return items.reduce((total, item) => total + item[field], 0);
}
