/** Keeps the values of records out of the errors of `write` and `onRejected`. */
import { messageOf } from '../../modules/errors.js';
import { concealRecords, errorsIn, replaceMessage } from '../core/internal.js';
import { RAISE, SEQUENCE_EXHAUSTED, type ServerError, serverErrorOf } from './failures.js';

/** The errors of functions in PL/pgSQL and in other languages. Their authors can put a value anywhere in the text. */
const OF_FUNCTION = /^(P0|2F|38|39)/;
/** Invalid data, and the errors of extensions such as PostGIS. */
const OF_VALUE = /^(22|XX)/;
const SYNTAX_ERROR = '42601';
/** The server puts a value after a quotation mark or a colon. The length in a type such as `varying(10)` is no value. */
const BEFORE_VALUE = /^(?:[\p{L} ,/_-]|\(\d+\))*/u;

export function concealValues(failure: unknown): void {
  const errors = errorsIn(failure);
  const server = serverErrorOf(failure);
  if (server !== undefined && !('originalMessage' in server)) {
    const { message } = server;
    const printable = printableText(server);
    // A wrapper often repeats the text of the server.
    const quoting = printable === message ? [] : errors.filter((error) => messageOf(error).includes(message));
    for (const error of quoting) replaceMessage(error, printable);
  }
  // Drizzle lists all parameters of the statement in the message of its wrapper.
  for (const error of errors) if ('params' in error && error.cause) replaceMessage(error, messageOf(error.cause));
  concealRecords(failure);
}

/** The other messages of the server name only tables, columns and constraints, and have their values in `detail`. */
function printableText({ message, code, routine, position }: ServerError): string {
  if (routine === RAISE || OF_FUNCTION.test(code))
    return `a function in the database has raised an error (SQLSTATE ${code}); the server's log has its text`;
  if (code === SEQUENCE_EXHAUSTED) return message;
  // A bad `tsquery` is a syntax error too, but at no position in the statement.
  const isOfValue = OF_VALUE.test(code) || (code === SYNTAX_ERROR && position === undefined);
  // Only the server names a routine. An error of `binaryArray` has no value in its text.
  if (!isOfValue || routine === undefined) return message;
  const words = BEFORE_VALUE.exec(message)?.[0] ?? '';
  return words === message ? message : `${words.trim()} ... (SQLSTATE ${code})`;
}
