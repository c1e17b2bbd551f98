/** Derives the size of each read and transaction from the limits that a storage states. */
import { checkInteger, IsthmusError } from '../../../modules/errors.js';
import type { BrokerStorage, ReadLimits, StorageChange } from '../../ports/index.js';

/** Entries stay this far below the limit, because a replicator adds the name of the cluster and a position. */
export const STAMP_BYTES = 512;
const MIB = 1024 * 1024;
/** A transaction writes at most so many records and index entries besides the entries of one segment. */
const OTHER_WRITES = 4;
/** The bytes that an entry needs for its index, besides the name of its log. */
const INDEX_BYTES = 32;
/** The most bytes that the name of a log and an index need. */
const ENTRY_KEY_BYTES = 700;

export interface Limits {
  readonly keysPerRead: number;
  /** Waiting sends and copies share a transaction up to this size. */
  readonly write: ReadLimits;
  /** The most entries that one transaction deletes. */
  readonly trim: number;
  /** The most logs among which it divides them. */
  readonly logsPerTrim: number;
  /** The size of a dedup window above which it keeps fewer floors. */
  readonly windowBytes: number;
}

/** Throws `invalidArgument` if the limits of the storage are too low for a broker. */
export function limitsOf({ updateLimits }: BrokerStorage): Limits {
  const operations = updateLimits
    ? checkInteger('updateLimits.maxOperations', updateLimits.maxOperations, 16)
    : Infinity;
  const bytes = updateLimits ? checkInteger('updateLimits.maxBytes', updateLimits.maxBytes, 65_536) : Infinity;
  // Half of the bytes are for entries, a quarter for their keys, and a quarter for records.
  const entries = Math.min(operations - OTHER_WRITES, Math.floor(bytes / 4 / ENTRY_KEY_BYTES));
  return {
    keysPerRead: Math.min(500, operations),
    write: { maxEntries: Math.min(1_000, entries), maxBytes: Math.min(4 * MIB, Math.floor(bytes / 2)) },
    trim: Math.min(10_000, operations - OTHER_WRITES),
    logsPerTrim: updateLimits ? 1 : 64,
    // The largest entry leaves a quarter of a MiB for records.
    windowBytes: updateLimits ? Math.min(MIB, bytes) / 8 : Infinity,
  };
}

/** Returns the size of the largest entry. Throws `invalidArgument` if the storage cannot take the wanted one. */
export function entryLimitOf(storage: BrokerStorage, wanted: number | undefined): number {
  limitsOf(storage);
  const bytes = storage.updateLimits?.maxBytes ?? Infinity;
  const most = bytes - Math.min(MIB / 4, Math.ceil(bytes / 2));
  const limit = checkInteger('maxEntryBytes', wanted ?? Math.min(5 * MIB, most), 2 * STAMP_BYTES);
  if (limit <= most) return limit;
  const rule = `must be at most ${most}, because \`updateLimits.maxBytes\` of the storage is ${bytes}`;
  throw new IsthmusError('invalidArgument', `maxEntryBytes is ${limit}: ${rule}`);
}

export function checkKeys(keys: readonly string[], { updateLimits }: BrokerStorage): void {
  if (updateLimits !== undefined) checkLimit(keys.length, 'keys', updateLimits, 'maxOperations');
}

export function checkChange(change: StorageChange, { updateLimits }: BrokerStorage): StorageChange {
  if (updateLimits === undefined) return change;
  const { puts, deletes, appends, trims } = change;
  checkLimit(puts.length + deletes.length + appends.length + trims.length, 'writes', updateLimits, 'maxOperations');
  const sizes = [
    ...puts.map(({ key, value }) => key.length + Buffer.byteLength(value)),
    ...deletes.map((key) => key.length),
    ...appends.map(({ log, bytes }) => log.length + INDEX_BYTES + bytes.length),
    ...trims.map(({ log }) => log.length + INDEX_BYTES),
  ];
  checkLimit(
    sizes.reduce((sum, size) => sum + size, 0),
    'bytes',
    updateLimits,
    'maxBytes',
  );
  return change;
}

export const isTooLarge = (error: unknown): error is IsthmusError =>
  error instanceof IsthmusError && error.code === 'tooLarge';

/** For `catch`: returns the error of a transaction that exceeds the limits, and throws any other error. */
export function onlyTooLarge(error: unknown): IsthmusError {
  if (isTooLarge(error)) return error;
  throw error;
}

type Stated = NonNullable<BrokerStorage['updateLimits']>;

function checkLimit(count: number, what: string, limits: Stated, name: keyof Stated): void {
  if (count <= limits[name]) return;
  const rule = `\`updateLimits.${name}\` of the storage is ${limits[name]}`;
  throw new IsthmusError('tooLarge', `this call needs a transaction of ${count} ${what}, and ${rule}`);
}
