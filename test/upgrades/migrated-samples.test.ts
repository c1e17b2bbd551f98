/** Migrates the folders that `openStore` of each release has left. test/fixtures/releases/write.mjs says what they contain. */
import { createLayout, createReplicator, hashKey, type Layout, type ReplicatorPorts, readEntry } from 'isthmus';
import { migrateStore } from 'isthmus/adapters/lmdb';
import type { BrokerTopic } from 'isthmus/adapters/storage';
import { segmentHash } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import type { Release } from '../../scripts/releases.js';
import { byKey, drain, upTo } from '../support/storage.js';
import { brokerIn, filesOf, newPath, old, openOldStore, sampleFolder, WITH_OLD_STORE } from './old-store.js';

const CREATED_MS = 1_700_000_000_000;
const STORIES = [
  ['a clean stop', 'closed', 'stopped'],
  ['a kill before the first cursor was stored', 'killed', 'no-cursor'],
  ['a kill with an outdated cursor', 'killed', 'old-cursor'],
  ['a kill after the destination has split', 'killed', 'split'],
] as const;

async function migrated(from: string, name: string, cluster: string): Promise<BrokerTopic> {
  const [to, before] = [newPath(), filesOf(from)];
  await migrateStore({ from, to, cluster });
  expect(filesOf(from)).toEqual(before);
  return (await brokerIn(to, cluster)).broker.openTopic(`${name}-${cluster}`);
}

async function unmigrated(release: Release, how: string, name: string, cluster: string) {
  return (await openOldStore(sampleFolder(release, how))).topic({ topic: `${name}-${cluster}`, cluster });
}

type Source = Pick<BrokerTopic, 'source' | 'cursors'>;

async function replicate(a: Source, b: Pick<BrokerTopic, 'remote'>, create = createReplicator): Promise<void> {
  const ports: ReplicatorPorts = { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') };
  const replicator = create(ports, { codecs: {}, cursorDelayMs: 1 });
  replicator.start();
  await replicator.untilReplicated().finally(() => replicator.stop());
}

const message = (i: number) => ({ partitionKey: `key-${i % 7}`, payload: Buffer.from(`${i}`) });
const expectInOrder = (numbers: readonly number[], count: number) =>
  expect(byKey(numbers, 7)).toEqual(byKey(upTo(count), 7));

/** The layout and the entries of a topic of `openStore`. */
function contentsOf(topic: { layout: Layout; entries(id: number): Iterable<{ bytes: Uint8Array }> }) {
  return [...topic.layout.segments.keys()]
    .sort()
    .map((segmentId) => [segmentId, [...topic.entries(segmentId)]] as const);
}

/** Compares a migrated topic with what the old store shows of it. */
async function expectSame(topic: BrokerTopic, before: Awaited<ReturnType<typeof unmigrated>>): Promise<void> {
  expect(await topic.loadLayout()).toEqual(before.layout);
  expect(await topic.cursors('b').load()).toEqual(await before.cursors('b').load());
  const limits = { maxEntries: 1_000, maxBytes: 1e6, signal: new AbortController().signal };
  const source = topic.source('b');
  for (const [segmentId, entries] of contentsOf(before)) {
    expect((await source.read(segmentId, undefined, limits)).entries).toEqual(entries);
    expect(await source.acknowledged?.(segmentId)).toEqual(await before.source('b').acknowledged(segmentId));
    expect((await topic.copyStore().segment(segmentId))?.window).toEqual(before.window(segmentId).snapshot());
  }
}

describe.each(WITH_OLD_STORE)('the folder of openStore of release %s', (release) => {
  it.each(STORIES)('after %s, it opens whole, and each message arrives once and in order', async (_, how, name) => {
    const from = sampleFolder(release, how);
    const [a, b] = [await migrated(from, name, 'a'), await migrated(from, name, 'b')];
    const store = await openOldStore(from);
    await expectSame(a, await store.topic({ topic: a.name, cluster: 'a' }));
    await expectSame(b, await store.topic({ topic: b.name, cluster: 'b' }));
    await replicate(a, b);
    await a.producer('app').send(upTo(110).slice(100).map(message));
    await replicate(a, b);
    expectInOrder(await drain(await b.subscribe('arrived')), 110);
  });
});

// Only the first release has other names in its windows.
describe.each(['7aaa885', '159466fc'] as const)('the folder of openStore of release %s', (release) => {
  it.each(STORIES)('after %s, replication goes on if only the source is migrated', async (_, how, name) => {
    const b = await unmigrated(release, how, name, 'b');
    await replicate(await migrated(sampleFolder(release, how), name, 'a'), b);
    const messages = contentsOf(b).flatMap(([, entries]) => entries.flatMap(({ bytes }) => readEntry(bytes, {})));
    expectInOrder(
      messages.map(({ payload }) => Number(Buffer.from(payload))),
      100,
    );
  });

  it.each(STORIES)('after %s, replication goes on if only the destination is migrated', async (_, how, name) => {
    const b = await migrated(sampleFolder(release, how), name, 'b');
    await replicate(await unmigrated(release, how, name, 'a'), b, old.createReplicator);
    expectInOrder(await drain(await b.subscribe('arrived')), 100);
  });

  it('the windows also recognise the copies after those were pruned and their segment was split', async () => {
    const from = sampleFolder(release, 'killed');
    const [a, b] = [await migrated(from, 'no-cursor', 'a'), await migrated(from, 'no-cursor', 'b')];
    const arrived = await b.subscribe('arrived');
    const first = await drain(arrived);
    await b.split(0);
    expect(await b.prune()).toEqual([0]);
    await replicate(a, b);
    expectInOrder([...first, ...(await drain(arrived))], 100);
  });

  it('the windows of a deleted source topic do not reject the messages of its successor', async () => {
    const b = await migrated(sampleFolder(release, 'killed'), 'no-cursor', 'b');
    const publishTimeMs = CREATED_MS + 1_000;
    const layout = createLayout({ segments: 2, nowMs: publishTimeMs });
    const a = await (await openOldStore(newPath())).topic({ topic: 'successor', cluster: 'a', layout });
    for (const one of upTo(80).slice(50).map(message)) {
      const { segmentId } = a.route(segmentHash(hashKey(one.partitionKey)));
      await a.append(segmentId, old.writeEntry([one], { producerName: 'app', publishTimeMs }));
    }
    await replicate(a, b, old.createReplicator);
    expectInOrder(await drain(await b.subscribe('arrived')), 80);
  });
});
