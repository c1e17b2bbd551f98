/** One run of one program into a new database, and what Linux and PostgreSQL say about it. */
import { readFileSync } from 'node:fs';
import type { Running } from '../../scripts/kafka/processes.js';
import { poolOf, type Servers } from '../../scripts/kafka/servers.js';
import { Stage } from '../../scripts/kafka/stage.js';

export type Program = (stage: Stage, database: URL) => Running;

export interface Programs {
  /** With a folder that has pg-copy-streams, the program uses COPY. */
  isthmus(connections: number, packages?: string): Program;
  readonly java: Program;
}

const TABLES = `
  create table records (id bigserial, kafka_partition int, kafka_offset int8, key bytea, value bytea);
  create table offsets (kafka_partition int primary key, next int8)`;

/** From the producer's call to the commit, for the rows after the first $1. */
const DELAYS = `
  select percentile_cont(array[0.5, 0.99]) within group (order by
    extract(epoch from pg_xact_commit_timestamp(xmin)) * 1e9 - split_part(encode(value, 'escape'), ' ', 2)::numeric * 1e3) as ns
  from records where id > $1`;

/** The offsets of a partition must add up to those from 0 on. */
const CHECK = `
  select sum(n)::int as count, bool_and(total = n * (n - 1) / 2) as "isWhole"
  from (select count(*) as n, sum(kafka_offset) as total from records group by kafka_partition) as partitions`;

const statOf = (pid: number): string[] => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
/** The four fields are the times of the process and of its ended children, in ticks of 10 ms. */
const cpuNsOf = (pid: number): number =>
  statOf(pid)
    .slice(11, 15)
    .reduce((sum, ticks) => sum + Number(ticks) * 1e7, 0);

export class Trial {
  #pid: number | undefined;

  private constructor(private readonly stage: Stage) {}

  static async open(servers: Servers, topic: string): Promise<Trial> {
    const stage = new Stage(servers, await servers.postgres.createDatabase('measured'), topic);
    await stage.query(TABLES);
    return new Trial(stage);
  }

  /** `port` is that of a relay to the database. */
  start(program: Program, port?: number): void {
    const database = new URL(this.stage.url);
    if (port !== undefined) database.port = `${port}`;
    this.#pid = program(this.stage, database).child.pid;
  }

  /** It asks the sequence, because counting the rows would cost the server more than a program does. */
  async inserted(): Promise<number> {
    const [row] = await this.stage.query('select last_value from records_id_seq');
    return Number(row?.last_value);
  }

  stored(count: number): Promise<void> {
    return this.stage.until(`${count} records`, async () => (await this.inserted()) >= count, 900);
  }

  async measure(work: () => Promise<unknown>): Promise<{ readonly ns: number; readonly cpuNs: number }> {
    const cpuBefore = await this.#cpuNs();
    const beganMs = performance.now();
    await work();
    return { ns: (performance.now() - beganMs) * 1e6, cpuNs: (await this.#cpuNs()) - cpuBefore };
  }

  get peakBytes(): number {
    return 1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${this.#pid}/status`, 'utf8'))?.[1]);
  }

  /** The median and the 99th percentile. */
  async delaysAfter(rows: number): Promise<number[]> {
    return (await this.stage.query<{ ns: number[] }>(DELAYS, rows))[0]?.ns ?? [];
  }

  /** Checks the table, ends the program, and drops the database. */
  async finish(count: number): Promise<void> {
    await this.stage.until(`exactly ${count} committed records`, async () => {
      const [found] = await this.stage.query(CHECK);
      return found?.count === count && found.isWhole;
    });
    await this.stage.close();
    const pool = poolOf(this.stage.servers.postgres.url);
    await pool.query('drop database measured with (force)').finally(() => pool.end());
  }

  /** Of the program and of all processes of PostgreSQL, except for the backend of this benchmark. */
  async #cpuNs(): Promise<number> {
    const others = await this.stage.query<{ pid: number; own: number }>(
      'select pid, pg_backend_pid() as own from pg_stat_activity where pid <> pg_backend_pid()',
    );
    const server = Number(statOf(others[0]?.own ?? 0)[1]);
    return [server, ...others.map(({ pid }) => pid)]
      .concat(this.#pid ?? [])
      .reduce((sum, pid) => sum + cpuNsOf(pid), 0);
  }
}
