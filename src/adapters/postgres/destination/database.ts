/** Stores offers in one database, one transaction at a time. */
import type pg from 'pg';
import { admitSpans, type SpanOffer } from '../../../modules/forwarding/index.js';
import { ConcurrencyLimit } from '../../../platform/index.js';
import { Connection } from './connection.js';
import { explained, isLockTimeout, isTimeout, mayDependOnRecords, textOf } from './failures.js';
import type { Settings } from './options.js';
import { writeInParts } from './rejected.js';
import { changesOf, isSwapped, PLACE, type Place, type Row, type SwappedRow, windowsOf } from './rows.js';
import type { Statements } from './statements.js';

type Answers = ReturnType<typeof admitSpans>['answers'];

interface Call<Item> {
  readonly offers: readonly SpanOffer<Item>[];
  readonly sources: readonly string[];
}

export class Database<Item> {
  readonly #turns = new ConcurrencyLimit(1);
  /** The last failure to connect, or the last timeout. The calls that were queued then fail with it, instead of waiting as long. */
  #outage: unknown;

  constructor(
    private readonly pool: pg.Pool,
    private readonly place: Place,
    private readonly sql: Statements,
    private readonly settings: Settings<Item>,
  ) {}

  store(call: Call<Item>): Promise<Answers> {
    const earlierOutage = this.#outage;
    return this.#turns.run(async () => {
      if (this.#outage !== earlierOutage) throw this.#outage;
      let connection: Connection | undefined;
      try {
        connection = await Connection.borrow(this.pool, this.settings.timeoutMs);
        return await this.#transact(connection, call);
      } catch (error) {
        if (connection === undefined || isTimeout(error)) this.#outage = error;
        if ((await connection?.rollBack()) && isLockTimeout(error))
          await connection?.query(this.sql.endAbandoned()).catch((failure: unknown) => {
            throw new Error(`${textOf(error)}; cannot end abandoned transactions: ${textOf(failure)}`, {
              cause: error,
            });
          });
        throw explained(error);
      } finally {
        connection?.release();
      }
    });
  }

  /**
   * The windows are swapped before the records are written. Otherwise two processes would insert the same record, and its primary key
   * would reject a good record.
   */
  async #transact(connection: Connection, call: Call<Item>, isInParts = false): Promise<Answers> {
    const { sql, settings, place } = this;
    const rows = await connection.query<Row>(sql.beginAndRead([PLACE, ...call.sources]));
    const host = { hashOf: settings.hashOf, positionOf: settings.positionOf, nowMs: Date.now() };
    const { batches, windows, answers } = admitSpans(call.offers, windowsOf(rows, place), host);
    if (windows.length === 0) {
      await connection.query('COMMIT');
      return answers;
    }
    const changes = changesOf(rows, windows, place);
    if (!isSwapped(changes, await connection.query<SwappedRow>(sql.swap(changes)))) {
      await connection.query('ROLLBACK');
      return this.#transact(connection, call, isInParts);
    }
    try {
      if (isInParts) {
        for (const { source, records } of batches) await writeInParts(connection, settings, source, [...records]);
      } else if (batches.length > 0) {
        const all: Item[] = [];
        for (const { records } of batches) for (const record of records) all.push(record);
        await connection.lend('write', (client) => settings.write(client, all));
      }
      await connection.query(sql.commitSwap());
      return answers;
    } catch (error) {
      if (isInParts || !mayDependOnRecords(error) || !(await connection.rollBack())) throw error;
      return this.#transact(connection, call, true);
    }
  }
}
