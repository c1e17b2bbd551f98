/** Checks the databases of a destination, creates the table of windows, and gives each database its place. */
import type pg from 'pg';
import { IsthmusError } from '../../modules/errors.js';
import { admitSpan, type SourceWindow } from '../core/index.js';
import { BorrowedConnection } from './borrowed-connection.js';
import type { DestinationStatements } from './destination-statements.js';
import { textOf } from './failures.js';
import { checkProgress } from './lost-progress.js';
import { checkTables } from './lost-rows.js';
import { type Settings, type StoredShard, sameDatabase } from './options.js';
import { changesOf, type KnownTable, type Place, type Row, windowsOf } from './rows.js';

interface Prepared {
  readonly stored: StoredShard[];
  /** For each pool. */
  readonly tables: readonly (readonly KnownTable[])[];
}

/** No database commits until all have passed, so a list of pools that is refused changes nothing. */
export async function prepare<Item>(
  pools: readonly pg.Pool[],
  sql: DestinationStatements,
  settings: Settings<Item>,
): Promise<Prepared> {
  const tables: (readonly KnownTable[])[] = [];
  const connections: BorrowedConnection[] = [];
  const lowest = new Map<string, bigint>();
  try {
    for (const [index, pool] of pools.entries()) {
      const place = { index, count: pools.length };
      const connection = await BorrowedConnection.borrow(pool, settings.timeoutMs).catch(failing(index));
      connections.push(connection);
      for (const window of await prepareOne(connection, sql, settings, place)) {
        const position = positionOf(window, place);
        if (position <= (lowest.get(window.source) ?? position)) lowest.set(window.source, position);
      }
      const explain = (error: unknown) =>
        error instanceof IsthmusError ? Promise.reject(error) : failing(index)(error);
      tables.push(await checkTables(connection, sql, settings, place).catch(explain));
    }
    for (const [index, connection] of connections.entries())
      await connection.query(sql.commitSwap()).catch(failing(index));
  } catch (error) {
    await Promise.all(connections.map((connection) => connection.rollBack()));
    throw error;
  } finally {
    for (const connection of connections) connection.release();
  }
  return { stored: Array.from(lowest, ([source, position]) => ({ source, position })), tables };
}

async function prepareOne<Item>(
  connection: BorrowedConnection,
  sql: DestinationStatements,
  settings: Settings<Item>,
  place: Place,
): Promise<SourceWindow[]> {
  const query = <Result>(text: string, remedy?: string): Promise<Result[]> =>
    connection.query<Result>(text).catch(failing(place.index, remedy));
  const [database] = await query<{ isDistinct: 't' | 'f' }>(sql.beginOpening());
  if (database?.isDistinct !== 't') throw sameDatabase(place.index);
  // Look first, because `IF NOT EXISTS` also needs the privilege to create.
  if ((await query(sql.findTable())).length === 0)
    await query(sql.createTable(), `Let this role create the table ${sql.table}, or create it as the manual shows`);
  const remedy = `The table ${sql.table} must be as the manual shows, and allow SELECT, INSERT and UPDATE`;
  const rows = await query<Row>(sql.readAll(), remedy);
  const windows = windowsOf(rows, place);
  // With progress, this still finds a misspelled table before the check is needed.
  await checkProgress(connection, sql, settings, place);
  // Even without a change, this finds a missing privilege, a missing primary key and a read-only server.
  await query(sql.swap(changesOf(rows, [], place)), remedy);
  return windows;
}

function failing(index: number, remedy?: string): (cause: unknown) => never {
  return (cause) => {
    const problem = `cannot open the database of pool ${index}: ${textOf(cause)}`;
    throw new IsthmusError('invalidOperation', remedy === undefined ? problem : `${problem}. ${remedy}`, { cause });
  };
}

/** The format of a window belongs to forwarding, so this asks it a question. */
function positionOf(window: SourceWindow, { index, count }: Place): bigint {
  const target = { source: window.source, segmentId: index, range: { start: index, end: index }, partitions: count };
  const question = { ...target, after: '-1', upTo: '-1', isFirst: false, isQuestion: true, records: [] };
  const { answer } = admitSpan(question, window, { hashOf: () => 0, positionOf: () => 0, nowMs: 0 });
  return answer === 'unknownSource' ? -1n : BigInt(answer.has);
}
