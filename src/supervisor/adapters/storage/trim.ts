/**
 * Deletes the first entries of logs in short transactions, between which producers go on.
 *
 * Each step takes the same share of each log, so the entries go in about the order in which they came. Entries of one time
 * lie side by side on the disk. Deleting one log after the other would leave a hole between any two entries of the
 * other logs, and LMDB would sort those holes again for each commit.
 */
import type { Key, LogRecord } from './format.js';
import type { Records, RecordValues, Transaction } from './records.js';

/** The first transaction deletes only so many entries, because each can have megabytes. */
const FIRST_STEP = 16;
/** Transactions grow while they take less than this time, and shrink while they take more. A send may wait so long. */
const STEP_MS = 25;

/** The entries of a log from `start` on and before `before` are to be deleted. */
export interface Trim {
  readonly key: Key<LogRecord>;
  readonly start: number;
  readonly before: number;
}

/** A record that allows the deletion, and the value that it must still have. */
export interface Basis {
  readonly key: string;
  readonly text: string;
  /** A record that must not exist. */
  readonly absent?: string;
}

/** Returns false as soon as the basis has changed. */
export async function trimLogs(records: Records, basis: Basis, trims: readonly Trim[]): Promise<boolean> {
  const { clock, limits } = records;
  const pace = new TrimPace(limits.trim);
  // Logs take turns if one transaction cannot have them all.
  const queue = trims.filter(({ start, before }) => start < before);
  while (queue.length > 0) {
    const some = queue.splice(0, Math.min(limits.logsPerTrim, pace.entries));
    const keys = some.map(({ key }) => key);
    let lockedAtMs = 0;
    const left = await updateIf(records, basis, keys, (transaction) => {
      lockedAtMs = clock.now();
      return deleteShare(transaction, some, pace.entries);
    });
    if (left === undefined) return false;
    queue.push(...left);
    pace.take(clock.now() - lockedAtMs);
  }
  return true;
}

/** Deletes at most `count` entries, and at least one of each log. Returns what is left to delete. */
function deleteShare(transaction: Transaction, trims: readonly Trim[], count: number): Trim[] {
  const total = trims.reduce((sum, { start, before }) => sum + before - start, 0);
  const share = total <= count ? 1 : (count - trims.length) / total;
  return trims.flatMap(({ key, start: planned, before }) => {
    const log = transaction.get(key);
    if (log === undefined) return [];
    const end = Math.min(before, log.end);
    const start = Math.min(end, log.start + 1 + Math.floor(share * (before - planned)));
    if (start <= log.start) return [];
    transaction.trim(key, start);
    transaction.put(key, { ...log, start });
    return start < end ? [{ key, start, before: end }] : [];
  });
}

/** Chooses the number of entries for the next transaction. */
class TrimPace {
  entries: number;
  /** The time that even the smallest transaction takes, as with a distant server or a slow disk. */
  private fixedMs = 0;

  constructor(private readonly most: number) {
    this.entries = Math.min(FIRST_STEP, most);
  }

  take(elapsedMs: number): void {
    this.fixedMs = this.entries <= FIRST_STEP ? elapsedMs : Math.min(this.fixedMs, elapsedMs);
    // Smaller steps would not shorten the fixed time, and would pay it more often.
    const isShort = elapsedMs < Math.max(STEP_MS, 2 * this.fixedMs);
    this.entries = Math.min(this.most, isShort ? 2 * this.entries : Math.max(FIRST_STEP, this.entries >> 1));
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
  const holds = (values: RecordValues) =>
    values.text(basis.key) === basis.text && absent.every((key) => values.text(key) === undefined);
  return records.update([basis.key, ...absent, ...keys], (transaction) =>
    holds(transaction) ? work(transaction) : undefined,
  );
}
