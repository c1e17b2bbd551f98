/**
 * Shows how the cost of topics without traffic grows with their number, against models of brokers. Each argument is one setup:
 * `10000` topics in one process, or `100000x4` in four. `--profile FOLDER` writes CPU profiles. The CPU time of a start is compared
 * with that of the first setup that has as many processes, because each process compiles the code and reads all cursors.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Cluster } from '../../scripts/real-brokers/brokers.js';
import { cpuSeconds } from './cpu.js';
import {
  MEASURED_MS,
  NAMESPACE,
  residentMb,
  SETTLE_MS,
  startSleeping,
  topicCount,
  untilAllSleep,
  usage,
} from './idle-cost.js';
import type { ReplicatorProcess } from './replicator-process.js';

const { values, positionals } = parseArgs({ options: { profile: { type: 'string' } }, allowPositionals: true });
const names = positionals.length > 0 ? positionals : ['1', '1000', '10000', '10000x3'];
const setups = names.map((name) => name.split('x').map(topicCount));
const servers: ChildProcess[] = [];
const groups: (readonly ReplicatorProcess[])[] = [];

async function startCluster(name: string, topics: number): Promise<Cluster> {
  const server = fork(new URL('./model-cluster.ts', import.meta.url), [name, NAMESPACE, String(topics)]);
  servers.push(server);
  const [cluster] = await once(server, 'message');
  return cluster as Cluster;
}

function print(what: string, cells: readonly (number | string)[]): void {
  console.log(
    what.padEnd(40) + cells.map((one) => (typeof one === 'number' ? one.toFixed(1) : one).padStart(10)).join(''),
  );
}

function mean(figures: readonly (number | undefined)[]): number {
  return figures.reduce((sum: number, one = Number.NaN) => sum + one, 0) / figures.length;
}

async function answerTimes(route: string): Promise<readonly number[]> {
  const times: number[] = [];
  for (const [program] of groups) {
    const begunAtMs = performance.now();
    await program?.get(route);
    times.push(performance.now() - begunAtMs);
  }
  return times;
}

try {
  const seconds: number[] = [];
  const startCpu: number[] = [];
  for (const [topics = 1, processes = 1] of setups) {
    const clusters = await Promise.all(['a', 'b'].map((name) => startCluster(name, topics)));
    const group = startSleeping(processes, { clusters, namespace: NAMESPACE, profileFolder: values.profile });
    groups.push(group);
    seconds.push(await untilAllSleep(group, topics));
    startCpu.push(mean(await Promise.all(group.map(({ pid }) => cpuSeconds(pid)))));
  }
  print('topics x processes', names);
  print('seconds until all have run', seconds);
  print('CPU seconds of each until then', startCpu);
  const firstAlike = groups.map((group) => groups.findIndex(({ length }) => length === group.length));
  print(
    '  divided by that of',
    firstAlike.map((first) => names[first] ?? ''),
  );
  print(
    '  the ratio',
    firstAlike.map((first, i) => (startCpu[i] ?? Number.NaN) / (startCpu[first] ?? Number.NaN)),
  );
  await sleep(SETTLE_MS);
  const pids = groups.map((group) => group.map(({ pid }) => pid));
  print(
    'CPU of each at rest, % of one core',
    (await Promise.all(pids.map((own) => usage(own, MEASURED_MS)))).map(mean),
  );
  print(
    'memory of each at rest, MB',
    pids.map((own) => mean(own.map(residentMb))),
  );
  for (const route of ['status.json?limit=100', 'metrics', 'status.json'])
    print(`ms for ${route}`, await answerTimes(route));
  for (const [program] of groups) {
    const [problem] = (await program?.status('?limit=0'))?.problems ?? [];
    if (problem !== undefined) throw new Error(`the topics were not at rest: ${JSON.stringify(problem)}`);
  }
} finally {
  await Promise.all(groups.flat().map((program) => program.stop()));
  for (const server of servers) server.kill();
}
