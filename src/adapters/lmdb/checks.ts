import { IsthmusError, show } from '../../modules/errors.js';

/** The longest name, in UTF-16 units. LMDB keys have at most 1978 bytes, and a UTF-16 unit needs at most three bytes in UTF-8. */
const MOST_LENGTH = 512;

/** Throws `invalidArgument` for a name that cannot be part of a key. A zero character would end the name within the key. */
export function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && name.length >= 1 && name.length <= MOST_LENGTH && !name.includes('\0')) return;
  refuse(what, name, `a name is a text of 1 to ${MOST_LENGTH} characters without a zero`);
}

export function refusal(what: string, value: unknown, rule: string, options?: { cause: unknown }): IsthmusError {
  return new IsthmusError('invalidArgument', `${what} ${show(value)}: ${rule}`, options);
}

export function refuse(what: string, value: unknown, rule: string): never {
  throw refusal(what, value, rule);
}
