/** What `migrateStore` keeps of a folder of `openStore`, and what it refuses. */

import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createLayout, type Layout, writeEntry } from 'isthmus';
import { lmdbStorage, type MigrateStoreOptions, migrateStore } from 'isthmus/adapters/lmdb';
import { openBroker } from 'isthmus/adapters/storage';
import { parseSourcePosition as at, DedupWindow } from 'isthmus/core';
import { open } from 'lmdb';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../src/platform/index.js';
import { storeIn } from '../../src/testing/copy-suite.js';
import { drain, numbered, upTo } from '../support/storage.js';
import { brokerIn, filesOf, newPath, old, openOldStore, sampleFolder } from './old-store.js';

const cluster = 'east';
const layout = createLayout({ nowMs: 1_000 });
const entryOf = (from: number, count = 1) =>
  writeEntry(numbered(from, count, 1), { producerName: 'app', publishTimeMs: 2_000 });
const refusal = (code: string, message: RegExp) => ({ code, message: expect.stringMatching(message) });

type OldTopic = Awaited<ReturnType<typeof old.openStore>>;

/** Returns the options for a closed folder, whose topic begins with the messages 0 to 2. */
async function stored(story: (topic: OldTopic, store: OldTopic) => unknown = () => undefined, name = 'orders') {
  const from = newPath();
  const store = await openOldStore(from);
  const topic = await store.topic({ topic: name, cluster, layout });
  for (const i of upTo(3)) await topic.append(0, entryOf(i));
  await story(topic, store);
  await store.close();
  return { from, to: newPath(), cluster };
}

async function migrated(options: MigrateStoreOptions) {
  await migrateStore(options);
  return (await brokerIn(options.to)).broker.openTopic('orders');
}

function change(topic: OldTopic, next: (layout: Layout) => Layout) {
  return topic.layoutHost().store.commit(topic.layout.epoch, next(topic.layout));
}

async function withTables(folder: string, work: (root: ReturnType<typeof open>) => unknown): Promise<void> {
  const root = open(folder, { noSubdir: false, overlappingSync: false });
  await work(root);
  await root.close();
}

describe('a migration', () => {
  it('keeps what each subscription has acknowledged, also of single entries and within a batch', async () => {
    const topic = await migrated(
      await stored(async (before) => {
        await before.append(0, entryOf(3, 3));
        const entries = [{ position: at('0:2') }, { position: at('0:3'), ackSet: [0b101n] }];
        await before.lockSubscription('billing').acknowledge(0, { upTo: at('0:0'), entries });
        await before.lockSubscription('search').acknowledge(0, { upTo: at('0:2'), entries: [] });
      }),
    );
    await topic.prune();
    expect(await drain(await topic.subscribe('billing'))).toEqual([1, 3, 5]);
    expect(await drain(await topic.subscribe('search'))).toEqual([3, 4, 5]);
  });

  it('keeps the entries that a remote cluster lacks from being pruned', async () => {
    const cursor = { session: 3, drained: false, skipped: [], checkpoints: new Map() };
    const topic = await migrated(
      await stored(async (before) => {
        await before.source('west').acknowledge(0, at('0:1'));
        await before.cursors('north').write(new Map([[0, cursor]]));
      }),
    );
    await drain(await topic.subscribe('billing'));
    await topic.prune();
    expect([await topic.backlogs('west'), await topic.backlogs('north')]).toEqual([
      new Map([[0, 1]]),
      new Map([[0, 3]]),
    ]);
    const earlier = new Map([[0, { ...cursor, session: 2 }]]);
    expect(await topic.cursors('north').write(earlier)).toEqual({ type: 'fenced', session: 3 });
  });

  it('keeps seals, floors and the cursor of a deleted segment, but not what is left of its entries', async () => {
    const cursor = { session: 1, settled: at('0:2'), drained: true, skipped: [], checkpoints: new Map() };
    let window: unknown;
    const topic = await migrated(
      await stored(async (before) => {
        await before.cursors('west').write(new Map([[0, cursor]]));
        await change(before, (now) => old.splitSegment(now, 0, { nowMs: 3_000 }));
        await before.append(1, entryOf(3), { producer: 'own', position: at('7:5'), completeTo: at('7:2') });
        await before.append(2, entryOf(4), { producer: 'other', position: at('7:9') });
        await change(before, (now) => old.mergeSegments(now, 1, 2, { nowMs: 4_000 }));
        await before.layoutHost().segments.seal([3]);
        window = before.window(3).snapshot();
        await change(before, (now) => old.pruneSegment(now, 0));
      }),
    );
    expect(window).toHaveProperty('floors');
    expect(await topic.copyStore().segment(3)).toEqual({ sealed: true, window });
    expect(await topic.cursors('west').load()).toEqual(new Map([[0, cursor]]));
    expect(await drain(await topic.subscribe('billing'))).toEqual([3, 4]);
  });

  it('keeps the chunked messages that a window has only in part', async () => {
    const offer = { producer: 'own', position: at('7:5'), completeTo: at('7:2'), incomplete: [at('7:3')] };
    const topic = await migrated(await stored((before) => before.append(0, entryOf(3), offer)));
    expect((await topic.copyStore().segment(0))?.window.incomplete).toEqual({ own: ['7:3'] });
  });

  it.each([true, false])('vouches for a subscription only if no segment was deleted: %s', async (isWhole) => {
    const options = await stored(async (before) => {
      await change(before, (now) => old.splitSegment(now, 0, { nowMs: 3_000 }));
      await before.append(1, entryOf(3));
      await before.lockSubscription('billing').acknowledge(1, { upTo: at('1:0'), entries: [] });
      if (!isWhole) await change(before, (now) => old.pruneSegment(now, 0));
    });
    await migrateStore(options);
    const { roles } = (await brokerIn(options.to)).broker.subscriptions('orders');
    expect(await roles?.provenance('billing')).toMatchObject({ isProcessed: isWhole });
  });

  it('lets a window with more old sources than a storage keeps take new ones after an hour', async () => {
    const sourceRange = { start: 0, end: 0xffff };
    const offer = { position: at('7:1'), sourceRange };
    const sourceOf = (i: number) => `pulsar.repl.west.${10_000 + i}@${1 + i}`;
    const options = await stored((before) =>
      Promise.all(upTo(4_300).map((i) => before.append(0, entryOf(i), { producer: sourceOf(i), ...offer }))),
    );
    await migrateStore(options);
    const clock = { ...systemClock, timeOfDay: () => Date.now() + 3_600_000 };
    const broker = await openBroker((await brokerIn(options.to)).storage, { cluster, remotes: [], clock });
    const copies = broker.openTopic('orders').copyStore();
    const window = DedupWindow.restore((await copies.segment(0))?.window);
    const answer = window.offer(sourceOf(4_300), { ...offer, previous: undefined });
    if (answer.type === 'accept') answer.commit();
    expect(await storeIn(copies, 0, [], window.snapshot())).toBe('stored');
    expect((await copies.segment(0))?.window.producers).toHaveProperty([sourceOf(4_300)]);
  });

  it('gives topics that can be deleted and created again', async () => {
    const options = await stored((before) =>
      before.lockSubscription('s').acknowledge(0, { upTo: at('0:1'), entries: [] }),
    );
    await migrateStore(options);
    const { broker } = await brokerIn(options.to);
    await broker.deleteTopic('orders');
    const topic = await broker.createTopic('orders');
    await topic.producer('app').send(numbered(7, 1));
    expect(await drain(await topic.subscribe('s'))).toEqual([7]);
  });

  it('gives a folder that 0.12.0 opens after a rollback', async () => {
    const options = await stored();
    await migrateStore(options);
    const storage = await old.lmdbStorage(options.to);
    onTestFinished(storage.close);
    const broker = await old.openBroker(storage, { cluster, remotes: [] });
    expect(await drain(await broker.openTopic('orders').subscribe('billing'))).toEqual([0, 1, 2]);
  });

  it('gives an empty storage for a store without topics', async () => {
    const [from, to] = [newPath(), newPath()];
    await (await openOldStore(from)).close();
    await migrateStore({ from, to, cluster });
    expect(await (await brokerIn(to)).broker.topics()).toEqual([]);
    expect(readdirSync(to)).toEqual(['data.mdb', 'lock.mdb']);
  });

  it('refuses a name that is too long for a storage, until `names` has another one', async () => {
    const [topicName, subscription] = ['t'.repeat(201), 'ü'.repeat(101)];
    const options = await stored(async (before, store) => {
      await before.lockSubscription(subscription).acknowledge(0, { upTo: at('0:0'), entries: [] });
      await store.topic({ topic: 'bills', cluster, layout });
    }, topicName);
    const attempt = (names: Record<string, string>) => expect(migrateStore({ ...options, names })).rejects;
    await attempt({}).toMatchObject(refusal('invalidArgument', /^topic "ttt.*1\.\.200 bytes.*`names`/));
    await attempt({ [topicName]: 'bills' }).toMatchObject(
      refusal('invalidArgument', /another topic gets the name "bills"/),
    );
    await attempt({ [topicName]: 'orders' }).toMatchObject(refusal('invalidArgument', /^subscription "üüü/));
    const topic = await migrated({ ...options, names: { [topicName]: 'orders', [subscription]: 'billing' } });
    expect(await drain(await topic.subscribe('billing'))).toEqual([1, 2]);
  });
});

describe('a call after the migration', () => {
  it('keeps newer data, while the storage is open, and after the old folder is gone', async () => {
    const options = await stored();
    const topic = await migrated(options);
    await topic.producer('app').send(numbered(3, 1));
    await migrateStore(options);
    rmSync(options.from, { recursive: true });
    await migrateStore(options);
    expect(await drain(await topic.subscribe('billing'))).toEqual([0, 1, 2, 3]);
  });

  it('rejects once the old program has stored more, and a new folder gets all of that', async () => {
    const options = await stored();
    const topic = await migrated(options);
    const store = await openOldStore(options.from);
    const before = await store.topic({ topic: 'orders', cluster });
    await migrateStore(options);
    await before.append(0, entryOf(3));
    await expect(migrateStore(options)).rejects.toMatchObject(
      refusal('invalidState', /has changed since.*remove this call.*lacks/),
    );
    expect(await drain(await topic.subscribe('billing'))).toEqual([0, 1, 2]);
    await store.close();
    expect(await drain(await (await migrated({ ...options, to: newPath() })).subscribe('billing'))).toEqual(upTo(4));
  });

  it('rejects for another old folder, and for another cluster', async () => {
    const options = { from: sampleFolder('159466fc', 'closed'), to: newPath(), cluster: 'a' };
    await migrateStore(options);
    const from = sampleFolder('159466fc', 'killed');
    await expect(migrateStore({ ...options, from })).rejects.toMatchObject(refusal('invalidState', /has other data/));
    await expect(migrateStore({ ...options, cluster: 'b' })).rejects.toMatchObject(
      refusal('invalidArgument', /topics of cluster "a"/),
    );
  });
});

describe('a wrong call is refused', () => {
  const withFile = (text: string) => (folder: string) => {
    mkdirSync(folder);
    writeFileSync(join(folder, 'data.mdb'), text);
  };

  it.each<[string, (folder: string) => unknown, RegExp]>([
    ['does not exist', () => undefined, /must be a readable folder of `openStore`: ENOENT/],
    ['is a file', (path) => writeFileSync(path, 'x'), /must be a readable folder of `openStore`: ENOTDIR/],
    ['has an empty file', withFile(''), /data.mdb is empty/],
    ['is not of LMDB', withFile('x'.repeat(9_000)), /not an LMDB file/],
    ['is of lmdbStorage', async (path) => (await lmdbStorage(path)).close(), /of `lmdbStorage` already/],
    [
      'is of another program',
      (path) => withTables(path, (root) => root.put('user', 1)),
      /no folder of `openStore`.*user/,
    ],
    [
      'has a later format',
      (path) => withTables(path, (root) => root.openDB('meta', { encoding: 'json' }).put('format', 2)),
      /has version 2.*reads 1/,
    ],
  ])('with an old folder that %s, and the right call then works', async (_, prepare, message) => {
    const [options, from] = [await stored(), newPath()];
    await prepare(from);
    await expect(migrateStore({ ...options, from })).rejects.toMatchObject(refusal('invalidArgument', message));
    expect(await drain(await (await migrated(options)).subscribe('billing'))).toEqual([0, 1, 2]);
  });

  it('with wrong options, and the old folder stays as it is', async () => {
    const options = await stored();
    const [link, before] = [newPath(), filesOf(options.from)];
    symlinkSync(options.from, link, 'junction');
    const cases: [object, RegExp][] = [
      [{ cluster: 'west' }, /cluster "west": the old folder has only topics of .*east/],
      [{ cluster: undefined }, /cluster is undefined/],
      [{ to: 7 }, /to 7: it must be the path/],
      [{ names: 'x' }, /names "x": expected an object/],
      [{ to: options.from }, /must be outside the old folder/],
      [{ to: join(link, 'new') }, /must be outside the old folder/],
    ];
    for (const [wrong, message] of cases)
      await expect(migrateStore({ ...options, ...wrong })).rejects.toMatchObject(refusal('invalidArgument', message));
    expect(filesOf(options.from)).toEqual(before);
  });

  it('with a new folder that is open, or that has data, which stays', async () => {
    const options = await stored();
    const storage = await lmdbStorage(options.to);
    onTestFinished(storage.close);
    await expect(migrateStore(options)).rejects.toMatchObject(refusal('invalidState', /it is in use/));
    const broker = await openBroker(storage, { cluster, remotes: [] });
    await broker.createTopic('bills');
    await expect(migrateStore(options)).rejects.toMatchObject(refusal('invalidArgument', /data of another storage/));
    expect(await broker.topics()).toEqual(['bills']);
  });

  it.skipIf(process.platform !== 'linux')('with an old folder that this process has open', async () => {
    const options = await stored();
    await openOldStore(options.from);
    const message = new RegExp(`process ${process.pid} has it open`);
    await expect(migrateStore(options)).rejects.toMatchObject(refusal('invalidState', message));
    expect(existsSync(options.to)).toBe(false);
  });

  it('with an old folder that lacks an entry, and no release opens the new folder', async () => {
    const options = await stored();
    await withTables(options.from, (root) => {
      const entries = root.openDB('entries', { keyEncoding: 'binary' });
      return entries.remove([...entries.getKeys()][1] as Uint8Array);
    });
    await expect(migrateStore(options)).rejects.toMatchObject(refusal('invalidState', /damaged.*lacks the entry 0:1/));
    await expect(lmdbStorage(options.to)).rejects.toThrow(/only a part.*Call `migrateStore` again/);
    await expect(migrateStore({ ...options, names: { orders: 'bills' } })).rejects.toThrow(/has begun with \{\}/);
    const storage = await old.lmdbStorage(options.to);
    onTestFinished(storage.close);
    await expect(old.openBroker(storage, { cluster, remotes: [] })).rejects.toThrow(/unfinished migration/);
  });

  it('of lmdbStorage with an old folder, and the error names the migration', async () => {
    const options = await stored();
    await expect(lmdbStorage(options.from)).rejects.toMatchObject(
      refusal('invalidArgument', /`openStore`.*`migrateStore/),
    );
    expect(await drain(await (await migrated(options)).subscribe('billing'))).toEqual([0, 1, 2]);
  });
});
