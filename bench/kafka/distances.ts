/** One backlog with the database at several distances: the default, several connections, and COPY, beside Java. */
import { rmSync } from 'node:fs';
import { Link } from '../../scripts/chaos/link.js';
import type { Servers } from '../../scripts/kafka/servers.js';
import { installRecipePackages } from '../../scripts/postgres/recipe-packages.js';
import { median, type Row, rowOf } from '../harness.js';
import { type Program, type Programs, Trial } from './trial.js';

const ROUNDS = 3;
const DISTANCES = [
  { roundTripMs: 0, connections: 3 },
  { roundTripMs: 2, connections: 3 },
  { roundTripMs: 20, connections: 6 },
];

interface Backlog {
  readonly servers: Servers;
  readonly topic: string;
  readonly count: number;
}

interface Sample {
  readonly ns: number;
  readonly cpuNs: number;
  readonly peakBytes: number;
}

interface Contender {
  readonly name: string;
  readonly program: Program;
  readonly rounds: number;
  readonly samples: Sample[];
}

const contender = (name: string, program: Program, rounds = ROUNDS): Contender => ({
  name,
  program,
  rounds,
  samples: [],
});

export async function distanceRows(backlog: Backlog, programs: Programs): Promise<Row[]> {
  const packages = await installRecipePackages('pg-copy-streams');
  const link = new Link(0);
  const rows: Row[] = [];
  try {
    const relayPort = await link.relayTo(Number(new URL(backlog.servers.postgres.url).port));
    for (const { roundTripMs, connections } of DISTANCES) {
      const isNear = roundTripMs === 0;
      const java = contender('Java', programs.java);
      const ours = [
        contender(`${connections} connections`, programs.isthmus(connections)),
        contender('the default', programs.isthmus(1), isNear ? ROUNDS : 1),
      ];
      if (isNear) ours.push(contender(`COPY, ${connections} connections`, programs.isthmus(connections, packages)));
      link.oneWayMs = roundTripMs / 2;
      await race(backlog, [java, ...ours], isNear ? undefined : relayPort);
      for (const one of ours) rows.push(...rowsOf(`Kafka, database ${roundTripMs} ms away, ${one.name}`, one, java));
    }
    return rows;
  } finally {
    link.close();
    rmSync(packages, { recursive: true });
  }
}

async function race(backlog: Backlog, contenders: readonly Contender[], port: number | undefined): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    for (const { name, program, rounds, samples } of contenders) {
      if (round >= rounds) continue;
      const sample = await sampleOf(backlog, program, port);
      samples.push(sample);
      console.error(`${name}: ${(sample.ns / 1e9).toFixed(1)} s, ${(sample.cpuNs / 1e9).toFixed(1)} s of CPU time`);
    }
  }
}

/** Measures from the first tenth on, which leaves out the start, and scales the times to the whole backlog. */
async function sampleOf(
  { servers, topic, count }: Backlog,
  program: Program,
  port: number | undefined,
): Promise<Sample> {
  const trial = await Trial.open(servers, topic);
  trial.start(program, port);
  await trial.stored(count / 10);
  let scale = 1;
  const { ns, cpuNs } = await trial.measure(async () => {
    scale = count / (count - (await trial.inserted()));
    await trial.stored(count);
  });
  const { peakBytes } = trial;
  await trial.finish(count);
  return { ns: ns * scale, cpuNs: cpuNs * scale, peakBytes };
}

function rowsOf(title: string, own: Contender, java: Contender): Row[] {
  const row = (measure: string, field: keyof Sample): Row => {
    const medianOf = ({ samples }: Contender): number => median(samples.map((sample) => sample[field]));
    return rowOf(`${title}: ${measure}`, 'Java consumer, 1 connection', medianOf(own), medianOf(java));
  };
  return [row('time', 'ns'), row('CPU time', 'cpuNs'), { ...row('peak memory', 'peakBytes'), unit: 'bytes' }];
}
