/** Finds the records for which `write` fails, by halving the list under savepoints. */
import { show } from '../../../modules/errors.js';
import type { Connection } from './connection.js';
import { isRejection, mayDependOnRecords, serverErrorOf, textOf } from './failures.js';
import type { Settings } from './options.js';

const BEGIN = 'SAVEPOINT isthmus_part';
/** Deferred constraints are checked now, while the part is known. The inner rollback defers them again for the next part. */
const KEEP = 'SAVEPOINT isthmus_check; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO isthmus_check; RELEASE isthmus_part';
const UNDO = 'ROLLBACK TO isthmus_part; RELEASE isthmus_part';

/** Gives each record of a shard to `write` or `onRejected`, in their order. Otherwise it throws, and names the record. */
export async function writeInParts<Item>(
  connection: Connection,
  settings: Settings<Item>,
  shard: string,
  records: readonly Item[],
): Promise<void> {
  await connection.query(BEGIN);
  try {
    // `write` gets a copy, because it may sort or empty its list.
    await connection.lend('write', (client) => settings.write(client, [...records]));
    await connection.query(KEEP);
  } catch (error) {
    if (!mayDependOnRecords(error)) throw error;
    // If the savepoint is gone, the first error says why.
    await connection.query(UNDO).catch(() => Promise.reject(error));
    if (records.length === 1) return reject(connection, settings, shard, records[0] as Item, error);
    const half = records.length >> 1;
    await writeInParts(connection, settings, shard, records.slice(0, half));
    await writeInParts(connection, settings, shard, records.slice(half));
  }
}

async function reject<Item>(
  connection: Connection,
  { source, onRejected }: Settings<Item>,
  shard: string,
  record: Item,
  error: unknown,
): Promise<void> {
  const fail = (name: string, cause: unknown): never => {
    const where = source.describe?.(record) ?? `position ${source.positionOf(record)} of ${show(shard)}`;
    throw new Error(`${name} has failed for the record at ${where}: ${textOf(cause)}`, { cause });
  };
  const rejection = serverErrorOf(error);
  if (onRejected === undefined || rejection === undefined || !isRejection(rejection)) return fail('write', error);
  await connection
    .lend('onRejected', (client) => onRejected(client, record, rejection))
    .catch((cause: unknown) => fail('onRejected', cause));
}
