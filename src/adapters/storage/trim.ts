/** Deletes the first entries of a log in short transactions, between which producers go on. */
import type { Key, LogRecord } from './format.js';
import type { Records, Transaction, Values } from './records.js';

/** The first transaction deletes only so many entries, because each can have megabytes. */
const FIRST_STEP = 16;
/** Transactions grow while they take less than this time, and shrink while they take more. */
const STEP_MS = 100;

/** A record that allows the deletion, and the value that it must still have. */
export interface Basis {
  readonly key: string;
  readonly text: string;
  /** A record that must not exist. */
  readonly absent?: string;
}

/** Deletes the entries before an index. Returns false as soon as the basis has changed. */
export async function trimLog(records: Records, basis: Basis, key: Key<LogRecord>, before: number): Promise<boolean> {
  const { clock, limits } = records;
  for (let step = FIRST_STEP; ; ) {
    const count = Math.min(step, limits.trim);
    let lockedAtMs = 0;
    const left = await updateIf(records, basis, [key], (transaction) => {
      lockedAtMs = clock.now();
      const log = transaction.get(key);
      if (log === undefined) return 0;
      const end = Math.min(before, log.end);
      const start = Math.min(end, log.start + count);
      if (start <= log.start) return 0;
      transaction.trim(key, start);
      transaction.put(key, { ...log, start });
      return end - start;
    });
    if (left === undefined || left === 0) return left === 0;
    step = clock.now() - lockedAtMs < STEP_MS ? count * 2 : Math.max(FIRST_STEP, count >> 1);
  }
}

/** Runs a transaction, unless the basis has changed. */
export function updateIf<Result>(
  records: Records,
  basis: Basis,
  keys: readonly string[],
  work: (transaction: Transaction) => Result,
): Promise<Result | undefined> {
  const absent = basis.absent === undefined ? [] : [basis.absent];
  const holds = (values: Values) =>
    values.text(basis.key) === basis.text && absent.every((key) => values.text(key) === undefined);
  return records.update([basis.key, ...absent, ...keys], (transaction) =>
    holds(transaction) ? work(transaction) : undefined,
  );
}
