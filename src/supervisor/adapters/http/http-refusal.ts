/** The errors with which the handler refuses a request. */
import { IsthmusError } from '../../../modules/errors.js';
import type { CallErrorCode } from './messages.js';

export class HttpRefusal extends Error {
  constructor(
    readonly code: CallErrorCode,
    message: string,
    readonly headers: Readonly<Record<string, string>> = {},
  ) {
    super(message);
  }
}

/** Turns the errors of a parser into refusals. */
export function refusing<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof IsthmusError) throw new HttpRefusal('invalidRequest', error.message);
    throw error;
  }
}
