/**
 * Measures moves between two real brokers: the rate of a move that re-batches, beside that of a verbatim one, and how long a
 * cut-over stops the producers. `npm run bench:move -- 200000` uses a smaller backlog.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { classicApplications } from '../../scripts/pulsar/applications.js';
import { type Cluster, startNamed } from '../../scripts/pulsar/brokers.js';
import { ClassicClients } from '../../scripts/pulsar/classic-client.js';
import { runMoveStory } from '../../scripts/pulsar/move-story.js';
import { installProgram, ReplicatorProcess } from '../../scripts/pulsar/replicator.js';
import { rest } from '../../scripts/pulsar/rest.js';

const MESSAGES = Number(process.argv[2] ?? 600_000);
const MESSAGE_BYTES = 1_024;
const ROUNDS = 3;
const POLL_MS = 100;
const LIMIT_MS = 300_000;

/** The source has 6 partitions. */
const WAYS = { verbatim: { partitions: 3 }, rebatched: { partitions: 5, hash: 'java' } } as const;
type Way = keyof typeof WAYS;

/** The default limit on re-batching would decide the result. */
const NO_BUDGET = { budget: { bytesPerSecond: '100GB' } };

if (!(Number.isSafeInteger(MESSAGES) && MESSAGES >= 10_000)) {
  throw new Error(`the number of messages is ${process.argv[2]}: it must be a whole number of at least 10,000`);
}

/** Returns the messages per second, from the first copies on the destination to the last one. */
async function measure(
  [old, next]: readonly [Cluster, Cluster],
  topic: string,
  way: Way,
  round: number,
): Promise<number> {
  const as = `${topic}-${way}-${round}`;
  const moves = { [topic]: { from: old.name, to: next.name, as, ...WAYS[way] } };
  const isthmus = await ReplicatorProcess.start({ clusters: [old, next], more: { moves, ...NO_BUDGET } });
  try {
    let first: { atMs: number; count: number } | undefined;
    for (const endMs = performance.now() + LIMIT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
      const stats = await rest(next, 'GET', `persistent/${as}/partitioned-stats?perPartition=false`).catch(
        () => undefined,
      );
      const [atMs, count] = [performance.now(), (stats as { msgInCounter: number } | undefined)?.msgInCounter ?? 0];
      if (first !== undefined && count >= MESSAGES) return ((count - first.count) / (atMs - first.atMs)) * 1_000;
      // The first entries are barriers.
      if (count > MESSAGES / 100) first ??= { atMs, count };
    }
    throw new Error(`the move has not ended:\n${isthmus.log}`);
  } finally {
    await isthmus.stop();
    await rest(next, 'DELETE', `persistent/${as}/partitions?force=true`);
  }
}

async function compareRates(clusters: readonly [Cluster, Cluster], clients: ClassicClients): Promise<void> {
  const [old] = clusters;
  const topic = 'public/default/backlog';
  await rest(old, 'PUT', `persistent/${topic}/partitions`, 6);
  const source = classicApplications(clients, old, topic);
  await source.subscribe({ subscription: 'keep', type: 'Failover' });
  const { stored } = await source.produce({
    count: MESSAGES,
    keys: 1_000,
    paddingBytes: MESSAGE_BYTES,
    compression: 'lz4',
  });
  if (stored.length < MESSAGES) throw new Error(`the source has stored only ${stored.length} messages`);
  const rates: Record<Way, number[]> = { verbatim: [], rebatched: [] };
  // Round 0 warms the brokers up.
  for (let round = 0; round <= ROUNDS; round++) {
    for (const way of round % 2 === 0 ? (['verbatim', 'rebatched'] as const) : (['rebatched', 'verbatim'] as const)) {
      const rate = await measure(clusters, topic, way, round);
      console.log(`round ${round}, ${way}: ${Math.round(rate)} messages/s`);
      if (round > 0) rates[way].push(rate);
    }
  }
  const [verbatim = 0, rebatched = 0] = [rates.verbatim, rates.rebatched].map(
    (all) => all.sort((a, b) => a - b)[ROUNDS >> 1],
  );
  console.log(
    `medians: verbatim ${Math.round(verbatim)}, re-batched ${Math.round(rebatched)}; ratio ${(rebatched / verbatim).toFixed(2)}`,
  );
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

async function timeCutovers([old, next]: readonly [Cluster, Cluster], clients: ClassicClients): Promise<void> {
  for (const [way, move] of Object.entries(WAYS)) {
    const topic = `public/default/live-${way}`;
    await rest(old, 'PUT', `persistent/${topic}/partitions`, 6);
    const more = { moves: { [topic]: { from: old.name, to: next.name, ...move } } };
    let isthmus: ReplicatorProcess | undefined;
    const { producersStoppedMs, commandMs } = await runMoveStory({
      topic,
      source: classicApplications(clients, old, topic),
      destination: classicApplications(clients, next, topic),
      producer: { ratePerSecond: 5_000, paddingBytes: MESSAGE_BYTES, compression: 'lz4' },
      start: async () => (isthmus = await ReplicatorProcess.start({ clusters: [old, next], more })),
    }).finally(() => isthmus?.stop());
    console.log(
      `cut-over at 5,000 messages/s, ${way}: the command ran for ${seconds(commandMs)}, and the producer paused for ${seconds(producersStoppedMs)}`,
    );
  }
}

const uninstall = await installProgram();
const clients = await ClassicClients.start();
const brokers = await startNamed(['old', 'new'], (index) => ({ optimised: true, version: index === 0 ? 4 : 5 }));
try {
  const clusters = brokers.all as unknown as readonly [Cluster, Cluster];
  await compareRates(clusters, clients);
  await timeCutovers(clusters, clients);
} finally {
  await clients.stop();
  await brokers.stop();
  uninstall();
}
