/**
 * The replicating process of the demo. Three clusters on disk replicate a topic in all directions while their layouts change, and
 * one cluster is offline for a time. If the process is killed, the next one continues from the stored data. Exits with 1 if a
 * check fails.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSupervisor, defaultCodecs, type LayoutController, type Supervisor } from 'isthmus';
import { equalShapes, equalWidthSplits, shapeOf } from 'isthmus/core';
import { type Check, checkCluster, countCopies } from './checks.js';
import { type Cluster, describe, openClusters, TOPIC } from './cluster.js';
import { type FlightRecord, readFlights } from './flights.js';
import { Progress, printTable } from './screen.js';

const RECORDS = 200_000;
/** The number of records in one send. */
const SLICE = 1_000;
/** The index of the demo step that simulates a cluster outage. */
const OUTAGE = 2;
const BUDGET = { bytesPerSecond: 32 * 1024 * 1024, slots: 2 };
/** The re-batching rate limit while the replicators catch up after the simulated outage. */
const REPLAY_BUDGET = { ...BUDGET, bytesPerSecond: 1024 * 1024 };

const folder = process.argv[2] ?? 'demo-data';
const progress = new Progress();
// End this process when its parent ends.
const dieAlone = () => process.exit(1);
process.on('disconnect', dieAlone);

progress.say(`reading ${RECORDS.toLocaleString('en')} flights`);
const [records, codecs] = await Promise.all([readFlights(RECORDS), defaultCodecs()]);

// The three clusters start with different numbers of segments and buckets.
const { list: clusters, linkOf } = await openClusters(
  folder,
  {
    a: { segments: 1, buckets: 4 },
    b: { segments: 2, buckets: 2 },
    c: { segments: 3, buckets: 3 },
  },
  (cluster) => supervisor.exchangeHandler(cluster),
);
const [a, b, c] = clusters as [Cluster, Cluster, Cluster];
const linksOfC = [linkOf('a', 'c'), linkOf('b', 'c')];

const written = new Map<string, FlightRecord[]>(
  clusters.map(({ name }, i) => [name, records.filter((_, row) => row % clusters.length === i)]),
);
const slices = Math.ceil(RECORDS / clusters.length / SLICE);
const producers = new Map(
  clusters.map(({ name, topic }) => [name, topic.producer('flights', { compression: name === 'b' ? 'zstd' : 'lz4' })]),
);

// The layouts stay different during the first step.
const supervisor: Supervisor = createSupervisor(
  { clusters: clusters.map(({ ports }) => ports) },
  {
    topics: { [TOPIC]: { convergeLayouts: false } },
    codecs,
    budget: BUDGET,
    replicator: { cursorDelayMs: 100, retryMaxMs: 500 },
    controller: { retryMaxMs: 500 },
  },
);
const begun = performance.now();
const stageFile = join(folder, 'stage');
const first = stage();
// If the demo was restarted during the simulated outage, disconnect cluster `c` again.
if (first === OUTAGE || first === OUTAGE + 1) for (const link of linksOfC) link.isCut = true;
supervisor.start();
const directions = clusters.length * (clusters.length - 1);
while ([...supervisor.replicators()].length < directions) await sleep(5);
const replicators = Array.from(supervisor.replicators(), ({ replicator }) => replicator);

/** The steps of the demo. If the process is killed during a step, the next process starts this step again. */
const acts: readonly (readonly [what: string, act: (what: string) => Promise<void>])[] = [
  ['layouts differ', (what) => write(0, 0.2, what)],
  [
    'layouts become equal',
    async (what) => {
      await write(0.2, 0.35, what);
      await meet(clusters);
    },
  ],
  [
    'c is cut off, and b splits a segment',
    async (what) => {
      for (const link of linksOfC) link.isCut = true;
      (await controllerOf(b)).operate({
        type: 'split',
        segmentId: (await b.topic.loadLayout()).active[0]?.segmentId ?? 0,
      });
      await write(0.35, 0.6, what);
      await meet([a, b]);
    },
  ],
  [
    'c is back, and its backlog is replayed at a limited rate',
    async (what) => {
      supervisor.slowPath.configure(REPLAY_BUDGET);
      for (const link of linksOfC) link.isCut = false;
      await write(0.6, 0.7, what);
      await meet(clusters);
      await drained(what);
    },
  ],
  [
    'c raises the buckets of a segment',
    async (what) => {
      const controller = await controllerOf(c);
      const segment = (await c.topic.loadLayout()).active[1];
      const splits = equalWidthSplits(24);
      // A process that was killed during this step may have made the change, and a repeat would be refused.
      if (!splits.every((split) => segment?.entryBucketSplits.includes(split)))
        controller.operate({ type: 'rebucket', segmentId: segment?.segmentId ?? 0, splits });
      await write(0.7, 0.8, what);
      await meet(clusters);
      await drained(what);
    },
  ],
];
const convergesFrom = 1;
for (const [i, [what, act]] of acts.entries()) {
  if (i === convergesFrom) supervisor.change({ topics: { [TOPIC]: {} } });
  if (i >= first) {
    await act(`${what} (${await describe(clusters)})`);
    // Write a new file and rename it, so that the change is atomic.
    writeFileSync(`${stageFile}.new`, String(i + 1));
    renameSync(`${stageFile}.new`, stageFile);
  }
}
await drained('draining');
const rebatchedBefore = sum('rebatchedEntries');
const verbatimBefore = sum('verbatimEntries');
await write(0.8, 1, `layouts are equal (${await describe(clusters)})`);
await drained('draining');
const seconds = (performance.now() - begun) / 1000;
await supervisor.stop();

progress.say('reading every cluster back');
const checks: Check[] = (await Promise.all(clusters.map((cluster) => checkCluster(cluster, written, codecs)))).flat();
const copies = await Promise.all(clusters.map(countCopies));
const rebatchedAfter = sum('rebatchedEntries') - rebatchedBefore;
const verbatimAfter = sum('verbatimEntries') - verbatimBefore;
checks.push({
  name: 'entries are copied unchanged after the layouts are equal',
  passed: rebatchedAfter === 0 && verbatimAfter > 0,
  detail: `${verbatimAfter} entries verbatim, ${rebatchedAfter} re-batched`,
});
const lives = Number(process.env.ISTHMUS_DEMO_LIVES ?? 1);
progress.end();

printTable(
  ['stored on', 'of', 'verbatim', 'parts', 'MB'],
  clusters.flatMap(({ name }, i) =>
    [...(copies[i] ?? [])].map(([origin, { verbatim, parts, bytes }]) => [
      name,
      origin,
      verbatim,
      parts,
      (bytes / 1e6).toFixed(1),
    ]),
  ),
);
const throttledMs = sum('throttledMs');
const duplicates = replicators.reduce(
  (total, replicator) => total + Object.values(replicator.status().counters.duplicates).reduce((n, m) => n + m, 0),
  0,
);
const found = sum('foundStored');
console.log(
  `\nin the last of ${lives} processes, ${seconds.toFixed(1)} s: ${sum('skipped').toLocaleString('en')} entries skipped as replicated, ` +
    `${found} found stored by an earlier process and ${duplicates} sent again after the kills, ` +
    `${(throttledMs / 1000).toFixed(1)} s of waiting for the slow-path budget (${REPLAY_BUDGET.bytesPerSecond / 2 ** 20} MiB/s)\n`,
);
for (const { name, passed, detail } of checks) console.log(`${passed ? 'passed' : 'FAILED'}  ${name} (${detail})`);
const failed = checks.filter(({ passed }) => !passed).length;
console.log(`${checks.length - failed} checks passed, ${failed} failed`);
for (const cluster of clusters) await cluster.stop();
if (failed === 0) rmSync(folder, { recursive: true, force: true });
process.off('disconnect', dieAlone);
process.disconnect?.();
process.exitCode = failed === 0 ? 0 : 1;

/** The number of demo steps already completed, read from disk so that a restarted demo can resume. */
function stage(): number {
  try {
    return Number(readFileSync(stageFile, 'utf8'));
  } catch {
    return 0;
  }
}

/**
 * Produces a part of each cluster's records. `from` and `to` are fractions of the total, 0 to 1. Each send has a number, so the
 * broker ignores those that a killed process has stored already.
 */
async function write(from: number, to: number, what: string): Promise<void> {
  for (let slice = Math.floor(slices * from); slice < Math.floor(slices * to); slice++) {
    const first = slice * SLICE;
    for (const [name, producer] of producers) {
      const messages = (written.get(name) ?? []).slice(first, first + SLICE).map(({ key, value }, i) => {
        return { partitionKey: key, payload: value, sequenceId: BigInt(first + i) };
      });
      await producer.send(messages, { sequence: slice + 1 });
    }
    show(what, slice / slices);
  }
}

/** Waits until the layout controller of a cluster has loaded the layout. */
async function controllerOf({ name }: Cluster): Promise<LayoutController> {
  for (; ; await sleep(5)) {
    const controller = supervisor.topic(TOPIC)?.controller(name);
    if (controller?.status() !== undefined) return controller;
  }
}

/** Waits until these clusters have the same segments and buckets. */
async function meet(some: readonly Cluster[]): Promise<void> {
  for (; ; await sleep(5)) {
    const [one, ...others] = await Promise.all(some.map(async ({ topic }) => shapeOf(await topic.loadLayout())));
    if (others.every((other) => one && equalShapes(one, other))) return;
  }
}

/** Waits until all that is written is replicated, and shows the progress meanwhile. */
async function drained(what: string): Promise<void> {
  const showing = setInterval(() => show(what, undefined), 20);
  await supervisor.untilReplicated(TOPIC).finally(() => clearInterval(showing));
}

function show(what: string, part: number | undefined): void {
  progress.show(what, part, sum('verbatimEntries'), sum('rebatchedEntries'));
  process.send?.({ what, part });
}

function sum(counter: 'verbatimEntries' | 'rebatchedEntries' | 'foundStored' | 'skipped' | 'throttledMs'): number {
  return replicators.reduce((total, replicator) => {
    const { counters } = replicator.status();
    return total + (counter === 'skipped' ? (counters.skipped.replicated ?? 0) : counters[counter]);
  }, 0);
}
