/** Checks the messages of a send before they are encoded. */
import type { MessageFields } from '../../../modules/entry/index.js';
import { IsthmusError, isRecord, show } from '../../../modules/errors.js';

type Rule = readonly [expected: string, holds: (value: unknown) => boolean];

const isText = (value: unknown) => typeof value === 'string';
const isPair = (value: unknown) => Array.isArray(value) && value.length === 2 && value.every(isText);
const BYTES: Rule = ['a Uint8Array', (value) => value instanceof Uint8Array];

const RULES: readonly (readonly [keyof MessageFields, Rule])[] = [
  ['payload', BYTES],
  ['orderingKey', BYTES],
  ['partitionKey', ['a text', isText]],
  ['properties', ['a list of pairs of texts', (value) => Array.isArray(value) && value.every(isPair)]],
  ['eventTimeMs', ['a safe integer', Number.isSafeInteger]],
];

/** Throws `invalidArgument`, which names the message and its field. */
export function checkMessages(messages: readonly MessageFields[]): void {
  if (!Array.isArray(messages)) throw invalid('messages', messages, 'a list');
  for (const [i, message] of messages.entries()) {
    if (!isRecord(message)) throw invalid(`messages[${i}]`, message, 'an object');
    for (const [field, [expected, holds]] of RULES) {
      const value = message[field];
      if (!holds(value) && (value !== undefined || field === 'payload'))
        throw invalid(`messages[${i}].${field}`, value, expected);
    }
  }
}

function invalid(name: string, value: unknown, expected: string): IsthmusError {
  return new IsthmusError('invalidArgument', `${name} is ${show(value)}: must be ${expected}`);
}
