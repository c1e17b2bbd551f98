/**
 * Three clusters on the SQLite store and the HTTP transport replicate real flights, through splits, an outage and two kills.
 * Exits with 1 if a check fails. The stores and the logs of the clusters then stay in `demo-data`.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createLayout, createTopic, formatShape, shapeOf } from 'isthmus/replication';
import { openSqliteStore, type ReadyStore } from 'isthmus/replication/sqlite';
import { until } from '../tutorial/steps/helpers.js';
import { type Check, checkConsumed } from './checks.js';
import { Clients, messageOf, TOPIC } from './clients.js';
import { readFlights } from './flights.js';
import { codec, type HashedMessage } from './messages.js';
import { Replicator } from './replicator.js';
import { figure, showProgress, tell } from './screen.js';

const FOLDER = 'demo-data';
const FLIGHTS = 90_000;
/** In each step, each producer makes this many writes. */
const WRITES_PER_STEP = 10;

interface Cluster {
  readonly name: string;
  readonly store: ReadyStore<HashedMessage>;
  readonly replicator: Replicator;
  readonly clients: Clients;
}

interface Copies {
  readonly verbatim: number;
  readonly rebatched: number;
}

tell(`Producers write ${figure(FLIGHTS)} flights to three clusters, which replicate to each other.`);
tell(
  'Each cluster is a SQLite file, and a process that sends over HTTP. It divides the topic by key into logs, its segments.',
);
tell('A batch that fits one segment of its destination is copied verbatim. Any other is re-batched.\n');
showProgress('reading the flights');
const unwritten = (await readFlights(FLIGHTS)).map(messageOf);

rmSync(FOLDER, { recursive: true, force: true });
mkdirSync(FOLDER);
const tokens = { east: randomUUID(), west: randomUUID(), north: randomUUID() };
const east = await openCluster('east');
const west = await openCluster('west');
const north = await openCluster('north');
const all = [east, west, north];

let checks: Check[];
try {
  checks = await tellStory();
} finally {
  await Promise.all(all.map(({ replicator }) => replicator.kill()));
  await Promise.all(all.map(({ store }) => store.close()));
}

for (const { name, passed, detail } of checks) tell(`${passed ? 'passed' : 'FAILED'}  ${name} (${detail})`);
const failed = checks.filter(({ passed }) => !passed).length;
tell(`${checks.length - failed} checks passed, ${failed} failed`);
if (failed === 0) rmSync(FOLDER, { recursive: true });
else process.exitCode = 1;

async function tellStory(): Promise<Check[]> {
  showProgress('starting the clusters');
  await start(all);

  tell('1. East creates the topic, and isthmus creates it on the other clusters. All three take writes.');
  await createTopic(east.store, TOPIC, createLayout({ segments: 1, buckets: 1, nowMs: Date.now() }));
  await untilEqualSegments(all);
  await write(all);

  tell('2. West splits a segment. The others follow, without a leader.');
  await split(west);
  await write(all);
  await untilEqualSegments(all);
  tell(`   Segments: ${await segmentCounts(all)}.`);

  tell('3. kill -9 of north, right after its last write. During its outage, the others write and split again.');
  await write(all);
  await north.replicator.kill();
  await write([east, west]);
  await split(east);
  await untilEqualSegments([east, west]);
  tell(`   Segments: ${await segmentCounts([east, west])}.`);

  tell('4. North starts again from its disk. The backlog for north was written for other segments.');
  await start([north]);
  await write(all);

  tell('5. kill -9 of east, right after its last write. It starts again at once, and all catch up.');
  await east.replicator.kill();
  await start([east]);
  const before = await untilSettled();
  tell(`   Segments: ${await segmentCounts(all)}.`);
  tell(`   The running processes have sent ${textOf(before)}.`);

  tell('6. The producers write the last flights. The segments are equal now, so every batch fits.');
  while (unwritten.length > 0) await write(all);
  const after = await untilSettled();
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

async function openCluster(name: string): Promise<Cluster> {
  const file = join(FOLDER, `${name}.db`);
  const store = await openSqliteStore<HashedMessage>(file, { codec });
  return { name, store, replicator: new Replicator(name, file, tokens), clients: new Clients(store, unwritten) };
}

/** Starts these processes, and gives all clusters the present addresses of their peers. */
async function start(clusters: readonly Cluster[]): Promise<void> {
  await Promise.all(clusters.map(({ replicator }) => replicator.start()));
  for (const cluster of all) {
    for (const { name, replicator } of all.filter((other) => other !== cluster)) {
      await cluster.replicator.run({ type: 'addPeer', name, url: replicator.url });
    }
  }
}

/** Each consumer reads, and then each producer writes. A kill can thus follow while copies are under way. */
async function write(clusters: readonly Cluster[]): Promise<void> {
  for (let count = 0; count < WRITES_PER_STEP && unwritten.length > 0; count++) {
    showProgress(`${figure(FLIGHTS - unwritten.length)} flights are written`);
    await Promise.all(clusters.map(({ clients }) => clients.consume()));
    await Promise.all(clusters.map(({ clients }) => clients.produce()));
  }
}

async function split({ clients, replicator }: Cluster): Promise<void> {
  const segmentId = (await clients.layout())?.active[0]?.segmentId ?? 0;
  await replicator.run({ type: 'split', topic: TOPIC, segmentId });
}

async function untilEqualSegments(clusters: readonly Cluster[]): Promise<void> {
  await until(async () => {
    const layouts = await Promise.all(clusters.map(({ clients }) => clients.layout()));
    const shapes = layouts.map((layout) => layout && formatShape(shapeOf(layout)));
    return shapes.every((shape) => shape !== undefined && shape === shapes[0]);
  });
}

/**
 * Waits until all clusters have the same segments, and each consumer has read all that is written. Returns the copies that the running
 * processes have sent since their starts.
 */
async function untilSettled(): Promise<Copies> {
  showProgress('catching up');
  await untilEqualSegments(all);
  const statuses = await Promise.all(all.map(({ replicator }) => replicator.run({ type: 'untilAllCopied' })));
  await Promise.all(all.map(({ clients }) => clients.consume()));

  const total = { verbatim: 0, rebatched: 0 };
  for (const { verbatim, rebatched } of statuses.flatMap(({ peers }) => peers)) {
    total.verbatim += verbatim.copies;
    total.rebatched += rebatched.copies;
  }
  return total;
}

/** For example `east 2, west 2`. */
async function segmentCounts(clusters: readonly Cluster[]): Promise<string> {
  const texts = clusters.map(async ({ name, clients }) => `${name} ${(await clients.layout())?.active.length}`);
  return (await Promise.all(texts)).join(', ');
}

function textOf({ verbatim, rebatched }: Copies): string {
  return `${figure(verbatim)} batches verbatim, and ${figure(rebatched)} re-batched`;
}
