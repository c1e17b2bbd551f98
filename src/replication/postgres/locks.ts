/** Takes the lock of one topic. However many topics are locked, and for however long, the waits take at most three connections. */
import { show } from '../../modules/errors.js';
import { ConcurrencyLimit, systemClock, withTimeLimit } from '../../platform/index.js';
import { type Borrowed, type PoolConnections, resultOf } from './connections.js';
import type { Place } from './statements.js';

/** Most locks are free within this time, so a first try does not stand behind the topics of a long transaction. */
const FIRST_WAIT_MS = 100;
const LATER_WAIT_MS = 1_000;

/**
 * A transaction that has the lock of a topic waits only so long for another lock. PostgreSQL looks for a deadlock after a second, and could
 * abort the transaction of the application.
 */
export const GIVE_WAY_MS = 250;

export class Locks {
  readonly #first = new ConcurrencyLimit(2);
  readonly #later = new ConcurrencyLimit(1);

  constructor(
    private readonly connections: PoolConnections,
    private readonly place: Place,
  ) {}

  /** Returns a connection whose open transaction has the lock. */
  take(topic: string): Promise<Borrowed> {
    const { timeoutMs } = this.connections;
    return withTimeLimit(systemClock, timeoutMs, async (signal) => {
      try {
        let borrowed = await this.#first.run(() => this.#try(topic, FIRST_WAIT_MS), signal);
        while (borrowed === undefined) borrowed = await this.#later.run(() => this.#try(topic, LATER_WAIT_MS), signal);
        return borrowed;
      } catch (error) {
        if (error !== signal.reason) throw error;
        throw new Error(`the lock of the topic ${show(topic)} has not become free within ${timeoutMs} ms`);
      }
    });
  }

  async #try(topic: string, waitMs: number): Promise<Borrowed | undefined> {
    const { connections } = this;
    const { schema, literal } = this.place;
    const borrowed = await connections.borrow();
    try {
      const rows = await borrowed.query(`BEGIN; ${connections.settings};
        SET LOCAL lock_timeout = ${Math.min(waitMs, Math.floor(connections.timeoutMs / 2))};
        SELECT to_json(${schema}.await_topic(${literal(topic)})) AS result, set_config('lock_timeout', '${GIVE_WAY_MS}', true)`);
      if (resultOf<boolean>(rows)) return borrowed;
      await borrowed.query('ROLLBACK');
    } catch (error) {
      borrowed.release(false);
      throw error;
    }
    borrowed.release(true);
    return undefined;
  }
}
