/**
 * The number of jobs in the next request. The response waits for all of them. A request that a slow store keeps for too long seems to
 * hang, and its repetition would only add to the work of that store.
 */
import { MAX_JOBS } from '../wire/index.js';

/** Each job costs the peer at least one call of its store. */
const MOST_JOBS = MAX_JOBS / 4;
/** A receiver works on so many topics at a time. */
const LEAST_JOBS = 8;
/** A request may take this much longer than the quickest request. */
const MAX_DELAY_MS = 1_000;
const CAREFUL_GROWTH = 1.125;

export class JobLimit {
  jobs = MOST_JOBS;
  #baseMs = Number.POSITIVE_INFINITY;

  /** Takes each response, also that to a request which has been repeated meanwhile. */
  takeResponse(jobs: number, elapsedMs: number): void {
    this.#baseMs = Math.min(this.#baseMs, elapsedMs);
    const delayMs = elapsedMs - this.#baseMs;
    if (delayMs >= MAX_DELAY_MS) {
      // A single job is slow for another reason than their number.
      if (jobs > 1) this.jobs = Math.max(LEAST_JOBS, Math.min(this.jobs, Math.floor((jobs * MAX_DELAY_MS) / delayMs)));
    } else if (jobs >= this.jobs) {
      this.jobs = Math.min(MOST_JOBS, Math.ceil(jobs * (delayMs < MAX_DELAY_MS / 2 ? 2 : CAREFUL_GROWTH)));
    }
  }
}
