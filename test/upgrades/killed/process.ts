/** Carries out some steps on two clusters, each with the code of one version. Then it reports, and waits to be killed. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerTopic, Consumer } from 'isthmus/adapters/storage';

export interface Job {
  /** The URL of a PostgreSQL server, or a folder for LMDB. */
  readonly place: string;
  /** For each cluster: the name or URL of its entry points, with `*` for the folder of one. */
  readonly east: string;
  readonly west: string;
  readonly steps: readonly (keyof typeof STEPS)[];
}

/** The number of messages that the source has got so far, and those that this process has consumed on the destination. */
export interface Outcome {
  readonly sent: number;
  readonly received: readonly number[];
}

type Sdk = typeof import('isthmus') &
  Pick<typeof import('isthmus/core'), 'mergeSegments'> &
  typeof import('isthmus/adapters/http') &
  typeof import('isthmus/adapters/lmdb') &
  typeof import('isthmus/adapters/postgres') &
  typeof import('isthmus/adapters/storage');

const job = JSON.parse(process.argv[2] ?? '') as Job;
process.on('disconnect', () => process.exit());

async function open(cluster: 'east' | 'west', remotes: readonly string[]) {
  const isPostgres = job.place.startsWith('postgres:');
  const folders = ['', '/core', '/adapters/http', '/adapters/storage', `/adapters/${isPostgres ? 'postgres' : 'lmdb'}`];
  const sdk: Sdk = Object.assign(
    {},
    ...(await Promise.all(folders.map((one) => import(job[cluster].replace('/*', one))))),
  );
  const storage = await (isPostgres
    ? sdk.openPostgresStorage({ url: job.place, schema: cluster })
    : sdk.lmdbStorage(`${job.place}/${cluster}`));
  const topic = await (await sdk.openBroker(storage, { cluster, remotes, maxReplicaLagMs: 0 })).createTopic('orders');
  return { sdk, topic, consumer: await topic.subscribe('app') };
}

const east = await open('east', ['west']);
const west = await open('west', []);
const producer = east.topic.producer('app');
const received: number[] = [];
const handler = west.sdk.createHttpExchangeHandler({
  cluster: 'west',
  credentials: { east: 'token' },
  handler: west.sdk.createExchangeHandler(() => undefined),
  copies: () => west.topic.copyStore(),
});

function replicate(cursorDelayMs: number) {
  const peer = { url: 'http://127.0.0.1', token: 'token' };
  const fetch: typeof globalThis.fetch = (url, call) => handler(new Request(url, call));
  const remote = east.sdk.createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer, fetch });
  const ports = { source: east.topic.source('west'), cursors: east.topic.cursors('west'), remote };
  const replicator = east.sdk.createReplicator(ports, { codecs: {}, cursorDelayMs });
  replicator.start();
  return replicator;
}

async function produce(): Promise<void> {
  const first = await producer.lastSequence();
  for (let n = first; n < first + 10; n++)
    await producer.send([{ partitionKey: `key ${n % 5}`, payload: Buffer.from(`${n}`) }], { sequence: n + 1 });
}

async function consume(consumer: Consumer, numbers: number[]): Promise<void> {
  while ((await consumer.backlog()) > 0) {
    const { messages, acknowledge } = await consumer.receive();
    numbers.push(...messages.map(({ payload }) => Number(Buffer.from(payload))));
    await acknowledge();
  }
}

async function split(topic: BrokerTopic): Promise<void> {
  await topic.split((await topic.loadLayout()).active[0]?.segmentId ?? 0);
}

async function merge({ sdk, topic }: typeof east): Promise<void> {
  const layout = await topic.loadLayout();
  const [left = 0, right = 0] = layout.active.map(({ segmentId }) => segmentId);
  await topic.layoutHost().store.commit(layout.epoch, sdk.mergeSegments(layout, left, right, { nowMs: Date.now() }));
}

async function prune(topic: BrokerTopic): Promise<void> {
  for (await topic.prune(); (await topic.loadLayout()).segments.size > 1; await topic.prune()) await sleep(20);
}

const STEPS = {
  split: () => split(west.topic),
  merge: () => merge(west).then(() => prune(west.topic)),
  /** Replicates everything, and leaves the source with the cursors of three more pruned segments. */
  async catchUp() {
    await split(east.topic);
    await produce();
    await merge(east);
    const replicator = replicate(1);
    await replicator.untilReplicated();
    await consume(east.consumer, []);
    await prune(east.topic);
    const { losses, stepBacks } = replicator.status();
    if (losses?.length || stepBacks?.length) throw new Error('the replicator reports a loss or a restore');
    await replicator.stop();
    await consume(west.consumer, received);
  },
  /** Leaves a replicator running whose last copies no cursor knows. */
  async copy() {
    const count = received.length + 10;
    await produce();
    replicate(3_600_000);
    for (; received.length < count; await sleep(20)) await consume(west.consumer, received);
  },
};

for (const step of job.steps) await STEPS[step]();
process.send?.({ sent: await producer.lastSequence(), received } satisfies Outcome);
