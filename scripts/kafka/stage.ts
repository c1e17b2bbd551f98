/** A topic, a database with a table `records`, and programs between them. Kafka's Java client produces, and SQL judges. */
import type pg from 'pg';
import type { Kafka } from './cluster.js';
import { Processes } from './processes.js';
import { poolOf, type Servers } from './servers.js';

export interface Sending {
  readonly transaction?: 'commit' | 'abort' | 'open';
  /** Producers with different names can have open transactions at the same time. */
  readonly producer?: string;
  /** See `valueOf` in Client.java. */
  readonly format?: 'text' | 'registry' | 'incompressible' | 'order' | 'varied';
  readonly codec?: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd';
  readonly partition?: number;
  /** The number of different keys; 0 sends records without one. */
  readonly keys?: number;
  readonly bytes?: number;
  /** Records a second; by default, all at once. */
  readonly rate?: number;
}

/** Compares the table with the ids in $1. */
const VERDICT = `
  with stored as (select id, key, kafka_partition,
      substring(encode(substr(value::bytea, 1, 20), 'escape') from '([0-9]+) ')::int as sent from records),
    wanted as (select unnest($1::int[]) as sent)
  select (select count(*)::int from (select sent from wanted except select sent from stored) as r) as lost,
    (select count(*)::int from (select sent from stored except all select sent from wanted) as r) as surplus,
    (select count(*)::int from (select sent < lag(sent) over (partition by kafka_partition, key order by id) as is_late
      from stored) as r where is_late) as "outOfOrder"`;
export const EXACT = { lost: 0, surplus: 0, outOfOrder: 0 } as const;
type Verdict = Record<keyof typeof EXACT, number>;

export class Stage extends Processes {
  /** The ids of the records that the table must get. */
  readonly wanted = new Set<number>();
  readonly #pool: pg.Pool;
  #nextId = 0;

  constructor(
    readonly servers: Servers,
    readonly url: string,
    readonly topic: string,
  ) {
    super();
    this.#pool = poolOf(url);
  }

  call(command: string, options?: Parameters<Kafka['call']>[2]): Promise<string> {
    return this.servers.kafka.call(command, this.topic, options);
  }

  async send(count: number, how: Sending = {}): Promise<void> {
    const first = this.#nextId;
    this.#nextId += count;
    await this.call('send', { first, count, keys: 97, bytes: 100, ...how });
    if (how.transaction !== 'abort') this.want(first, first + count);
  }

  want(firstId: number, endId: number): void {
    for (let id = firstId; id < endId; id++) this.wanted.add(id);
  }

  forgo(firstId: number, endId: number): void {
    for (let id = firstId; id < endId; id++) this.wanted.delete(id);
  }

  async query<Row extends pg.QueryResultRow>(text: string, ...values: unknown[]): Promise<Row[]> {
    return (await this.#pool.query<Row>(text, values)).rows;
  }

  async count(): Promise<number> {
    const [row] = await this.query<{ count: number }>('select count(*)::int from records');
    return row?.count ?? 0;
  }

  /** Waits until the table has as many records as it should, and counts the wrong ones. */
  async verdict(): Promise<Verdict | undefined> {
    await this.until(`${this.wanted.size} records`, async () => (await this.count()) >= this.wanted.size);
    return (await this.query<Verdict>(VERDICT, [...this.wanted]))[0];
  }

  async close(): Promise<void> {
    await this.kill();
    await this.#pool.end();
  }
}
