/**
 * Three processes of the tutorial's broker replicate real flights with `replicateCluster`, through splits, an outage and two kills.
 * Exits with 1 if a check fails. The stores and the logs of the clusters then stay in `demo-data`.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { until } from '../tutorial/steps/helpers.js';
import { type ClusterProcess, planClusters } from '../tutorial/steps/processes.js';
import { type Check, checkConsumed } from './checks.js';
import { Clients, messageOf, TOPIC } from './clients.js';
import { readFlights } from './flights.js';
import { figure, showProgress, tell } from './screen.js';

const FOLDER = 'demo-data';
const SERVER = new URL('./server.ts', import.meta.url);
const FLIGHTS = 90_000;
/** In each step, each producer makes this many requests. */
const REQUESTS_PER_STEP = 10;

interface Cluster extends ClusterProcess {
  readonly clients: Clients;
}

interface Copies {
  readonly verbatim: number;
  readonly rebatched: number;
}

tell(`Producers write ${figure(FLIGHTS)} flights to three clusters, which replicate to each other.`);
tell('Each cluster is a process with its own folder. It divides the topic by key into logs, its segments.');
tell('A batch that fits one segment of its destination is copied verbatim. Any other is re-batched.\n');
showProgress('reading the flights');
const unwritten = (await readFlights(FLIGHTS)).map(messageOf);

rmSync(FOLDER, { recursive: true, force: true });
mkdirSync(FOLDER);
const processOf = await planClusters(FOLDER, ['east', 'west', 'north'], SERVER);
const east = clusterOf('east');
const west = clusterOf('west');
const north = clusterOf('north');
const all = [east, west, north];

let checks: Check[];
try {
  checks = await tellStory();
} finally {
  await Promise.all(all.map((cluster) => cluster.kill()));
}

for (const { name, passed, detail } of checks) tell(`${passed ? 'passed' : 'FAILED'}  ${name} (${detail})`);
const failed = checks.filter(({ passed }) => !passed).length;
tell(`${checks.length - failed} checks passed, ${failed} failed`);
if (failed === 0) rmSync(FOLDER, { recursive: true });
else process.exitCode = 1;

async function tellStory(): Promise<Check[]> {
  showProgress('starting the clusters');
  await Promise.all(all.map((cluster) => cluster.start()));

  tell('1. East creates the topic, and isthmus creates it on the other clusters. All three take writes.');
  await east.broker.createTopic(TOPIC);
  await untilEqualSegments(all);
  await write(all);

  tell('2. West splits a segment. The others follow, without a leader.');
  await split(west);
  await write(all);
  await untilEqualSegments(all);
  tell(`   Segments: ${await segmentCounts(all)}.`);

  tell('3. kill -9 of north, right after its last write. During its outage, the others write and split again.');
  await write(all);
  await north.kill();
  await write([east, west]);
  await split(east);
  await untilEqualSegments([east, west]);
  tell(`   Segments: ${await segmentCounts([east, west])}.`);

  tell('4. North starts again from its disk. The backlog for north was written for other segments.');
  await north.start();
  await write(all);

  tell('5. kill -9 of east, right after its last write. It starts again at once, and all catch up.');
  await east.kill();
  await east.start();
  await untilSettled();
  const before = await countCopies();
  tell(`   Segments: ${await segmentCounts(all)}.`);
  tell(`   The running processes have sent ${textOf(before)}.`);

  tell('6. The producers write the last flights. The segments are equal now, so every batch fits.');
  while (unwritten.length > 0) await write(all);
  await untilSettled();
  const after = await countCopies();
  const last = { verbatim: after.verbatim - before.verbatim, rebatched: after.rebatched - before.rebatched };

  tell('7. The demo compares what each consumer has got with what the producers have written.\n');
  const written = new Map(all.map(({ name, clients }) => [name, clients.written]));
  return [
    ...all.flatMap(({ name, clients }) => checkConsumed(name, written, clients.consumed)),
    {
      name: 'with equal segments, nothing is re-batched',
      passed: last.verbatim > 0 && last.rebatched === 0,
      detail: textOf(last),
    },
  ];
}

function clusterOf(name: string): Cluster {
  const clusterProcess = processOf(name);
  return { ...clusterProcess, clients: new Clients(clusterProcess.broker, unwritten) };
}

/** Each consumer reads, and then each producer writes. A kill can thus follow while copies are under way. */
async function write(clusters: readonly Cluster[]): Promise<void> {
  for (let request = 0; request < REQUESTS_PER_STEP && unwritten.length > 0; request++) {
    showProgress(`${figure(FLIGHTS - unwritten.length)} flights are written`);
    await Promise.all(clusters.map(({ clients }) => clients.consume()));
    await Promise.all(clusters.map(({ clients }) => clients.produce()));
  }
}

async function split({ broker }: Cluster): Promise<void> {
  const [segmentId = 0] = (await broker.segments(TOPIC)).activeIds;
  await broker.changeLayout(TOPIC, { type: 'split', segmentId });
}

/** A request for the segments fails while its cluster lacks the topic. */
async function untilEqualSegments(clusters: readonly Cluster[]): Promise<void> {
  await until(async () => {
    const found = await Promise.all(clusters.map(({ broker }) => broker.segments(TOPIC).catch(() => undefined)));
    return found.every((segments) => segments !== undefined && segments.shape === found[0]?.shape);
  });
}

/** Waits until all clusters have the same segments, and each consumer has read all that is written. */
async function untilSettled(): Promise<void> {
  showProgress('catching up');
  await untilEqualSegments(all);
  // The request has a timeout of a few seconds, which a backlog can exceed.
  await until(async () => {
    const waits = await Promise.allSettled(all.map(({ broker }) => broker.untilAllCopied()));
    return waits.every(({ status }) => status === 'fulfilled');
  });
  await Promise.all(all.map(({ clients }) => clients.consume()));
}

/** For example `east 2, west 2`. */
async function segmentCounts(clusters: readonly Cluster[]): Promise<string> {
  const texts = clusters.map(async ({ name, broker }) => `${name} ${(await broker.segments(TOPIC)).activeIds.length}`);
  return (await Promise.all(texts)).join(', ');
}

/** A process counts its copies from its start. */
async function countCopies(): Promise<Copies> {
  const total = { verbatim: 0, rebatched: 0 };
  for (const { broker } of all) {
    for (const { verbatim, rebatched } of (await broker.status()).peers) {
      total.verbatim += verbatim.copies;
      total.rebatched += rebatched.copies;
    }
  }
  return total;
}

function textOf({ verbatim, rebatched }: Copies): string {
  return `${figure(verbatim)} batches verbatim, and ${figure(rebatched)} re-batched`;
}
