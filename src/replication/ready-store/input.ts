/** Checks what callers give to a ready store. A wrong value must fail only its own call, and not the statement that it would share. */
import {
  checkBytes,
  checkFunctions,
  checkInteger,
  checkList,
  checkObject,
  IsthmusError,
  isBytes,
  refuseArgument,
} from '../../modules/errors.js';
import type { MessageHashes } from '../index.js';
import type { ReadyStoreOptions } from './types.js';

/** An index of PostgreSQL takes a name together with the key of a record. */
export const MAX_NAME_BYTES = 1_000;
export const MAX_BATCH_BYTES = 8 * 2 ** 20;
export const MAX_APPEND_BYTES = 64 * 2 ** 20;
export const MAX_INT32 = 2 ** 31 - 1;
const TIMEOUT_MS = { byDefault: 10_000, least: 100, most: 3_600_000 };

export function checkTopic(topic: string): void {
  checkText('the topic', topic);
  if (topic === '' || Buffer.byteLength(topic) > MAX_NAME_BYTES) {
    refuseArgument('the topic', topic, `a name of 1..${MAX_NAME_BYTES} bytes in UTF-8`);
  }
}

/** A database would refuse or change such a text. */
export function checkText(name: string, text: string): void {
  if (typeof text !== 'string' || text.includes('\0') || !text.isWellFormed()) {
    refuseArgument(name, text, 'a text without NUL or a lone surrogate');
  }
}

export function checkSegmentId(segmentId: number): void {
  checkInteger('segmentId', segmentId, 0, MAX_INT32);
}

/** Returns the bytes of all batches. */
export function checkBatches(batches: readonly Uint8Array[]): number {
  checkList('batches', batches);
  let bytes = 0;
  for (const [i, batch] of batches.entries()) {
    if (!isBytes(batch)) checkBytes(`batches[${i}]`, batch);
    if (batch.length > MAX_BATCH_BYTES) refuseSize(`batches[${i}]`, batch.length, MAX_BATCH_BYTES);
    bytes += batch.length;
  }
  return bytes;
}

export function refuseSize(name: string, bytes: number, most: number): never {
  throw new IsthmusError('tooLarge', `${name} has ${bytes} bytes: must have at most ${most}`);
}

/** A misspelled option would take its default, and could so delete unread batches, or commit beside a transaction. */
export function checkFields(options: object, known: readonly string[]): void {
  checkObject('options', options);
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown !== undefined) refuseArgument('the name of an option', unknown, `one of ${known.join(', ')}`);
}

/** Returns the timeout. `more` has the names of the options that only this store has. */
export function checkStoreOptions<Message extends MessageHashes>(
  options: ReadyStoreOptions<Message>,
  more: readonly string[] = [],
): number {
  checkFields(options, ['codec', 'timeoutMs', ...more]);
  if (options.codec !== undefined) checkFunctions('options.codec', options.codec, 'decode', 'encode');
  const { timeoutMs = TIMEOUT_MS.byDefault } = options;
  return checkInteger('options.timeoutMs', timeoutMs, TIMEOUT_MS.least, TIMEOUT_MS.most);
}
