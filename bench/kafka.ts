/** Compares the Kafka and PostgreSQL adapters with Kafka's Java consumer, in turns on the same servers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Servers, startServers } from '../scripts/kafka/servers.js';
import { bundle, compile, kafkaTools } from '../scripts/kafka/tools.js';
import { findPostgres } from '../scripts/postgres/server.js';
import { findJava } from '../scripts/real-brokers/java-home.js';
import { median, type Row, rowOf } from './harness.js';
import { distanceRows } from './kafka/distances.js';
import { type Programs, Trial } from './kafka/trial.js';

const RECORDS = { keys: 100_000, bytes: 200 };
const SEND_SIZE = 100_000;
const RATE = 200;
const SECONDS = { warmUp: 10, trickle: 15, settle: 5, idle: 30 };

interface Bench {
  readonly servers: Servers;
  readonly programs: Programs;
}

interface Backlog {
  readonly partitions: number;
  readonly count: number;
  readonly rounds: number;
  readonly codec: 'none' | 'zstd';
}

/** `KAFKA_LOADS=backlog,wide` chooses among these. */
const LOADS: Readonly<Record<string, (bench: Bench) => Promise<Row[]>>> = {
  distances: ({ servers, programs }) => {
    const backlog = { partitions: 6, count: 1_500_000, codec: 'none' } as const;
    return withBacklog(servers, backlog, (topic) => distanceRows({ servers, topic, count: backlog.count }, programs));
  },
  backlog: (bench) => backlogRows(bench, { partitions: 6, count: 1_500_000, rounds: 3, codec: 'none' }),
  wide: (bench) => wideRows(bench, 500),
  compressed: (bench) => backlogRows(bench, { partitions: 100, count: 1_500_000, rounds: 1, codec: 'zstd' }),
  large: (bench) => backlogRows(bench, { partitions: 6, count: 15_000_000, rounds: 1, codec: 'none' }),
  wider: (bench) => wideRows(bench, 5_000),
};

export async function kafkaRows(): Promise<Row[]> {
  if (process.platform !== 'linux' || findJava() === undefined || findPostgres() === undefined) {
    console.error('no comparison on Kafka: it needs Linux, Java, Maven and PostgreSQL');
    return [];
  }
  const loads = (process.env.KAFKA_LOADS?.split(',') ?? Object.keys(LOADS)).map((name) => {
    const load = LOADS[name];
    if (load === undefined) throw new Error(`KAFKA_LOADS has ${name}: must be among ${Object.keys(LOADS).join()}`);
    return load;
  });
  const servers = await startServers({ track_commit_timestamp: 'on', autovacuum: 'off', max_wal_size: '2GB' });
  try {
    const bench = { servers, programs: await programsOf(servers) };
    const rows: Row[] = [];
    for (const load of loads) rows.push(...(await load(bench)));
    return rows;
  } finally {
    await servers.stop();
  }
}

async function programsOf({ kafka }: Servers): Promise<Programs> {
  const tools = await kafkaTools();
  compile(tools, 'bench/kafka/Peer.java');
  const copier = await bundle('bench/kafka/copier.ts');
  const jdbcOf = ({ host, pathname, username, password }: URL): string =>
    `jdbc:postgresql://${host}${pathname}?user=${username}&password=${password}`;
  return {
    isthmus:
      (connections, packages) =>
      (stage, { href }) =>
        stage.start(
          process.execPath,
          [copier, kafka.address, stage.topic, href, `${connections}`].concat(packages ?? []),
        ),
    java: (stage, database) =>
      stage.start(tools.java, ['-cp', tools.classPath, 'Peer', kafka.address, stage.topic, jdbcOf(database)]),
  };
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
      ...rowOf(`${title}${measure}`, 'Java consumer', median(values[0] ?? []), median(values[1] ?? [])),
      ...(unit && { unit }),
    }));
  }
}

async function withBacklog<Result>(
  servers: Servers,
  { partitions, count, codec }: Omit<Backlog, 'rounds'>,
  measure: (topic: string) => Promise<Result>,
): Promise<Result> {
  const { call } = servers.kafka;
  const topic = `backlog-${count}-${codec}`;
  await call('create', topic, { partitions });
  for (let first = 0; first < count; first += SEND_SIZE)
    await call('send', topic, { ...RECORDS, first, count: SEND_SIZE, codec });
  const result = await measure(topic);
  await call('delete', topic);
  return result;
}

async function backlogRows({ servers, programs }: Bench, backlog: Backlog): Promise<Row[]> {
  const { partitions, count, rounds, codec } = backlog;
  const samples = new Samples();
  await withBacklog(servers, backlog, async (topic) => {
    for (let round = 0; round < rounds; round++) {
      for (const [i, program] of [programs.isthmus(1), programs.java].entries()) {
        const trial = await Trial.open(servers, topic);
        const { ns, cpuNs } = await trial.measure(() => {
          trial.start(program);
          return trial.stored(count);
        });
        samples.add(i, 'time', ns);
        samples.add(i, 'CPU time', cpuNs);
        samples.add(i, 'peak memory', trial.peakBytes, 'bytes');
        await trial.finish(count);
      }
    }
  });
  return samples.rows(`Kafka, backlog of ${count.toLocaleString('en')} in ${partitions} partitions, codec ${codec}: `);
}

async function wideRows({ servers, programs }: Bench, partitions: number): Promise<Row[]> {
  const { call } = servers.kafka;
  const topic = `wide-${partitions}`;
  let sent = 10 * partitions;
  await call('create', topic, { partitions });
  await call('send', topic, { ...RECORDS, first: 0, count: sent });
  const samples = new Samples();
  for (const [i, program] of [programs.isthmus(1), programs.java].entries()) {
    const trial = await Trial.open(servers, topic);
    const trickle = async (seconds: number): Promise<void> => {
      await call('send', topic, { ...RECORDS, first: sent, count: RATE * seconds, rate: RATE });
      sent += RATE * seconds;
      await trial.stored(sent);
    };
    trial.start(program);
    await trial.stored(sent);
    await trickle(SECONDS.warmUp);
    const warm = sent;
    const busy = await trial.measure(() => trickle(SECONDS.trickle));
    await sleep(SECONDS.settle * 1_000);
    const idle = await trial.measure(() => sleep(SECONDS.idle * 1_000));
    const [usual = Number.NaN, worst = Number.NaN] = await trial.delaysAfter(warm);
    samples.add(i, 'idle: CPU time a second', (idle.cpuNs / idle.ns) * 1e9);
    samples.add(i, `${RATE} records a second: CPU time a second`, (busy.cpuNs / busy.ns) * 1e9);
    samples.add(i, `${RATE} records a second: median delay`, usual);
    samples.add(i, `${RATE} records a second: 99th percentile`, worst);
    samples.add(i, 'peak memory', trial.peakBytes, 'bytes');
    await trial.finish(sent);
  }
  await call('delete', topic);
  return samples.rows(`Kafka, ${partitions} partitions, `);
}
