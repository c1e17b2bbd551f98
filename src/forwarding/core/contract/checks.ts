/** Checks the values that a host gives. */
import { checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import { checkRange, RING_END } from '../../../modules/ring/index.js';
import type { Origin } from './batch.js';

/** Databases refuse or replace these characters, so that two names could become one. */
const SOURCE_NAME = /^[^\0\p{Surrogate}]{1,256}$/u;

export function checkSource(source: unknown): void {
  if (typeof source === 'string' && SOURCE_NAME.test(source)) return;
  refuse('source', source, 'must be a text of 1..256 characters, without NUL or a lone surrogate');
}

/** Returns a checked copy. */
export function originOf(origin: Origin): Origin {
  checkSource(origin?.source);
  const { source, sourceRange: range, sourcePartitions } = origin;
  if (range !== undefined) checkRange(range, 'sourceRange', 'invalidArgument');
  if (sourcePartitions !== undefined)
    checkInteger('sourcePartitions', sourcePartitions, (range?.end ?? 0) + 1, RING_END + 1);
  return { source, sourceRange: range && { start: range.start, end: range.end }, sourcePartitions };
}

export function checkRecords(records: Iterable<unknown>): void {
  if (Array.isArray(records)) return;
  // An iterator would be empty in a repetition, which would lose its records.
  if (typeof records === 'object' && typeof records?.[Symbol.iterator] === 'function' && !('next' in records)) return;
  refuseData('records', records, 'must be a list, or an object that can be iterated more than once');
}

export function refuse(name: string, value: unknown, rule: string): never {
  throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: ${rule}`);
}

/** Like `refuse`, for a value that can be a record or contain records. It shows only a number, and otherwise the type. */
export function refuseData(name: string, value: unknown, rule: string): never {
  const type = typeof value;
  if (value === null || (type !== 'string' && type !== 'object')) return refuse(name, value, rule);
  throw new IsthmusError('invalidArgument', `${name} is of the type ${type}: ${rule}`);
}

export function checkPartitions(partitions: unknown): number {
  return checkInteger('partitions', partitions, 1, RING_END + 1, 'invalidLayout');
}
