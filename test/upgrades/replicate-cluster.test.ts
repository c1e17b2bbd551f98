/** Continues on the stores that `replicateCluster` of a release has left. write-replicate-cluster.mjs has their stories. */
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RELEASES, type Release } from '../../scripts/releases.js';
import { formatProgress, parseProgress } from '../../src/replication/send-queue/loop/progress-format.js';
import { type Cluster, newNetwork, TODAY } from './mixed-clusters.js';
import { fillStore, type SampleStore } from './sample-stores.js';

interface Sample {
  readonly atMs: number;
  readonly stores: Readonly<Record<'east' | 'west', SampleStore>>;
  readonly backups?: { readonly west: SampleStore };
}

const ORDERS = { name: 'orders', generation: 0 };
const MINUTE_MS = 60_000;

function samplesOf(release: Release): Readonly<Record<string, Sample>> {
  const file = new URL(`../fixtures/releases/${release}/replicate-cluster.json`, import.meta.url);
  return JSON.parse(readFileSync(file, 'utf8'));
}

function openSample(release: Release, story: string, life: string | undefined) {
  const { atMs, stores, backups } = samplesOf(release)[story] ?? expect.unreachable(`there is no story ${story}`);
  const network = newNetwork({ east: TODAY, west: TODAY }, atMs + MINUTE_MS);
  for (const name of ['east', 'west'] as const) {
    fillStore(network[name], stores[name]);
    network[name].store.life = life;
    onTestFinished(() => network[name].stop());
  }
  return { ...network, backups };
}

function expectQuiet(...clusters: readonly Cluster[]): void {
  for (const cluster of clusters) {
    expect(cluster.reports.map(String), cluster.name).toEqual([]);
    expect(cluster.replication.status(), cluster.name).toMatchObject({ health: 'healthy', problems: [] });
  }
}

it.each(RELEASES.slice(13))('the progress of release %s is written again with each of its fields', (release) => {
  const records = Object.values(samplesOf(release))
    .flatMap(({ stores }) => [...stores.east.topics, ...stores.west.topics])
    .flatMap((topic) => Object.entries(topic.records))
    .filter(([key]) => key.includes('/progress/'))
    .map(([, text]) => JSON.parse(text));
  const rareFields = ['lasting', 'beforeAdvance', 'skipped', 'lostUpTo', 'startAfter', 'drainedSeal'];
  expect(records.flatMap((record) => Object.keys(record))).toEqual(expect.arrayContaining(rareFields));

  // The cluster adds the generation to the progress of the loop.
  for (const { generation: _, ...progress } of records) {
    expect(formatProgress(progress.producer, parseProgress(progress.producer, progress))).toMatchObject(progress);
  }
});

const cases = RELEASES.slice(13).flatMap((release) => [
  { release, stores: 'that name no life', life: undefined },
  { release, stores: 'that begin to name a life', life: 'first' },
]);

describe.each(cases)('on stores of release $release $stores', ({ release, life }) => {
  const open = (story: string) => openSample(release, story, life);
  function start(story: string) {
    const sample = open(story);
    for (const cluster of sample.all) cluster.start();
    return sample;
  }

  it('a backlog arrives once, unconfirmed copies are not stored again, and the layouts converge', async () => {
    const { east, west, all, pass } = start('backlog');
    for (const cluster of all) cluster.produce('orders', 6);
    await pass(5 * MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [1, 2, 3, 4, 5, 6], west: [1, 2, 3, 4, 5, 6] });
    expect(east.rounds('orders').west).toEqual([2, 3, 4, 5, 6]);
    expect(west.shape('orders')).toBe('0/1 4000/1 8000/1');
    expectQuiet(east, west);
  });

  it('the backlog becomes deletable after its copy, and the sealed segment can be pruned', async () => {
    const { east, pass, settle } = start('backlog');
    const last = east.store.batches('orders', 2).findLast(({ isCopy }) => !isCopy) ?? expect.unreachable();
    await pass(5 * MINUTE_MS);

    const deletable = east.replication.deletableUpTo(ORDERS, 2) ?? expect.unreachable('no batch is deletable');
    expect(TODAY.comparePositions(deletable, last.position)).toBeGreaterThanOrEqual(0);
    expect(await settle(east.replication.pruneSegments('orders', () => true))).toEqual([1]);
  });

  it('a peer that returns empty gets the batches that the source still has, and the deleted ones are reported', async () => {
    const { east, west, all, pass } = open('backlog');
    fillStore(west, { state: undefined, topics: [] });
    for (const cluster of all) cluster.start();
    await pass(5 * MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [2, 3, 4, 5] });
    expect(east.codes()).toContain('trimmed');
  });

  it('a requested merge happens when the other cluster asks for it too', async () => {
    const { east, west, pass, settle } = start('merging');
    await pass(MINUTE_MS);
    expect(east.shape('orders')).toBe('0/1 8000/1');

    await settle(west.replication.changeLayout('orders', { type: 'merge', boundary: 0x8000 }));
    await pass(5 * MINUTE_MS);
    east.produce('orders', 1);
    await pass(MINUTE_MS);

    for (const cluster of [east, west]) expect(cluster.shape('orders'), cluster.name).toBe('0/1');
    expect(west.rounds('orders')).toEqual({ east: [0, 1] });
    expectQuiet(east, west);
  });

  it('the pause of a peer and that of a topic each last until their own resume', async () => {
    const { east, west, pass, settle } = start('paused');
    const copied = () => ({ orders: west.rounds('orders').east, bills: west.rounds('bills').east });
    await pass(MINUTE_MS);
    expect(copied()).toEqual({ orders: [0], bills: [0] });

    await settle(east.replication.resume('west'));
    await pass(MINUTE_MS);
    expect(copied()).toEqual({ orders: [0, 1], bills: [0] });

    await settle(east.replication.resume('west', 'bills'));
    await pass(MINUTE_MS);
    expect(copied()).toEqual({ orders: [0, 1], bills: [0, 1] });
    expectQuiet(east, west);
  });

  it('a stored peer that a process is not given is absent, and holds back each deletion', async () => {
    const { east, pass } = open('backlog');
    east.start([]);
    await pass(5 * MINUTE_MS);
    expect(east.replication.status()).toMatchObject({
      health: 'unhealthy',
      peers: [{ peer: 'west', state: 'absent' }],
    });
    expect(east.replication.deletableUpTo(ORDERS, 2)).toBeUndefined();
  });

  it.each([
    ['earliest', [0, 1, 2]],
    ['latest', [0, 2]],
  ] as const)(
    'a removed peer is not missed, and after a second join at %s it has the rounds %j',
    async (startAt, rounds) => {
      const { east, west, all, pass, settle } = open('removed');
      for (const cluster of all) cluster.start([]);
      await pass(MINUTE_MS);
      expect(east.replication.status()).toMatchObject({ health: 'healthy', peers: [] });

      await settle(east.replication.addPeer('west', { ...east.peer('west'), startAt }));
      east.produce('orders', 2);
      await pass(MINUTE_MS);
      expect(west.rounds('orders')).toEqual({ east: rounds });
      expectQuiet(east, west);
    },
  );

  it('a join at latest ends with the starting point that it has fixed, and brings no history', async () => {
    const { east, west, pass } = start('joining');
    await pass(MINUTE_MS);
    for (const topic of ['orders', 'bills']) east.produce(topic, 2);
    await pass(5 * MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [1, 2] });
    expect(west.rounds('bills')).toEqual({ east: [2] });
    expectQuiet(east, west);
  });

  it('a skipped batch stays counted, and a wait for it rejects', async () => {
    const { east, west, pass, settle } = start('skipped');
    east.produce('orders', 3);
    await pass(MINUTE_MS);

    const { position } = east.store.batches('orders', 0)[1] ?? expect.unreachable();
    await expect(settle(east.replication.untilCopied({ topic: ORDERS, position }))).rejects.toThrow('skipped');
    expect(west.rounds('orders')).toEqual({ east: [0, 2, 3] });
    expect(east.peerStatus('west')).toMatchObject({ skippedBatches: 1, losses: 0 });
    expectQuiet(east, west);
  });

  it('a peer that is restored to the time before a skip gets its lost copies, and not the skipped batch', async () => {
    const { east, west, all, backups, pass } = open('skipped');
    fillStore(west, backups?.west ?? expect.unreachable());
    for (const cluster of all) cluster.start();
    east.produce('orders', 3);
    await pass(5 * MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [0, 2, 3] });
    expect(new Set(east.codes())).toEqual(new Set(['restored']));
  });

  it('a loss stays counted, and is not reported again', async () => {
    const { east, west, pass } = start('lost');
    east.produce('orders', 3);
    await pass(5 * MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [0, 2, 3] });
    expect(east.peerStatus('west')).toMatchObject({ skippedBatches: 0, losses: 1 });
    expectQuiet(east, west);
  });

  it('copies flow in a later generation, and in one that a cluster has only learned', async () => {
    const { east, west, all, pass } = open('generations');
    await west.create('bills');
    west.produce('bills', 0);
    for (const cluster of all) cluster.start();
    east.produce('orders', 2);
    await pass(MINUTE_MS);

    expect(west.rounds('orders')).toEqual({ east: [1, 2] });
    expect(east.rounds('bills')).toEqual({ west: [0] });
    expectQuiet(east, west);
  });
});
