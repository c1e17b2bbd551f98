/** Classifies the errors of a transaction. */
import { IsthmusError, isError, messageOf } from '../../modules/errors.js';

/** An error that the server has sent. `code` is its SQLSTATE. */
export type ServerError = Error & {
  readonly code: string;
  readonly severity: string;
  readonly constraint?: string | undefined;
  readonly routine?: string | undefined;
  /** Where the fault is in the text of the statement. */
  readonly position?: string | undefined;
};

/** The client has given up waiting, and has closed the connection. */
export class Timeout extends Error {}

/** The pool has given no connection, or the connection has broken. */
export class Disconnected extends Error {}

/** The name of the cursor that guards a transaction against the host's own COMMIT and ROLLBACK. */
export const GUARD = 'isthmus_transaction';
/** A setting that does not exist. A commit asks for it, and so fails, if a table of `startsEmpty` was replaced. */
export const OTHER_TABLE = 'isthmus_other_table';
export const KEEP_TRANSACTION = 'must not commit or roll back the transaction';

const LOCK_TIMEOUT = '55P03';
const STATEMENT_TIMEOUT = '57014';
const IDLE_TIMEOUT = '25P03';
const TRANSACTION_TIMEOUT = '25P04';
const DEADLOCK = '40P01';
const READ_ONLY = '25006';
const FAILED_TRANSACTION = '25P02';
export const SEQUENCE_EXHAUSTED = '2200H';
const NOT_NULL_VIOLATION = '23502';
const CHECK_VIOLATION = '23514';
const NO_PRIVILEGE = '42501';
/** A missing table, schema, column or function, and a missing index for ON CONFLICT. */
const MISSING_OBJECT = /^(42P01|3F000|42703|42883|42P10)$/;
/** A broken connection, a read-only server, a conflict of transactions, a full disk, too many connections, and a shutdown. */
const STATE_OF_SERVER = /^(08|25006|40|53100|53300|57)/;
/** The function of the server that checks a new row against a row policy. */
const ROW_POLICY = 'ExecWithCheckOptions';
/** The function of the server that runs RAISE in PL/pgSQL. */
export const RAISE = 'exec_stmt_raise';
/** The function of the server that refuses a prepared statement whose result has changed. */
const REVALIDATE = 'RevalidateCachedQuery';

/** Query builders wrap the error of the driver, so this follows `cause`. */
export function serverErrorOf(error: unknown, depth = 8): ServerError | undefined {
  if (!isError(error) || depth === 0) return undefined;
  return 'severity' in error && 'code' in error ? (error as ServerError) : serverErrorOf(error.cause, depth - 1);
}

export function isLockTimeout(error: unknown): boolean {
  return serverErrorOf(error)?.code === LOCK_TIMEOUT;
}

/** True for each timeout but that of a lock. */
export function isTooSlow(error: unknown): boolean {
  const code = serverErrorOf(error)?.code;
  return (
    error instanceof Timeout || code === STATEMENT_TIMEOUT || code === IDLE_TIMEOUT || code === TRANSACTION_TIMEOUT
  );
}

/** True if the next call would probably wait, and then fail too. */
export function isOutage(error: unknown): boolean {
  return isConnectionLost(error) || isLockTimeout(error) || isTooSlow(error);
}

/** PgBouncer reports a lost server as 08P01. Only the severity distinguishes that from a statement with too many parameters. */
function isConnectionLost(error: unknown): boolean {
  return error instanceof Disconnected || serverErrorOf(error)?.severity === 'FATAL';
}

/** True for a demoted server and an outdated prepared statement. Each retry on this connection would fail too. */
export function isOfConnection(error: unknown): boolean {
  const server = serverErrorOf(error);
  return server?.code === READ_ONLY || server?.routine === REVALIDATE;
}

/** Any other failure may belong to the session, as with a search path that has since been corrected for the role. */
export function keepsConnection(error: unknown): boolean {
  const code = serverErrorOf(error)?.code;
  return isTypicalOfRecords(error) || code === LOCK_TIMEOUT || code === STATEMENT_TIMEOUT || code === DEADLOCK;
}

/** Returns the error of the server for invalid data, a violated constraint, and a value that is too large. */
export function rejectionOf(error: unknown): ServerError | undefined {
  const server = serverErrorOf(error);
  if (server === undefined) return undefined;
  const { code, constraint, routine } = server;
  const isPartitionMissing = code === CHECK_VIOLATION && constraint === undefined && routine !== RAISE;
  // These two faults of a table refuse good records.
  if (code === SEQUENCE_EXHAUSTED || isPartitionMissing) return undefined;
  return /^(22|23|54)/.test(code) ? server : undefined;
}

/** True for a rejection that no other row can fix. A key or a trigger may fail only because a list was cut. */
export function isOfOneRow(error: unknown): boolean {
  const rejection = rejectionOf(error);
  if (rejection === undefined || rejection.routine === RAISE) return false;
  return !rejection.code.startsWith('23') || [NOT_NULL_VIOLATION, CHECK_VIOLATION].includes(rejection.code);
}

/**
 * True for a rejection, an error of the host's code, a statement with too many parameters (08P01), an upsert that meets a key twice (21),
 * and an exception of a trigger (P0).
 */
export function isTypicalOfRecords(error: unknown): boolean {
  if (isOutage(error)) return false;
  const server = serverErrorOf(error);
  return server === undefined || /^(08P01|21|22|23|54|P0)/.test(server.code);
}

/** False only if the failure is known not to depend on the records. An extension or a trigger can refuse a record with any SQLSTATE. */
export function mayDependOnRecords(error: unknown): boolean {
  if (isTypicalOfRecords(error)) return true;
  const server = serverErrorOf(error);
  if (server === undefined || isOutage(error) || isOfGuard(error)) return false;
  return server.routine === RAISE || !(isOfConnection(error) || STATE_OF_SERVER.test(server.code));
}

/**
 * True for a fault in the SQL, a swallowed error, and a missing table or privilege. They usually fail each record, but not always:
 * a record can choose its table. A row policy has the code of a missing privilege, and a bad `ltree` has the code of a syntax error.
 */
export function isTypicalOfStatement(error: unknown): boolean {
  const server = serverErrorOf(error);
  if (server === undefined || server.routine === RAISE || isTypicalOfRecords(error)) return false;
  const { code, routine, position } = server;
  if (code === NO_PRIVILEGE) return routine !== ROW_POLICY;
  return position !== undefined || code === FAILED_TRANSACTION || MISSING_OBJECT.test(code);
}

export function isOfGuard(error: unknown): boolean {
  return serverErrorOf(error)?.message.includes(GUARD) === true;
}

export function isOfOtherTable(error: unknown): boolean {
  return serverErrorOf(error)?.message.includes(OTHER_TABLE) === true;
}

/** Replaces an error that only follows from a broken rule of `write` with one that names the rule. */
export function explained(cause: unknown): unknown {
  const broken = (rule: string): Error =>
    new IsthmusError('invalidOperation', `write and onRejected ${rule}`, { cause });
  if (serverErrorOf(cause)?.code === FAILED_TRANSACTION)
    return broken('must not swallow the error of a query, because that error has aborted the transaction');
  return isOfGuard(cause) ? broken(KEEP_TRANSACTION) : cause;
}

/** Like `explained`, but the message begins with `context`. */
export function explainedIn(context: string, cause: unknown): Error {
  const failure = explained(cause);
  if (failure === cause) return new Error(`${context}: ${textOf(cause)}`, { cause });
  return new IsthmusError('invalidOperation', `${context}: ${messageOf(failure)}`, { cause });
}

/** If all addresses of a host refuse a connection, Node's error has no message of its own. */
export function textOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join(', ');
  return messageOf(serverErrorOf(error) ?? error);
}
