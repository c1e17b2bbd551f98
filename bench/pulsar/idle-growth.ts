/**
 * Shows how the cost of topics without traffic grows with their number: runs the program against simulated clusters with a number
 * of topics (the first argument, 10,000 by default), and with a tenth of them. The second argument is a folder for CPU profiles.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../../scripts/real-brokers/brokers.js';
import { cpuSeconds } from './cpu.js';
import { NAMESPACE, residentMb, START_LIMIT_MS, topicCount, untilAllRun, usage } from './idle-cost.js';
import { ReplicatorProcess } from './replicator-process.js';

/** The simulated clusters give reports on their topics, so the polls of a topic end about two minutes after its start. */
const SETTLE_MS = 180_000;
/** The work of a topic at rest repeats every minute. */
const MEASURED_MS = 240_000;

const [count = '10000', profileFolder] = process.argv.slice(2);
const counts = [Math.ceil(topicCount(count) / 10), topicCount(count)];
const servers: ChildProcess[] = [];
const programs: ReplicatorProcess[] = [];

async function startCluster(name: string, topics: number): Promise<Cluster> {
  const server = fork(new URL('./simulated/cluster.ts', import.meta.url), [name, NAMESPACE, String(topics)]);
  servers.push(server);
  const [cluster] = await once(server, 'message');
  return cluster as Cluster;
}

function print(what: string, [few = Number.NaN, many = Number.NaN]: readonly number[]): void {
  const figures = [few, many, many / few].map((figure) => figure.toFixed(1).padStart(10));
  console.log(`${what.padEnd(34)}${figures.join('')}`);
}

try {
  const seconds: number[] = [];
  const startCpu: number[] = [];
  for (const topics of counts) {
    const clusters = await Promise.all(['a', 'b'].map((name) => startCluster(name, topics)));
    const begunMs = performance.now();
    const program = new ReplicatorProcess({ clusters, namespace: NAMESPACE, ...(profileFolder && { profileFolder }) });
    programs.push(program);
    // Building the status of all topics takes seconds, so it is read only when the clusters have seen every reader.
    const allRead = Promise.all(servers.slice(-clusters.length).map((server) => once(server, 'message')));
    await Promise.race([allRead, sleep(START_LIMIT_MS, undefined, { ref: false })]);
    await untilAllRun(program, topics, 1_000);
    seconds.push((performance.now() - begunMs) / 1_000);
    startCpu.push((await cpuSeconds(program.pid)) ?? Number.NaN);
  }
  print('topics, and the ratio', counts);
  print('seconds until all run', seconds);
  print('CPU seconds until all run', startCpu);
  await sleep(SETTLE_MS);
  const pids = programs.map(({ pid }) => pid);
  print('CPU at rest, % of one core', await usage(pids, MEASURED_MS));
  print('memory at rest, MB', pids.map(residentMb));
  for (const program of programs) {
    const [problem] = (await program.status()).problems ?? [];
    if (problem !== undefined) throw new Error(`the topics were not at rest: ${JSON.stringify(problem)}`);
  }
} finally {
  await Promise.all(programs.map((program) => program.stop()));
  for (const server of servers) server.kill();
}
