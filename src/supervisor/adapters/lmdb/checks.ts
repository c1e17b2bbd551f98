import { IsthmusError, show } from '../../../modules/errors.js';

export function refusal(what: string, value: unknown, rule: string, options?: { cause: unknown }): IsthmusError {
  return new IsthmusError('invalidArgument', `${what} ${show(value)}: ${rule}`, options);
}

export function refuse(what: string, value: unknown, rule: string): never {
  throw refusal(what, value, rule);
}
