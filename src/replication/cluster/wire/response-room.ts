/**
 * Limits the response to one request. A short job can have a long answer, so many jobs for a wide topic would fill the memory. The job
 * that passes a limit is still answered, so that no topic is too wide. Later jobs are busy, and their sender retries them.
 */
import { type Answer, busy } from './answers.js';

const MAX_CHARACTERS = 2 ** 24;
/** The segments and windows to look up. */
const MAX_WORK = 2 ** 17;

const FULL = 'the response has no room for this job';

/** Call it before the work. It throws if another job has used up the room. */
export type CountWork = (count: number) => void;

export class ResponseRoom {
  #characters = 0;
  #work = 0;

  /** Call it when the job has its turn. */
  async answer(work: (countWork: CountWork) => Promise<Answer>): Promise<Answer> {
    if (this.#characters >= MAX_CHARACTERS || this.#work >= MAX_WORK) return busy(FULL);
    let hasFilled = false;
    let isRefused = false;
    const countWork: CountWork = (count) => {
      isRefused = this.#work >= MAX_WORK && !hasFilled;
      if (isRefused) throw new Error(FULL);
      this.#work += count;
      hasFilled = this.#work >= MAX_WORK;
    };
    try {
      const answer = await work(countWork);
      if (this.#characters >= MAX_CHARACTERS) return busy(FULL);
      this.#characters += JSON.stringify(answer).length;
      return answer;
    } catch (cause) {
      // The transaction of a host can wrap the error.
      if (isRefused) return busy(FULL);
      throw cause;
    }
  }
}
