/**
 * Keeps records out of logs. Drivers attach rows, parameters and requests to their errors, and a logger prints these fields. The errors are
 * changed in place, so that code keeps their classes and can still read each field.
 */
import { isError } from '../../../modules/errors.js';

const NAMING_FIELDS = ['name', 'code', 'message', 'cause'];
const FRAME = /^\s+at /;

/** Returns the error and all its causes, outermost first. */
export function errorsIn(failure: unknown): Error[] {
  const found = new Set([failure]);
  for (const error of found) {
    if (isError(error)) found.add(error.cause);
    if (error instanceof AggregateError) for (const inner of error.errors) found.add(inner);
  }
  return [...found].filter(isError);
}

/** Makes the fields that can quote a record non-enumerable, in an error and in its causes. */
export function concealRecords(failure: unknown): void {
  for (const error of errorsIn(failure)) {
    // `JSON.parse` and `BigInt` quote their input.
    if (error.name === 'SyntaxError') replaceMessage(error, 'a text cannot be parsed (SyntaxError)');
    for (const [field, value] of Object.entries(error)) {
      const mayQuote = typeof value === 'string' || typeof value === 'object';
      if (mayQuote && !NAMING_FIELDS.includes(field)) Reflect.defineProperty(error, field, { enumerable: false });
    }
  }
}

/** Replaces the message, also in the stack. The non-enumerable field `originalMessage` keeps the old text. */
export function replaceMessage(error: Error, message: string): void {
  const originalMessage = error.message;
  if (message === originalMessage || 'originalMessage' in error) return;
  const lines = `${error.stack}`.replace(originalMessage, '').split('\n');
  const stack = [`${error.name}: ${message}`, ...lines.filter((line) => FRAME.test(line))].join('\n');
  for (const [field, value] of Object.entries({ originalMessage, message, stack }))
    Reflect.defineProperty(error, field, { value, enumerable: false, writable: true, configurable: true });
}
