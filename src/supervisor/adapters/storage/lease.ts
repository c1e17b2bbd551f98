/**
 * Elects one of the processes that share a storage. The holder renews a record; another process takes over when it has seen no
 * renewal for the whole duration. Each process measures with its own clock, so the clocks need not agree.
 */
import { sleepOrAbort, Timer, timeOfDay } from '../../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import { type LeaseRecord, leaseKey } from './format.js';
import { type Records, RecordValues } from './records.js';

/** An exclusive right of one process among those that share a storage. It ends if the process does not renew it in time. */
export interface Lease {
  /** Higher than the term of every earlier holder. */
  readonly term: number;
  /** Resolves with the reason when the lease is released or lost. */
  readonly ended: Promise<string>;
  /** False once the lease has ended. A process that was frozen sees this at once, before `ended` resolves. */
  holds(): boolean;
  /** Lets another process take over at once. */
  release(): Promise<void>;
}

const RENEWALS_PER_DURATION = 5;

/** A term is at least the number of seconds since 2025, so that it also rises after the storage has gone back in time. */
const lowestTerm = (clock: Clock): number =>
  Math.min(2 ** 31, Math.floor((timeOfDay(clock) - Date.UTC(2025, 0)) / 1_000));

/** Resolves when this process holds the lease. Rejects when the signal aborts, or if the storage fails. */
export async function acquireLease(
  records: Records,
  name: string,
  validMs: number,
  signal: AbortSignal,
): Promise<Lease> {
  const { clock } = records;
  const key = leaseKey(name);
  let seen = { text: undefined as string | undefined, atMs: 0 };
  for (;;) {
    signal.throwIfAborted();
    // Do not share a query with other reads, which may wait for a connection.
    const values = new RecordValues([key], await records.storage.get([key]));
    const [text, nowMs] = [values.text(key), clock.now()];
    if (text !== seen.text) seen = { text, atMs: nowMs };
    const { term, validMs: heldMs } = values.get(key) ?? { term: 0, validMs: 0 };
    if (nowMs - seen.atMs < heldMs) {
      await clock.sleep(heldMs / RENEWALS_PER_DURATION, signal);
      continue;
    }
    const record = { term: Math.max(term + 1, lowestTerm(clock)), renewals: 0, validMs };
    const isTaken = await records.update([key], (transaction) => {
      if (transaction.text(key) !== text) return false;
      transaction.put(key, record);
      return true;
    });
    if (isTaken) return hold(records, name, record, nowMs);
  }
}

function hold(records: Records, name: string, { term, validMs }: LeaseRecord, sinceMs: number): Lease {
  const { clock } = records;
  const key = leaseKey(name);
  const ending = new AbortController();
  const { signal } = ending;
  const ended = new Promise<string>((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)));
  const expiry = new Timer(clock, () => ending.abort(`the lease could not be renewed within ${validMs} ms`));
  void ended.then(() => expiry.clear());
  // Count from before the write, because other processes count from after it.
  let endsAtMs = sinceMs + validMs;
  expiry.set(endsAtMs);
  const write = (forMs: number) =>
    records.update([key], (transaction) => {
      const stored = transaction.get(key);
      if (stored?.term !== term || stored.validMs === 0) return false;
      transaction.put(key, { term, renewals: stored.renewals + 1, validMs: forMs });
      return true;
    });
  void (async () => {
    for (;;) {
      await sleepOrAbort(clock, validMs / RENEWALS_PER_DURATION, signal);
      if (signal.aborted) return;
      const startMs = clock.now();
      // After a failed renewal, the next one may succeed in time. Otherwise the lease expires.
      const isHeld = await write(validMs).catch(() => undefined);
      if (isHeld === false) ending.abort('another process has taken the lease');
      if (isHeld !== true || signal.aborted) continue;
      endsAtMs = startMs + validMs;
      expiry.set(endsAtMs);
    }
  })();
  const release = async () => {
    ending.abort('the lease was released');
    await write(0);
  };
  return { term, ended, holds: () => !signal.aborted && clock.now() < endsAtMs, release };
}
