import { expect, it, onTestFinished, vi } from 'vitest';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { currentSourceOf } from '../../../src/forwarding/kafka/decide/positions.js';
import { IdentityCheck } from '../../../src/forwarding/kafka/identity-check.js';
import { type Windows, windowsIn } from '../../../src/forwarding/kafka/windows.js';
import { newReporter, newStore } from './store.js';

const idOf = (id: number) => `0000000${id}-0000-4000-8000-000000000000`;
const consent = (id: number) => ({ restartAt: { [`${idOf(id)}/0`]: 7, [`${idOf(id)}/1`]: 7 } });

/** Starts a process. `meet` returns its reports about a topic, and stores a window if the topic may be copied. */
async function start(store: ReturnType<typeof newStore>, options = {}, windows: Windows = store.windows) {
  const client = { bootstrapBrokers: ['127.0.0.1'] };
  const settings = settingsOf({ topic: 'orders', client, onError: () => undefined, ...options }, 0);
  const { reports, reporter } = newReporter();
  const messages: string[] = [];
  // Only the topic with id 9 is never deleted.
  const identity = new IdentityCheck(settings, async (topicId) => topicId !== idOf(9), reporter);
  identity.takeStored(Array.from(store.segments[0].keys(), (source) => ({ source, position: 99n })));
  async function meet(clusterId: string, id: number, partitions = 2): Promise<string> {
    const layout = { clusterId, topicId: idOf(id), leaders: Array(partitions).fill({ epoch: 0 }) };
    await identity.check(layout, windows);
    messages.push(...reports.map(({ message }) => message));
    const codes: string[] = reports.splice(0).map(({ code }) => code);
    if (!identity.hasPassed(layout)) return codes.join();
    await windows.raise(new Map([[currentSourceOf({ ...layout, partition: 0 }, settings.restartAt), 99n]]));
    return [...codes, 'copy'].join();
  }
  return { identity, meet, messages };
}

type Run = [cluster: string, id: number, outcome: string, options?: object, partitions?: number];
const MOVED: Run = ['west', 2, 'copy', consent(2)];
const RENAMED: Run = ['west', 2, 'copy', { ...consent(2), topic: 'east.orders' }];
const TAKEOVER = { from: [7, 7] };
const NO_MIRROR = { newIdIsNewTopic: true };
const REGION: Run = ['west', 2, 'recreated,copy', NO_MIRROR];

it.each<[string, ...Run[]]>([
  ['a known id passes in any cluster', ['east', 1, 'copy'], ['west', 1, 'copy']],
  ['a new id in the same cluster is reported once', ['east', 2, 'recreated,copy'], ['east', 2, 'copy']],
  ['a new id in another cluster stops each time', ['west', 2, 'otherCluster'], ['west', 2, 'otherCluster']],
  ['a mirror with another name stops', ['west', 2, 'otherCluster', { topic: 'east.orders' }]],
  ['another topic of the same cluster passes', ['east', 2, 'copy', { topic: 'refunds' }]],
  [
    'offsets in from stop a new id in the same cluster each time',
    ['east', 2, 'recreated', TAKEOVER],
    ['east', 2, 'recreated', TAKEOVER],
  ],
  [
    'offsets in from do not stop a known id, or another topic',
    ['east', 1, 'copy', TAKEOVER],
    ['east', 2, 'copy', { ...TAKEOVER, topic: 'refunds' }],
  ],
  [
    'restartAt must replace each offset in from',
    ['east', 2, 'recreated', { from: [7, 7, 7], ...consent(2) }, 3],
    ['east', 2, 'recreated,copy', { ...TAKEOVER, ...consent(2) }, 3],
  ],
  ['from is no consent', ['west', 2, 'otherCluster', { from: [7, 7] }]],
  ['offsets for another id are no consent', ['west', 2, 'otherCluster', consent(3)]],
  ['offsets for some partitions are no consent', ['west', 2, 'otherCluster', consent(2), 3]],
  ['a process without the offsets stops after a migration', MOVED, ['west', 2, 'otherCluster']],
  ['a partition that is added after a migration needs no offset', MOVED, ['west', 2, 'copy', consent(2), 3]],
  ['the new cluster can recreate the topic', MOVED, ['west', 3, 'recreated,copy']],
  ['a new mirror in the former cluster stops', MOVED, ['east', 3, 'otherCluster']],
  ['a new mirror with the former name stops', RENAMED, ['east', 3, 'otherCluster']],
  [
    'a topic can be recreated after its return',
    RENAMED,
    ['east', 3, 'copy', consent(3)],
    ['east', 4, 'recreated,copy'],
  ],
  ['newIdIsNewTopic copies each wiped cluster', REGION, ['north', 3, 'recreated,copy', NO_MIRROR]],
  [
    'two regions with newIdIsNewTopic restart without a report',
    REGION,
    ['east', 1, 'copy', NO_MIRROR],
    ['west', 2, 'copy', NO_MIRROR],
  ],
  ['ids that newIdIsNewTopic has begun continue without it', REGION, ['west', 2, 'copy'], ['east', 1, 'copy']],
  [
    'a new name beside a second region needs newIdIsNewTopic, because it can be a mirror of that region',
    REGION,
    ['east', 1, 'copy'],
    ['east', 3, 'otherCluster', { topic: 'refunds' }],
    ['east', 3, 'recreated,copy', { ...NO_MIRROR, topic: 'refunds' }],
  ],
  ['newIdIsNewTopic does not replace the offsets of a migration', MOVED, ['west', 2, 'otherCluster', NO_MIRROR]],
  [
    'offsets beside newIdIsNewTopic are a migration',
    ['west', 2, 'otherCluster', { ...NO_MIRROR, ...consent(2) }, 3],
    ['west', 2, 'copy', { ...NO_MIRROR, ...consent(2) }],
    ['west', 2, 'otherCluster', NO_MIRROR],
  ],
  [
    'offsets for an earlier id do not disable newIdIsNewTopic',
    MOVED,
    ['north', 3, 'recreated,copy', { ...NO_MIRROR, ...consent(2) }],
  ],
])('at a start, %s', async (_, ...runs) => {
  const store = newStore();
  expect(await (await start(store)).meet('east', 1)).toBe('copy');
  for (const [cluster, id, outcome, options, partitions] of runs)
    expect(await (await start(store, options)).meet(cluster, id, partitions)).toBe(outcome);
});

it.each([
  ['this topic continue', 1, 'copy'],
  ['another topic of the cluster stop nothing', 9, 'copy'],
  ['an absent topic are reported, because they show no other cluster', 2, 'recreated,copy'],
])('without marks, the windows of %s', async (_, storedId, outcome) => {
  const store = newStore();
  await store.windows.raise(new Map([[`${idOf(storedId)}/1`, 99n]]));
  expect(await (await start(store)).meet('east', 1)).toBe(outcome);
});

it('an absent id of a release without marks stops no later topic of the only cluster', async () => {
  const store = newStore();
  await store.windows.raise(new Map([[`${idOf(1)}/0`, 99n]]));
  for (const id of [2, 3, 4])
    expect(await (await start(store, { topic: `test${id}` })).meet('east', id)).toBe('recreated,copy');
  expect(await (await start(store, { topic: 'copy-of-test4' })).meet('west', 5)).toBe('otherCluster');
});

it('a mirror stops after a migration, although the cluster of its original has left no mark', async () => {
  const store = newStore();
  const marks = [`${idOf(1)}/0`, 'kafka:/moved', 'kafka:east.orders'];
  await store.windows.raise(new Map(marks.map((source) => [source, 613153351n])));
  expect(await (await start(store, { topic: 'east.refunds' })).meet('hello', 3)).toBe('otherCluster');
});

it.each([
  ['a mirror with any name', 'this release', 'only records', 'orders-replica'],
  ['a mirror with any name', '0.10.0', 'marks too', 'orders-replica'],
  ["a mirror with MirrorMaker's prefixes", '0.10.0', 'only records', 'north.east.orders'],
])('%s stops if %s has stored the marks, and onStored gets %s', async (_, release, listed, topic) => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  if (release === '0.10.0') for (const segment of store.segments) segment.delete('kafka:/cluster');
  const { identity, meet } = await start(store, { topic });
  if (listed === 'only records') identity.takeStored([{ source: `${idOf(1)}/0`, position: 99n }]);
  expect(await meet('west', 2)).toBe('otherCluster');
});

it.each([
  [{}, 'otherCluster'],
  [NO_MIRROR, 'recreated,copy'],
])("in the user's own loop, which keeps no marks, a new id with %o gives %s", async (options, outcome) => {
  const stored = new Map([[`${idOf(1)}/0`, 99n]]);
  const store = newStore();
  await store.windows.raise(stored);
  expect(await (await start(store, options, windowsIn(stored))).meet('east', 2)).toBe(outcome);
});

it('a running process with newIdIsNewTopic follows a wiped cluster', async () => {
  const { meet } = await start(newStore(), NO_MIRROR);
  expect([await meet('east', 1), await meet('west', 2)]).toEqual(['copy', 'recreated,copy']);
});

it('a stop names newIdIsNewTopic only if that option ends the stop', async () => {
  const store = newStore();
  async function stopOf(options: object): Promise<string> {
    const { meet, messages } = await start(store, options);
    await meet('west', 2);
    return messages.join();
  }
  await (await start(store)).meet('east', 1);
  expect(await stopOf({})).toMatch(/no mirror.* set newIdIsNewTopic: true. If it is a mirror, .* restartAt: \{/);
  expect(await stopOf({ from: [7, 7] })).toMatch(
    /give them in the entries below.* remove them and set newIdIsNewTopic/,
  );
  expect(await stopOf({ ...NO_MIRROR, restartAt: { [`${idOf(2)}/0`]: 7 } })).toMatch(
    /only some partitions.* added to restartAt: \{ "[^"]+\/1": FIRST_NEW_OFFSET \}/,
  );
  expect(await stopOf(consent(2))).toBe('');
  expect(await stopOf({})).toMatch(/^(?!.*newIdIsNewTopic).*Give the same offsets as before/);
});

it('another cluster is found without onStored, and after the restore of one segment', async () => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  store.segments[0].clear();
  expect(await (await start(store)).meet('west', 2)).toBe('otherCluster');
});

it.each([
  ['with a destination', undefined],
  ["in the user's own loop", windowsIn(new Map())],
])('a running process %s reports another cluster once, and goes on when its own returns', async (_, windows) => {
  const store = newStore();
  const { meet } = await start(store, {}, windows);
  await meet('east', 1);
  for (const segment of store.segments) segment.clear();
  expect([await meet('west', 2), await meet('west', 2)]).toEqual(['otherCluster', '']);
  expect([await meet('east', 1), await meet('east', 3)]).toEqual(['copy', 'recreated,copy']);
});

it('after a restore has removed all marks, a running process knows its id in any cluster', async () => {
  const store = newStore();
  const { meet } = await start(store);
  await meet('east', 1);
  for (const segment of store.segments) segment.clear();
  expect(await meet('west', 1)).toBe('copy');
});

it('marks keep their stored form, and return after a restore', async () => {
  const store = newStore();
  vi.useFakeTimers({ toFake: ['Date'], now: 92 });
  onTestFinished(() => void vi.useRealTimers());
  const { meet, identity } = await start(store, { topic: 'hello', from: new Date(0) });
  // MurmurHash3 of "hello" is 613153351.
  await meet('hello', 1);
  store.segments[0].clear();
  await identity.renew(store.windows);
  expect([...store.segments[0].values()]).toMatchObject([
    { source: `kafka:/began/${idOf(1)}`, floors: '[2,[0,0,"9007199254740900",2]]' },
    { source: 'kafka:/from/613153351/613153351', floors: '[2,[0,0,"9007199254740992",2]]' },
    { source: `kafka:${idOf(1)}/613153351`, floors: '[2,[0,0,"0",2]]' },
    { source: 'kafka:/cluster', floors: '[2,[0,0,"613153351",2]]' },
    { source: 'kafka:hello', floors: '[2,[0,0,"613153351",2]]' },
  ]);
});

it('no topic passes before its marks are stored, and a seal only delays them', async () => {
  const store = newStore();
  const { meet } = await start(store);
  vi.spyOn(store.windows, 'raise').mockRejectedValueOnce(new Error('no space'));
  await expect(meet('east', 1)).rejects.toThrow('no space');
  vi.spyOn(store.destination, 'storeSpans').mockResolvedValueOnce('sealed');
  expect(await meet('east', 1)).toBe('copy');
  expect(store.segments.map((segment) => segment.has('kafka:orders'))).toEqual([true, true]);
});

it.each(['kafka:orders', `kafka:${idOf(2)}`])('a migration that fails to store %s gives no consent', async (mark) => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  const raise: Windows['raise'] = async (all) => {
    const others = new Map([...all].filter(([source]) => !source.startsWith(mark)));
    await store.windows.raise(others);
    if (others.size < all.size) throw new Error('no connection');
  };
  const moving = await start(store, consent(2), { ...store.windows, raise });
  await expect(moving.meet('west', 2)).rejects.toThrow('no connection');
  expect(await (await start(store)).meet('west', 2)).toBe('otherCluster');
});

it.each([
  ['no offsets', {}, 'otherCluster'],
  ['the offset of one partition', { restartAt: { [`${idOf(2)}/0`]: 7 } }, 'otherCluster'],
  ['newIdIsNewTopic in place of the offsets', NO_MIRROR, 'otherCluster'],
  ['all offsets', consent(2), 'copy'],
])("after a migration in the user's own loop, a process with %s", async (_, options, outcome) => {
  const stored = new Map([`${idOf(1)}/0`, `${idOf(2)}/0@7`, `${idOf(2)}/1@7`].map((source) => [source, 99n]));
  const store = newStore();
  await store.windows.raise(stored);
  expect(await (await start(store, options, windowsIn(stored))).meet('west', 2)).toBe(outcome);
});

it('a process without the offsets stops, although the migration has not stored a record yet', async () => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  const layout = { clusterId: 'west', topicId: idOf(2), leaders: Array(2).fill({ epoch: 0 }) };
  await (await start(store, consent(2))).identity.check(layout, store.windows);
  expect(await (await start(store)).meet('west', 2)).toBe('otherCluster');
});

it('a restart after a restore of Kafka is no migration', async () => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  await (await start(store, consent(1))).meet('east', 1);
  expect(await (await start(store)).meet('east', 1)).toBe('copy');
});

it('the next start completes the marks of an interrupted migration', async () => {
  const store = newStore();
  await store.windows.raise(new Map([[`kafka:${idOf(2)}/613153351`, 2n]]));
  await (await start(store, consent(2))).meet('hello', 2);
  expect([...(await store.windows.read(['kafka:/moved'])).values()]).toEqual([613153351n]);
});

it('a restart with the offsets of an earlier migration does not undo the mark of a later one', async () => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  await (await start(store, consent(2))).meet('west', 2);
  await (await start(store, { ...consent(3), topic: 'west.orders' })).meet('north', 3);
  await (await start(store, consent(2))).meet('west', 2);
  expect(await (await start(store)).meet('west', 4)).toBe('otherCluster');
});

it('a running process follows its recreated topic, although another topic comes from another cluster', async () => {
  const store = newStore();
  const { meet } = await start(store);
  await meet('east', 1);
  await (await start(store, { ...consent(2), topic: 'refunds' })).meet('west', 2);
  expect(await meet('east', 3)).toBe('recreated,copy');
});

it('a mirror stops if only some of the absent ids are from its cluster', async () => {
  const store = newStore();
  await (await start(store)).meet('east', 1);
  await (await start(store, consent(2))).meet('west', 2);
  expect(await (await start(store, { topic: 'west.orders' })).meet('east', 3)).toBe('otherCluster');
});

it('a read has each of many windows, from the segment that is furthest', async () => {
  const { windows, segments } = newStore();
  const allAt = (position: bigint) => new Map(Array.from({ length: 1_001 }, (_, index) => [`s${index}`, position]));
  await windows.raise(allAt(1n));
  const backup = [...segments[1]];
  await windows.raise(allAt(2n));
  for (const [source, window] of backup) segments[1].set(source, window);
  expect(await windows.read([...allAt(2n).keys()])).toEqual(allAt(2n));
});
