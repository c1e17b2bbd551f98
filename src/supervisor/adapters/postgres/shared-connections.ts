/** Shares the connections of a pool, so that neither a locked key nor a long queue holds up other calls or the leases. */
import { IsthmusError, show } from '../../../modules/errors.js';
import { after, Backoff, ConcurrencyLimit, systemClock } from '../../../platform/index.js';
import type { Pool, Session } from './pool.js';

/** The delays between the attempts of a transaction that waits for a lock without a connection. */
const RETRY = { initialMs: 2, maxMs: 250 };
const NEVER = new AbortController().signal;

const areLeases = (keys: readonly string[]) => keys.length > 0 && keys.every((key) => key.startsWith('lease/'));

export class SharedConnections {
  /** All calls but those for leases. They leave one connection free, unless there is only one. */
  private readonly ordinary: ConcurrencyLimit;
  /** Transactions and reads of entries queue here first, so that a read of records never waits after thousands of them. */
  private readonly long: ConcurrencyLimit;
  /** How many more transactions may wait for a lock on the server, where they get it in turn. */
  private waitingPlaces: number;
  private readonly calls = new Set<Promise<unknown>>();
  /** When a call of the queue last succeeded. */
  private answeredAtMs = Number.NEGATIVE_INFINITY;
  private isClosed = false;

  constructor(
    private readonly pool: Pick<Pool, 'connect' | 'close'>,
    max: number,
    private readonly timeoutMs: number,
  ) {
    this.ordinary = new ConcurrencyLimit(Math.max(1, max - 1));
    this.long = new ConcurrencyLimit(Math.max(1, max - 1));
    this.waitingPlaces = Math.floor(max / 4);
  }

  /** Pass `keys` for a read of records. */
  use<Result>(work: (client: Session) => Promise<Result>, keys: readonly string[] = []): Promise<Result> {
    return this.track(() => (areLeases(keys) ? this.connected(work) : this.inTurn(work, keys.length === 0)));
  }

  /**
   * Repeats a transaction until it has got the locks of its keys, and returns a result. `waits` is true if it may wait for
   * them on the server. At most a quarter of the connections do that.
   */
  lock<Result>(
    keys: readonly string[],
    attempt: (client: Session, waits: boolean) => Promise<Result | undefined>,
  ): Promise<Result> {
    const isLease = areLeases(keys);
    return this.track(async () => {
      const backoff = new Backoff(systemClock, RETRY);
      // The time in the queue before the first attempt does not count as waiting for the lock.
      for (let endMs: number | undefined; ;) {
        const waits = endMs !== undefined && !isLease && this.waitingPlaces > 0;
        const work = (client: Session) => attempt(client, waits);
        if (waits) this.waitingPlaces--;
        const result = await (isLease ? this.connected(work) : this.inTurn(work, true)).finally(() => {
          if (waits) this.waitingPlaces++;
        });
        if (result !== undefined) return result;
        endMs ??= systemClock.now() + this.timeoutMs;
        if (systemClock.now() >= endMs)
          throw new Error(`another transaction has locked one of ${show(keys)} for ${this.timeoutMs} ms`);
        if (isLease || this.waitingPlaces === 0) await backoff.wait(NEVER);
      }
    });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.allSettled(this.calls);
    await this.pool.close();
  }

  private async track<Result>(start: () => Promise<Result>): Promise<Result> {
    if (this.isClosed) throw new IsthmusError('invalidOperation', 'the storage is closed');
    const call = start();
    this.calls.add(call);
    return call.finally(() => this.calls.delete(call));
  }

  private async inTurn<Result>(work: (client: Session) => Promise<Result>, isLong: boolean): Promise<Result> {
    const timeout = new AbortController();
    // A long queue is no failure while it moves, as when thousands of topics start.
    const check = () => {
      const leftMs = this.answeredAtMs + this.timeoutMs - systemClock.now();
      if (leftMs > 0) cancel = after(systemClock, leftMs, check);
      else timeout.abort(new Error(`no connection has become free within ${this.timeoutMs} ms`));
    };
    let cancel = after(systemClock, this.timeoutMs, check);
    const start = () => {
      cancel();
      return this.connected(work).then((result) => {
        this.answeredAtMs = systemClock.now();
        return result;
      });
    };
    const queue = () => this.ordinary.run(start, timeout.signal);
    return isLong ? this.long.run(queue, timeout.signal) : queue();
  }

  private async connected<Result>(work: (client: Session) => Promise<Result>): Promise<Result> {
    const client = await this.pool.connect();
    try {
      const result = await work(client);
      client.release(false);
      return result;
    } catch (error) {
      client.release(true);
      throw error;
    }
  }
}
