/** Three clusters of the last release get stores with tags and today's code, one after the other. */
import { expect, it, onTestFinished } from 'vitest';
import { LAST_RELEASE, VERSIONS } from '../../scripts/releases.js';
import { upTo } from '../project/examples/tutorial/network.js';
import { FORMAT } from '../replication/cluster/stage.js';
import { type Cluster, libraryOf, newNetwork, TODAY } from './mixed-clusters.js';

const RELEASED = await libraryOf(LAST_RELEASE);
const VERSION = VERSIONS[LAST_RELEASE];

async function started() {
  const network = newNetwork({ east: RELEASED, west: RELEASED, north: RELEASED });
  const { all, pass } = network;
  let round = 0;
  onTestFinished(() => {
    for (const cluster of all) cluster.stop();
  });
  for (const cluster of all) await cluster.create('orders', [0x8000]);
  for (const cluster of all) cluster.start();
  return {
    ...network,
    async traffic(rounds: number, producers: readonly Cluster[] = all): Promise<void> {
      for (const end = round + rounds; round < end; round++) {
        for (const cluster of producers) cluster.produce('orders', round);
        await pass(4);
      }
    },
  };
}

function upgrade(cluster: Cluster): void {
  cluster.library = TODAY;
  Object.assign(cluster.store, { keepsTags: true, life: `of-${cluster.name}` });
  cluster.start();
}

function newConsumer() {
  const consumer = { token: undefined as string | undefined, messages: [] as string[], notices: [] as unknown[] };
  async function readOn({ store, name }: Cluster): Promise<void> {
    for (let isAtEnd = false; !isAtEnd;) {
      const page = await TODAY.readTopic(store, 'orders', {
        cluster: name,
        format: FORMAT,
        token: consumer.token,
        maxBatches: 7,
      });
      consumer.token = page.token;
      consumer.messages.push(...page.batches.flatMap((batch) => batch.split(',')));
      consumer.notices.push(...page.gaps, ...(page.mayRepeat ? ['mayRepeat'] : []));
      isAtEnd = page.isAtEnd;
    }
  }
  return Object.assign(consumer, { readOn });
}

it(`an upgrade from ${VERSION} under traffic repeats and misses nothing, on each cluster and for its consumer`, async () => {
  const { all, traffic, pass } = await started();
  const consumers = new Map<Cluster, ReturnType<typeof newConsumer>>();
  await traffic(20);
  for (const cluster of all) {
    upgrade(cluster);
    consumers.set(cluster, newConsumer());
    for (let i = 0; i < 2; i++) {
      await traffic(10);
      for (const [home, consumer] of consumers) await consumer.readOn(home);
      await pass(5_000);
    }
  }
  await pass(60_000);

  for (const [cluster, consumer] of consumers) {
    await consumer.readOn(cluster);
    expect(cluster.rounds('orders')).toEqual({ east: upTo(80), west: upTo(80), north: upTo(80) });
    expect(cluster.store.batches('orders').findLast(({ isCopy }) => isCopy)?.tag).toMatch(/^(east|west|north),/);
    expect(consumer.messages.toSorted()).toEqual(cluster.store.data('orders').join().split(',').toSorted());
    expect([consumer.notices, cluster.codes(), cluster.replication.status().problems]).toEqual([[], [], []]);
  }
});

it(`sendCopiesOf repeats no copy that a peer has stored under ${VERSION}, and brings the later ones`, async () => {
  const { east, west, north, traffic, pass, settle } = await started();
  for (const cluster of [east, west]) upgrade(cluster);
  await traffic(20, [east]);
  await pass(5_000);
  north.stop();
  await traffic(20, [east]);
  await pass(5_000);
  east.stop();
  north.start();
  const send = async () => (await settle(west.replication.sendCopiesOf('east', { peer: 'north' })))[0];
  expect(await send()).toMatchObject({ isComplete: false, problems: [expect.stringContaining('upgrade the peer')] });

  upgrade(north);

  expect(await send()).toMatchObject({ isComplete: true, copies: 40 });
  expect(north.rounds('orders')).toEqual({ east: upTo(40) });
});

it(`a peer of ${VERSION} gets no topic that a rule excludes, and the others as before`, async () => {
  const { east, west, north, all, traffic, pass, settle } = await started();
  await traffic(10);
  upgrade(east);
  await settle(east.replication.addPeer('north', { ...east.peer('north'), topics: (name) => name === 'orders' }));
  north.stop();
  west.stop();
  north.start(['east']);
  await east.create('private');
  east.produce('private', 0);
  await traffic(10, [east]);
  await pass(60_000);

  expect(north.store.names()).toEqual(['orders']);
  expect(north.rounds('orders').east).toEqual(upTo(20));
  expect(all.flatMap((cluster) => cluster.codes()).filter((code) => code !== 'unreachable')).toEqual([]);
});
