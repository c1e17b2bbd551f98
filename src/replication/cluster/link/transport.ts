/** Sends the requests of one link, times each once, and returns each failure as a value. */
import type { Outcome } from '../../../modules/tasks/index.js';
import { type Moment, msBetween, RoundTrip } from '../../send-queue/internal.js';
import { type Answer, formatRequest, type LoadedJob, parseResponse } from '../wire/index.js';
import type { LinkOptions } from './options.js';

export interface TimedResponse {
  /** One for each job. */
  readonly answers: readonly Answer[];
  readonly elapsedMs: number;
}

export class Transport<Data> {
  readonly roundTrip = new RoundTrip();
  /** The start of the last request, until its end. An earlier request can hang for ever. */
  #lastOpen: Moment | undefined;

  constructor(private readonly options: LinkOptions<Data>) {}

  async carry(jobs: readonly LoadedJob<Data>[]): Promise<Outcome<TimedResponse>> {
    const { from, to, send, clock } = this.options;
    const start = this.#now();
    const isAlone = this.#lastOpen === undefined;
    this.#lastOpen = start;
    try {
      const request = formatRequest(from, to, jobs);
      const answers = parseResponse(await send(request), jobs);
      const elapsedMs = msBetween(start, this.#now());
      // Copies cost the peer a transaction, and jobs wait for each other.
      const isLeast = isAlone && jobs.length === 1 && request.batches.length === 0;
      this.roundTrip.take(elapsedMs, isLeast, clock.nowMs);
      return { value: { answers, elapsedMs } };
    } catch (cause) {
      return { cause };
    } finally {
      if (this.#lastOpen === start) this.#lastOpen = undefined;
    }
  }

  #now(): Moment {
    const { clock, now } = this.options;
    return { tickMs: clock.nowMs, fineMs: now() };
  }
}
