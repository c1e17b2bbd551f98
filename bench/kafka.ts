/** Compares the Kafka example with an at-least-once loop, one after the other on the same servers. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { EXACT, type Replicator, type Servers, Stage, startServers } from '../scripts/kafka/stage.js';
import { bundle } from '../scripts/kafka/tools.js';
import { findPostgres } from '../scripts/postgres/server.js';
import { findJava } from '../scripts/real-brokers/java-home.js';
import { median, type Row, rowOf } from './harness.js';
import type { Figures } from './kafka/probe.js';

const KEYS = 100_000;
const AGAINST = 'at least once';
const IDLE_SECONDS = 30;
const TRICKLE = { rate: 200, seconds: 20 };

export async function kafkaRows(): Promise<Row[]> {
  if (process.platform !== 'linux' || findJava() === undefined || findPostgres() === undefined) {
    console.error('no comparison on Kafka: it needs Linux, Java, Maven and PostgreSQL');
    return [];
  }
  const servers = await startServers({ track_commit_timestamp: 'on', autovacuum: 'off', max_wal_size: '8GB' });
  try {
    const programs = [servers.example, await bundle('bench/kafka/at-least-once.ts')];
    const probe = await bundle('bench/kafka/probe.ts');
    const bench = { servers, programs: programs.map((program) => ['--import', probe, program]) };
    return [
      ...(await backlogRows(bench, 6, 600_000)),
      ...(await backlogRows(bench, 100, 600_000)),
      ...(await wideRows(bench, 500)),
      ...(await wideRows(bench, 5_000)),
    ];
  } finally {
    await servers.stop();
  }
}

interface Bench {
  readonly servers: Servers;
  /** The arguments of Node for the example, and for the loop. */
  readonly programs: readonly (readonly string[])[];
}

/** For each measure, its unit and the samples of both programs. */
class Samples {
  readonly #all = new Map<string, { readonly unit: Row['unit']; readonly values: number[][] }>();

  add(program: number, measure: string, value: number, unit?: Row['unit']): void {
    if (!this.#all.has(measure)) this.#all.set(measure, { unit, values: [[], []] });
    this.#all.get(measure)?.values[program]?.push(value);
  }

  rows(title: string): Row[] {
    return Array.from(this.#all, ([measure, { unit, values }]) => ({
      ...rowOf(`${title}${measure}`, AGAINST, median(values[0] ?? []), median(values[1] ?? [])),
      ...(unit && { unit }),
    }));
  }
}

async function backlogRows({ servers, programs }: Bench, partitions: number, count: number): Promise<Row[]> {
  const source = await Stage.open(servers, `backlog_${partitions}`);
  await source.call('create', { partitions });
  while (source.wanted.size < count) await source.send(100_000, { keys: KEYS, bytes: 200 });
  const samples = new Samples();
  for (let round = 0; round < 3; round++) {
    for (const [i, program] of programs.entries()) {
      const stage = await Stage.open(servers, 'measured', source.topic);
      const serverMs = await postgresMs(stage);
      const replicator = stage.run(program, ['--segments', '16']);
      await stored(stage, count);
      const { cpuMs, peakBytes } = await figuresOf(stage, replicator);
      samples.add(i, 'CPU time', (cpuMs - serverMs) * 1e6);
      samples.add(i, 'peak memory', peakBytes, 'bytes');
      await stage.until('the last commit', async () => (await stage.count()) === count);
      await drop(stage, source);
    }
  }
  await source.call('delete');
  await source.close();
  return samples.rows(`Kafka, backlog of ${count.toLocaleString('en')} in ${partitions} partitions: `);
}

async function wideRows({ servers, programs }: Bench, partitions: number): Promise<Row[]> {
  const samples = new Samples();
  const source = await Stage.open(servers, `wide_${partitions}`);
  await source.call('create', { partitions });
  await source.send(10 * partitions, { keys: KEYS });
  for (const [i, program] of programs.entries()) {
    const stage = await Stage.open(servers, 'measured', source.topic);
    const replicator = stage.run(program, ['--segments', '16']);
    const trickle = async (seconds: number) => {
      await source.send(TRICKLE.rate * seconds, { keys: KEYS, rate: TRICKLE.rate });
      await stored(stage, source.wanted.size);
    };
    const measure = async (load: string, work: () => Promise<unknown>) => {
      const [before, beganMs] = [await figuresOf(stage, replicator), performance.now()];
      await work();
      const [after, seconds] = [await figuresOf(stage, replicator), (performance.now() - beganMs) / 1_000];
      samples.add(i, `${load}: CPU time a second`, ((after.cpuMs - before.cpuMs) / seconds) * 1e6);
      samples.add(
        i,
        `${load}: transactions a minute`,
        ((after.transactions - before.transactions) / seconds) * 60,
        'count',
      );
      return after;
    };
    await stored(stage, source.wanted.size);
    await trickle(10);
    const warm = source.wanted.size;
    const load = `${TRICKLE.rate} records a second`;
    await measure(load, () => trickle(TRICKLE.seconds));
    await sleep(3_000);
    const { peakBytes } = await measure('idle', () => sleep(IDLE_SECONDS * 1_000));
    const [delays] = await stage.query<{ ns: [number, number] }>(DELAYS, warm);
    samples.add(i, `${load}: median delay`, delays?.ns[0] ?? Number.NaN);
    samples.add(i, `${load}: 99th percentile`, delays?.ns[1] ?? Number.NaN);
    samples.add(i, 'peak memory', peakBytes, 'bytes');
    for (const id of source.wanted) stage.wanted.add(id);
    const verdict = await stage.verdict();
    if (!isDeepStrictEqual(verdict, EXACT)) throw new Error(`the table is wrong: ${JSON.stringify(verdict)}`);
    await drop(stage, source);
  }
  await source.call('delete');
  await source.close();
  return samples.rows(`Kafka, ${partitions} partitions, `);
}

/** From the producer's call to the commit, for the records after the first $1. */
const DELAYS = `
  select percentile_cont(array[0.5, 0.99]) within group (order by
    extract(epoch from pg_xact_commit_timestamp(xmin)) * 1e9 - split_part(value, ' ', 2)::numeric * 1e3) as ns
  from records where split_part(value, ' ', 1)::int >= $1`;

/** It asks the sequence, because counting the rows would cost the server more than a program does. */
function stored(stage: Stage, count: number): Promise<void> {
  const query = "select from pg_sequences where schemaname = 'measured' and last_value >= $1";
  return stage.until(`${count} records`, async () => (await stage.query(query, count)).length > 0, 600);
}

async function drop(stage: Stage, source: Stage): Promise<void> {
  await stage.close();
  await source.query('drop schema measured cascade');
  await source.query('checkpoint');
}

/** The CPU time includes that of PostgreSQL. */
async function figuresOf(stage: Stage, { child, lines }: Replicator): Promise<Figures> {
  const seen = lines.length;
  const find = () => lines.slice(seen).find((line) => line.startsWith('{'));
  child.stdin?.write('\n');
  await stage.until('the figures', () => find() !== undefined);
  const figures: Figures = JSON.parse(find() ?? '');
  return { ...figures, cpuMs: figures.cpuMs + (await postgresMs(stage)) };
}

/** The CPU time of all processes of the server, also of those that have ended, except for the one that answers this benchmark. */
async function postgresMs(stage: Stage): Promise<number> {
  const fieldsOf = (pid: number) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  const others = await stage.query<{ pid: number; own: number }>(
    'select pid, pg_backend_pid() as own from pg_stat_activity where pid <> pg_backend_pid()',
  );
  const parent = Number(fieldsOf(others[0]?.own ?? 0)[1]);
  // The four fields are the times of the process and of its ended children, in ticks of 10 ms.
  const ticks = [parent, ...others.map(({ pid }) => pid)].flatMap((pid) => fieldsOf(pid).slice(11, 15));
  return 10 * ticks.reduce((sum, one) => sum + Number(one), 0);
}
