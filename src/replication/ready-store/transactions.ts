/** Runs the work of a transaction without a lock, and after a conflict again with the lock of its topic. */
import { checkFunction } from '../../modules/errors.js';
import type { TopicWork } from '../index.js';
import { type TopicLock, WorkAttempt } from './attempt.js';
import { type Database, GaveWay, type Locked } from './database.js';
import { checkTopic } from './input.js';
import type { Calls } from './joined.js';
import { LastWrites } from './last-writes.js';
import type { ParsedLayouts } from './layouts.js';

/** These take about as long as the default timeout. */
const MAX_TRIES = 20;

export class TopicTransactions {
  /** The topics whose last transaction has failed under the lock. They share no statement, because they would make it fail. */
  readonly #failing = new Set<string>();
  readonly #lastWrites = new LastWrites();

  /** `onDeleted` is called after a commit that has deleted a topic or a segment. */
  constructor(
    private readonly database: Database,
    private readonly calls: Calls,
    private readonly layouts: ParsedLayouts,
    private readonly onDeleted: () => void,
  ) {}

  async run<Result>(topic: string, work: TopicWork<Uint8Array, Result>): Promise<Result> {
    checkTopic(topic);
    checkFunction('the work', work);
    for (let tries = 1; ; tries++) {
      try {
        return await this.#try(topic, work);
      } catch (error) {
        if (!(error instanceof GaveWay) || tries === MAX_TRIES) throw error;
      }
    }
  }

  async #try<Result>(topic: string, work: TopicWork<Uint8Array, Result>): Promise<Result> {
    const lock = new LockOnDemand(this.database, topic);
    try {
      if (this.#failing.has(topic)) await lock.take();
      const result = await this.#runWith(lock, topic, work);
      this.#failing.delete(topic);
      return result;
    } catch (error) {
      if (lock.taken !== undefined) this.#failing.add(topic);
      throw error;
    } finally {
      lock.release();
    }
  }

  async #runWith<Result>(lock: TopicLock, topic: string, work: TopicWork<Uint8Array, Result>): Promise<Result> {
    const isLast = lock.taken !== undefined;
    const guess = this.#lastWrites.take(topic);
    const attempt = new WorkAttempt(topic, this.calls, this.layouts, lock, guess);
    try {
      const result = await Promise.try(work, attempt.writes()).catch(async (error: unknown) => {
        // Values of different moments can be the cause.
        await attempt.checkReads().catch(() => undefined);
        throw error;
      });
      await attempt.finish();
      await (await lock.taken)?.commit();
      this.#lastWrites.keep(topic, attempt.result);
      if (attempt.deletesLogs) this.onDeleted();
      return result;
    } catch (error) {
      if (isLast || !attempt.canRunAgain) throw error;
      if (guess === undefined) await lock.take();
      else this.#lastWrites.takeOutdated(topic);
      return this.#runWith(lock, topic, work);
    }
  }
}

class LockOnDemand implements TopicLock {
  taken: Promise<Locked> | undefined;
  #isReleased = false;

  constructor(
    private readonly database: Database,
    private readonly topic: string,
  ) {}

  take(): Promise<Locked> {
    // A call that the work has not awaited can come after the end. Nothing would release its lock.
    if (this.#isReleased) return Promise.reject(new Error('the transaction has ended'));
    this.taken ??= this.database.lock(this.topic);
    return this.taken;
  }

  release(): void {
    this.#isReleased = true;
    this.taken?.then((locked) => locked.release()).catch(() => undefined);
  }
}
