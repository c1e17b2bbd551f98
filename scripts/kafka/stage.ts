/** A topic, a schema of PostgreSQL, and processes of the example between them. Kafka's Java client produces, and SQL judges. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import pg from 'pg';
import { connect, reshape, transactionsOf } from '../../examples/kafka/table.js';
import { type PostgresServer, startPostgres } from '../postgres/server.js';
import { end, type Kafka, own, startKafka, until } from './cluster.js';
import { bundle } from './tools.js';

export interface Servers {
  readonly kafka: Kafka;
  readonly postgres: PostgresServer;
  /** The path of the bundled example. */
  readonly example: string;
  stop(): Promise<void>;
}

/** `settings` are those of postgresql.conf. */
export async function startServers(settings: Readonly<Record<string, string>> = {}): Promise<Servers> {
  const [kafka, postgres, example] = await Promise.all([
    startKafka(),
    startPostgres(settings),
    bundle('examples/kafka/main.ts'),
  ]);
  return { kafka, postgres, example, stop: () => kafka.stop().then(postgres.stop) };
}

export interface Replicator {
  readonly child: ChildProcess;
  /** The lines that it has printed. */
  readonly lines: readonly string[];
}

interface Sending {
  readonly transaction?: 'commit' | 'abort' | 'open';
  readonly poison?: boolean;
  /** The number of different keys; 0 sends records without one. */
  readonly keys?: number;
  readonly bytes?: number;
  /** Records a second; by default, all at once. */
  readonly rate?: number;
}

/** Compares the table with the ids in $1. A record is misplaced if its key is also in a segment that shares no hash with its own. */
const VERDICT = `
  with stored as (select id, segment, key, kafka_partition, split_part(value, ' ', 1)::int as sent from records),
    wanted as (select unnest($1::int[]) as sent)
  select (select count(*)::int from (select sent from wanted except select sent from stored) as r) as lost,
    (select count(*)::int from (select sent from stored except all select sent from wanted) as r) as surplus,
    (select count(*)::int from (select sent < lag(sent) over (partition by kafka_partition, key order by id) as is_late
      from stored) as r where is_late) as "outOfOrder",
    (select count(*)::int from (select from stored join segments on segments.id = segment where key is not null
      group by key having max(lo) > min(hi)) as r) as misplaced`;
export const EXACT = { lost: 0, surplus: 0, outOfOrder: 0, misplaced: 0 } as const;

export class Stage {
  /** The ids of the records that the table must get. */
  readonly wanted = new Set<number>();
  readonly url: string;
  readonly #pool: pg.Pool;
  readonly #replicators: Replicator[] = [];
  #nextId = 0;

  /** `name` is that of the schema, and by default of the topic. */
  private constructor(
    readonly servers: Servers,
    name: string,
    readonly topic: string,
  ) {
    this.url = `${servers.postgres.url}?options=-csearch_path=${name}`;
    this.#pool = connect(this.url);
  }

  static async open(servers: Servers, name: string, topic = name): Promise<Stage> {
    const stage = new Stage(servers, name, topic);
    await stage.query(`create schema ${name}`);
    return stage;
  }

  call(command: string, options?: Parameters<Kafka['call']>[2]): Promise<string> {
    return this.servers.kafka.call(command, this.topic, options);
  }

  async send(count: number, how: Sending = {}): Promise<void> {
    const first = this.#nextId;
    this.#nextId += count;
    await this.call('send', { first, count, keys: 97, bytes: 100, ...how });
    if (how.transaction !== 'abort' && !how.poison) for (let i = 0; i < count; i++) this.wanted.add(first + i);
  }

  /** Starts the example. */
  start(...flags: readonly string[]): Replicator {
    return this.run([this.servers.example], flags);
  }

  /** Starts a program that takes the flags of the example. */
  run(nodeArguments: readonly string[], flags: readonly string[]): Replicator {
    const { node, address } = this.servers.kafka;
    const places = ['--postgres', this.url, '--brokers', address, '--topic', this.topic];
    const child = own(spawn(node, [...nodeArguments, ...places, ...flags]));
    const lines: string[] = [];
    for (const output of [child.stdout, child.stderr]) createInterface(output).on('line', (line) => lines.push(line));
    this.#replicators.push({ child, lines });
    return { child, lines };
  }

  async query<Row extends pg.QueryResultRow>(text: string, ...values: unknown[]): Promise<Row[]> {
    return (await this.#pool.query<Row>(text, values)).rows;
  }

  /** The ids of the active segments, in the order of their hashes. */
  async segments(): Promise<number[]> {
    const rows = await this.query<{ id: number }>('select id::float8 from segments where not sealed order by lo');
    return rows.map(({ id }) => id);
  }

  reshape(ids: readonly number[], count: number): Promise<void> {
    return transactionsOf(this.#pool)((query) => reshape(query, ids, count));
  }

  /** The number of stored records. It is 0 before the example has made its tables. */
  async count(): Promise<number> {
    const rows = await this.query<{ count: number }>('select count(*)::int from records').catch((error: unknown) => {
      if (error instanceof pg.DatabaseError && error.code === '42P01') return [];
      throw error;
    });
    return rows[0]?.count ?? 0;
  }

  /** After the time limit, the error has the last lines of each process. */
  until(what: string, isTrue: () => Promise<boolean> | boolean, seconds?: number): Promise<void> {
    const output = () => this.#replicators.map(({ lines }) => lines.slice(-8).join('\n')).join('\n--\n');
    return until(() => `${what}; the processes printed:\n${output()}`, isTrue, seconds);
  }

  prints({ lines }: Replicator, pattern: RegExp): Promise<void> {
    return this.until(`a line like ${pattern}`, () => lines.some((line) => pattern.test(line)));
  }

  /** Waits until the table has as many records as it should, and counts the wrong ones. */
  async verdict(): Promise<Record<keyof typeof EXACT, number> | undefined> {
    await this.until(`${this.wanted.size} records`, async () => (await this.count()) >= this.wanted.size);
    return (await this.query<Record<keyof typeof EXACT, number>>(VERDICT, [...this.wanted]))[0];
  }

  async close(): Promise<void> {
    await Promise.all(this.#replicators.map(({ child }) => end(child)));
    await this.#pool.end();
  }
}
