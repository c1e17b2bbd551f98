/**
 * Measures moves between two real brokers: the rate of a move that re-batches, beside that of a verbatim one, and how long a
 * cut-over stops the producers. `npm run measure -- move 200000` uses a smaller backlog.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { classicApplications } from '../../scripts/real-brokers/applications.js';
import { type Broker, startNamed } from '../../scripts/real-brokers/brokers.js';
import { ClassicClients } from '../../scripts/real-brokers/classic-client.js';
import { runMoveStory } from '../../scripts/real-brokers/move-story.js';
import { installProgram, ReplicatorProcess } from '../../scripts/real-brokers/replicator.js';
import { rest } from '../../scripts/real-brokers/rest.js';
import { median } from '../harness.js';
import { cpuSeconds } from './cpu.js';
import { Network } from './network.js';

const MESSAGES = Number(process.argv[2] ?? 600_000);
const MESSAGE_BYTES = 1_024;
const ROUNDS = 3;
const ROUND_TRIP_MS = 80;
const POLL_MS = 50;
const LIMIT_MS = 300_000;

/** The source has 6 partitions. */
const WAYS = { verbatim: { partitions: 3 }, rebatched: { partitions: 5, hash: 'java' } } as const;
type Way = keyof typeof WAYS;

/** The default limit on re-batching would decide the result. */
const NO_BUDGET = { budget: { bytesPerSecond: '100GB', slots: 8 } };

if (!(Number.isSafeInteger(MESSAGES) && MESSAGES >= 10_000)) {
  throw new Error(`the number of messages is ${process.argv[2]}: it must be a whole number of at least 10,000`);
}

type Brokers = readonly [old: Broker, next: Broker];
type Routes = Readonly<Record<number, number>> | undefined;

const BACKLOG = 'public/default/backlog';
let destinations = 0;

/** Returns the messages per second, and the CPU seconds of isthmus and both brokers, from the first copies to the last one. */
async function measure([old, next]: Brokers, way: Way, routes: Routes): Promise<readonly number[]> {
  const as = `${BACKLOG}-${destinations++}`;
  const more = { moves: { [BACKLOG]: { from: old.name, to: next.name, as, ...WAYS[way] } }, ...NO_BUDGET };
  const isthmus = await ReplicatorProcess.start({ clusters: [old, next], more, ...(routes && { routes }) });
  const cpu = () => Promise.all([isthmus, old, next].map(async ({ pid }) => (await cpuSeconds(pid)) ?? Number.NaN));
  try {
    let first: { atMs: number; count: number; cpu: readonly number[] } | undefined;
    for (const endMs = performance.now() + LIMIT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
      const stats = await rest(next, 'GET', `persistent/${as}/partitioned-stats?perPartition=false`).catch(
        () => undefined,
      );
      const [atMs, count] = [performance.now(), (stats as { msgInCounter: number } | undefined)?.msgInCounter ?? 0];
      if (first !== undefined && count >= MESSAGES) {
        const used = (await cpu()).map((total, i) => total - (first?.cpu[i] ?? Number.NaN));
        return [((count - first.count) / (atMs - first.atMs)) * 1_000, ...used];
      }
      // The first entries are barriers.
      if (count > MESSAGES / 100) first ??= { atMs, count, cpu: await cpu() };
    }
    throw new Error(`the move has not ended:\n${isthmus.log}`);
  } finally {
    await isthmus.stop();
    await rest(next, 'DELETE', `persistent/${as}/partitions?force=true`);
  }
}

async function writeBacklog(old: Broker, clients: ClassicClients): Promise<void> {
  await rest(old, 'PUT', `persistent/${BACKLOG}/partitions`, 6);
  const source = classicApplications(clients, old, BACKLOG);
  await source.subscribe({ subscription: 'keep', type: 'Failover' });
  const load = { count: MESSAGES, keys: 1_000, paddingBytes: MESSAGE_BYTES, compression: 'lz4' } as const;
  const { stored } = await source.produce(load);
  if (stored.length < MESSAGES) throw new Error(`the source has stored only ${stored.length} messages`);
}

function describe([rate = 0, ...cpu]: readonly number[]): string {
  const used = cpu.map((one) => one.toFixed(1)).join(', ');
  return `${Math.round(rate)} messages/s; CPU seconds of isthmus, source and destination: ${used}`;
}

function medians(rounds: readonly (readonly number[])[]): readonly number[] {
  return (rounds[0] ?? []).map((_, i) => median(rounds.map((round) => round[i] ?? Number.NaN)));
}

async function compareRates(brokers: Brokers, title: string, warmUps: number, routes?: Routes): Promise<void> {
  const results: Record<Way, (readonly number[])[]> = { verbatim: [], rebatched: [] };
  for (let round = 1 - warmUps; round <= ROUNDS; round++) {
    for (const way of round % 2 === 0 ? (['verbatim', 'rebatched'] as const) : (['rebatched', 'verbatim'] as const)) {
      const result = await measure(brokers, way, routes);
      console.log(`  ${round > 0 ? `round ${round}` : 'warm-up'}, ${way}: ${describe(result)}`);
      if (round > 0) results[way].push(result);
    }
  }
  const [verbatim, rebatched] = [medians(results.verbatim), medians(results.rebatched)];
  console.log(`${title}, verbatim: ${describe(verbatim)}\n${title}, re-batched: ${describe(rebatched)}`);
  console.log(`${title}, ratio: ${((rebatched[0] ?? 0) / (verbatim[0] ?? 0)).toFixed(2)}`);
}

async function compareOverLink(brokers: Brokers): Promise<void> {
  const network = new Network();
  try {
    const routes: Record<number, number> = {};
    for (const url of [brokers[1].serviceUrl, brokers[1].adminUrl]) {
      const port = Number(new URL(url).port);
      routes[port] = await network.relayTo(port);
    }
    await network.setRoundTrip(ROUND_TRIP_MS);
    await compareRates(brokers, `round trip of ${ROUND_TRIP_MS} ms`, 0, routes);
  } finally {
    await network.stop();
  }
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

async function timeCutovers([old, next]: Brokers, clients: ClassicClients): Promise<void> {
  for (const [way, move] of Object.entries(WAYS)) {
    const topic = `public/default/live-${way}`;
    await rest(old, 'PUT', `persistent/${topic}/partitions`, 6);
    const more = { moves: { [topic]: { from: old.name, to: next.name, ...move } } };
    let isthmus: ReplicatorProcess | undefined;
    const { producersStoppedMs, commandMs, output } = await runMoveStory({
      topic,
      source: classicApplications(clients, old, topic),
      destination: classicApplications(clients, next, topic),
      producer: { ratePerSecond: 5_000, paddingBytes: MESSAGE_BYTES, compression: 'lz4' },
      start: async () => (isthmus = await ReplicatorProcess.start({ clusters: [old, next], more })),
    }).finally(() => isthmus?.stop());
    console.log(
      `cut-over at 5,000 messages/s, ${way}: the command ran for ${seconds(commandMs)}, of that ${/stopped (\S+ s) ago/.exec(output)?.[1]} with the fence, and the producer paused for ${seconds(producersStoppedMs)}`,
    );
  }
}

const uninstall = await installProgram();
const clients = await ClassicClients.start();
const brokers = await startNamed(['old', 'new'], (index) => ({ optimised: true, version: index === 0 ? 4 : 5 }));
try {
  const clusters = brokers.all as unknown as Brokers;
  await writeBacklog(clusters[0], clients);
  await compareRates(clusters, 'no delay', 2);
  await compareOverLink(clusters);
  await timeCutovers(clusters, clients);
} finally {
  await clients.stop();
  await brokers.stop();
  uninstall();
}
