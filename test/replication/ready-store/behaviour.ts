/** The behaviour that both ready stores have. */
import {
  type ClusterReplication,
  comparePositions,
  createLayout,
  createTopic,
  deleteTopic,
  formatSourcePosition,
  hashKey,
  type SourcePosition,
  segmentHash,
  type TopicWrites,
} from 'isthmus/replication';
import { describe, expect, it } from 'vitest';
import type { ReadyStore, ReadyStoreOptions } from '../../../src/replication/ready-store/index.js';
import { sameBytes } from '../../support/expect.js';
import {
  batchesOf,
  CODEC,
  encode,
  type KeyedMessage,
  messagesOf,
  numbered,
  readAll,
  textOf,
  textsIn,
} from './batches.js';
import { lifeOf, writeTo } from './cluster.js';

/** Opens a new and empty store, which the test closes. */
export type OpenStore = (options?: ReadyStoreOptions<KeyedMessage>) => Promise<ReadyStore<KeyedMessage>>;

const MIB = 2 ** 20;
const ORDERS = { name: 'orders', generation: 0 };
const NO_PEERS = { replication: 'none', keepMs: 0 } as const;
const ODD_TEXTS = [
  `it's "quoted"; DROP TABLE topics --`,
  'back\\slash $1 %_',
  '{a,b}',
  'NULL',
  '😀 ü',
  ' ',
  '__proto__',
];

const refusal = (code: string, message: RegExp) => ({
  name: 'IsthmusError',
  code,
  message: expect.stringMatching(message),
});
/** Passes a value that the types forbid. */
const wrong = (value: unknown) => value as never;

function storeCopies(store: ReadyStore, name: string, ...texts: readonly string[]): Promise<unknown> {
  return store.transaction(name, (topic) => topic.append(0, batchesOf(...texts), 'west'));
}

async function positionsIn(store: ReadyStore, topic: string): Promise<SourcePosition[]> {
  return (await readAll(store, topic)).map(({ position }) => position);
}

/** A replication whose peers need the batches after this position. */
function needingAfter(position: SourcePosition | undefined) {
  return { deletableUpTo: () => position, pruneSegments: async () => [] } satisfies Partial<
    ClusterReplication<Uint8Array>
  >;
}

export function testBehaviour(open: OpenStore): void {
  describe('append', () => testAppends(open));
  describe('read', () => testReads(open));
  describe('transaction', () => testTransactions(open));
  describe('a store with a codec', () => testSegments(open));
  describe('deleteOldBatches', () => testRetention(open));
  describe('close', () => testClose(open));
}

function testAppends(open: OpenStore): void {
  it('an append creates its topic, and returns the position and the life of its last batch', async () => {
    const store = await open();
    const write = await writeTo(store, 'orders', 'a', 'b');
    const life = await lifeOf(store);
    const stored = await readAll(store, 'orders');
    expect(life).toMatch(/^[\w-]{1,64}$/);
    expect(stored).toMatchObject([
      { isCopy: false, life },
      { isCopy: false, life },
    ]);
    expect(write).toMatchObject({ topic: ORDERS, position: stored[1]?.position, life });
    expect(await store.listTopics()).toEqual(['orders']);
  });

  it('appends that are not awaited are stored in the order of their calls, with rising positions', async () => {
    const store = await open();
    const texts = numbered('order', 300);
    const writes = await Promise.all(texts.map((text, i) => writeTo(store, `topic ${i % 3}`, text)));
    for (const rest of [0, 1, 2]) {
      const isOfTopic = (_: unknown, i: number) => i % 3 === rest;
      const positions = await positionsIn(store, `topic ${rest}`);
      expect(await textsIn(store, `topic ${rest}`)).toEqual(texts.filter(isOfTopic));
      expect(positions).toEqual(writes.filter(isOfTopic).map(({ position }) => position));
      expect(positions).toEqual(positions.toSorted(comparePositions));
      expect(new Set(positions.map(formatSourcePosition)).size).toBe(100);
    }
  });

  it('each byte value, a batch without bytes, and a view of a larger buffer come back unchanged', async () => {
    const store = await open();
    const all = Uint8Array.from({ length: 256 }, (_, i) => i);
    const batches = [all, new Uint8Array(), all.subarray(10, 20), Buffer.from('pooled')];
    await store.append('together', batches);
    for (const batch of batches) await store.append('alone', [batch]);
    for (const topic of ['together', 'alone']) {
      const stored = await readAll(store, topic);
      expect(stored.map(({ data }) => [...data])).toEqual(batches.map((batch) => [...batch]));
    }
  });

  it('names with quotes, wildcards and emoji stay apart and unchanged', async () => {
    const store = await open();
    await Promise.all(ODD_TEXTS.map((name) => writeTo(store, name, name)));
    expect((await store.listTopics()).toSorted()).toEqual(ODD_TEXTS.toSorted());
    for (const name of ODD_TEXTS) expect(await textsIn(store, name)).toEqual([name]);
  });

  it('an append without batches returns no write', async () => {
    const store = await open();
    expect(await store.append('orders', [])).toEqual([]);
    expect(await textsIn(store, 'orders')).toEqual([]);
  });

  it('a batch of exactly 8 MiB is stored', async () => {
    const store = await open();
    const batch = new Uint8Array(8 * MIB).fill(7);
    await store.append('orders', [batch]);
    expect((await readAll(store, 'orders')).map(({ data }) => sameBytes(data, batch))).toEqual([true]);
  });

  it.each([
    ['an empty name', '', batchesOf('a'), 'invalidArgument', /topic/],
    ['a name with NUL', 'a\0b', batchesOf('a'), 'invalidArgument', /topic/],
    ['a name with a lone surrogate', 'a\ud800', batchesOf('a'), 'invalidArgument', /topic/],
    ['a name of 100,000 characters', 'x'.repeat(100_000), batchesOf('a'), 'invalidArgument', /topic/],
    ['a number as its name', 7, batchesOf('a'), 'invalidArgument', /topic/],
    ['one batch in place of a list', 'orders', new Uint8Array(3), 'invalidArgument', /batches/],
    ['a string as its second batch', 'orders', [new Uint8Array(1), 'b'], 'invalidArgument', /batches\[1\]/],
    ['a batch above 8 MiB', 'orders', [new Uint8Array(1), new Uint8Array(8 * MIB + 1)], 'tooLarge', /8 MiB|8388608/],
    ['more than 64 MiB', 'orders', Array(65).fill(new Uint8Array(MIB)), 'tooLarge', /64 MiB|67108864/],
  ])('an append with %s is refused, and does not harm an append beside it', async (_, name, batches, code, message) => {
    const store = await open();
    const beside = writeTo(store, 'mail', 'a');
    await expect(store.append(wrong(name), wrong(batches))).rejects.toMatchObject(refusal(code, message));
    await beside;
    expect(await store.listTopics()).toEqual(['mail']);
  });

  it.each([{ timeoutMs: 0 }, { timeoutMs: Number.NaN }, { timeoutMs: '5' }, { codec: {} }])(
    'a store with the options %o does not open',
    async (options) => {
      await expect(open(wrong(options))).rejects.toMatchObject(refusal('invalidArgument', /timeoutMs|codec/));
    },
  );
}

function testReads(open: OpenStore): void {
  it('a missing topic has no batches, and a read does not create it', async () => {
    const store = await open();
    expect(await store.read('orders')).toEqual({ batches: [], deletedUpTo: undefined });
    expect(await store.listTopics()).toEqual([]);
  });

  it('a read can begin and end at each batch, also within one append and among copies', async () => {
    const store = await open();
    await writeTo(store, 'orders', 'a', 'b', 'c');
    await storeCopies(store, 'orders', 'd', 'e', 'f');
    await writeTo(store, 'orders', 'g');
    const all = await readAll(store, 'orders');
    expect(all.map(({ data, isCopy }) => (isCopy ? textOf(data).toUpperCase() : textOf(data))).join('')).toBe(
      'abcDEFg',
    );
    for (const [i, { position }] of all.entries()) {
      const { batches } = await store.read('orders', { after: position, maxBatches: 2 });
      expect(batches).toEqual(all.slice(i + 1, i + 3));
    }
  });

  it('a read returns 1,000 batches by default, and stops after about 4 MiB', async () => {
    const store = await open();
    await writeTo(store, 'small', ...numbered('order', 1_500));
    await store.append('large', Array(12).fill(new Uint8Array(MIB)));
    expect((await store.read('small')).batches).toHaveLength(1_000);
    expect((await store.read('large')).batches.length).toBeOneOf([3, 4, 5]);
    expect(await readAll(store, 'large')).toHaveLength(12);
  });

  it('a read for the sender returns the first batch even if that batch exceeds maxBytes', async () => {
    const store = await open();
    await writeTo(store, 'orders', 'first', 'second');
    const { batches } = await store.topic('orders').read(0, undefined, { maxBatches: 10, maxBytes: 1 });
    expect(batches.map(({ data }) => textOf(data))).toEqual(['first']);
  });

  it('a read has the facts exactly if no batch follows, also when it has reached its limit', async () => {
    const store = await open();
    for (const text of ['first', 'second']) await writeTo(store, 'orders', text);
    const topic = store.topic('orders');
    const factsAfter = async (maxBatches: number) =>
      (await topic.read(0, undefined, { maxBatches, maxBytes: MIB })).factsAtEnd;
    expect([await factsAfter(1), await factsAfter(2)]).toEqual([undefined, await topic.facts()]);
  });

  it('a read that ignores the data of copies has the same positions, and the data of the local batches', async () => {
    const store = await open();
    await writeTo(store, 'orders', 'own');
    await storeCopies(store, 'orders', 'a', 'b');
    const limit = { maxBatches: 10, maxBytes: MIB, ignoresCopyData: true };
    const { batches } = await store.topic('orders').read(0, undefined, limit);
    expect(batches.map(({ position }) => position)).toEqual(await positionsIn(store, 'orders'));
    expect(batches.filter(({ isCopy }) => !isCopy).map(({ data }) => textOf(data))).toEqual(['own']);
  });

  it('the backlog counts the local batches after a position, also within one append', async () => {
    const store = await open();
    const startMs = Date.now();
    await writeTo(store, 'orders', 'a', 'bb', 'ccc');
    await storeCopies(store, 'orders', 'copy');
    const last = await writeTo(store, 'orders', 'dddd');
    const [first] = await positionsIn(store, 'orders');
    const topic = store.topic('orders');
    const whole = await topic.backlog?.(0, undefined);
    expect(whole).toMatchObject({ batches: 4, bytes: 10 });
    expect(whole?.oldestAtMs).toSatisfy((atMs: number) => atMs >= startMs - 1 && atMs <= Date.now() + 1);
    expect(await topic.backlog?.(0, first)).toMatchObject({ batches: 3, bytes: 9 });
    expect(await topic.backlog?.(0, last.position)).toEqual({ batches: 0, bytes: 0, oldestAtMs: undefined });
  });

  it.each([
    [{ maxBatches: 0 }, /maxBatches is 0/],
    [{ maxBatches: 1.5 }, /maxBatches is 1.5/],
    [{ segmentId: -1 }, /segmentId is -1/],
    [{ after: '1:0' }, /position "1:0"/],
    [{ after: { ledgerId: 1, entryId: 0 } }, /position .*ledgerId/],
  ])('a read with the options %o is refused', async (options, reason) => {
    const store = await open();
    const message = expect.stringMatching(reason);
    await expect(store.read('orders', wrong(options))).rejects.toMatchObject({ name: 'IsthmusError', message });
  });
}

function testTransactions(open: OpenStore): void {
  it('a transaction reads its own writes, and stores none of them if it throws', async () => {
    const store = await open();
    await writeTo(store, 'orders', 'own');
    const error = new Error('the work fails');
    const failing = store.transaction('orders', async (topic) => {
      await topic.put('key', 'text');
      await topic.append(0, batchesOf('copy'), 'west');
      const { batches } = await topic.read(0, undefined, { maxBatches: 10, maxBytes: MIB });
      expect(batches.map(({ data }) => textOf(data))).toEqual(['own', 'copy']);
      expect(await topic.lastPosition?.(0)).toEqual(batches[1]?.position);
      expect([await topic.get('key'), await topic.keys('k')]).toEqual(['text', ['key']]);
      throw error;
    });
    const beside = store.transaction('mail', (topic) => topic.put('key', 'kept'));
    await expect(failing).rejects.toBe(error);
    await beside;
    expect(await textsIn(store, 'orders')).toEqual(['own']);
    expect(await store.topic('orders').get('key')).toBeOneOf([undefined, null]);
    expect(await store.topic('mail').get('key')).toBe('kept');
  });

  it('transactions on one topic run one at a time', async () => {
    const store = await open();
    const increment = async (topic: TopicWrites<Uint8Array>) =>
      topic.put('count', String(Number((await topic.get('count')) ?? 0) + 1));
    await Promise.all(Array.from({ length: 20 }, () => store.transaction('orders', increment)));
    expect(await store.topic('orders').get('count')).toBe('20');
  });

  it('keys and texts with quotes, wildcards and emoji stay unchanged, and a prefix is no pattern', async () => {
    const store = await open();
    await store.transaction('orders', async (topic) => {
      for (const text of [...ODD_TEXTS, 'a_1', 'a_😀', 'ab1', 'A_1', 'a_2']) await topic.put(text, text);
      await topic.remove('a_2');
    });
    for (const text of ODD_TEXTS) expect(await store.topic('orders').get(text)).toBe(text);
    const keys = await store.transaction('orders', (topic) => topic.keys('a_'));
    expect(keys.toSorted()).toEqual(['a_1', 'a_😀']);
  });

  it('a topic that is deleted and written again has the next generation, and no old batch or record', async () => {
    const store = await open();
    await writeTo(store, 'orders', 'old');
    await store.transaction('orders', (topic) => topic.put('key', 'old'));
    await deleteTopic(store, 'orders');
    expect([await store.listTopics(), await textsIn(store, 'orders')]).toEqual([[], []]);
    const next = { name: 'orders', generation: 1 };
    expect(await store.listGenerations?.()).toEqual([next]);
    expect((await writeTo(store, 'orders', 'new')).topic).toEqual(next);
    expect(await textsIn(store, 'orders')).toEqual(['new']);
    expect(await store.topic('orders').get('key')).toBeOneOf([undefined, null]);
  });

  it('replaceState stores its text only if the state is still the expected one', async () => {
    const store = await open();
    expect(await store.replaceState?.('missing', 'a')).toBe(false);
    const results = await Promise.all(['a', 'b'].map((text) => store.replaceState?.(undefined, text)));
    expect(results.toSorted()).toEqual([false, true]);
    const winner = results[0] ? 'a' : 'b';
    expect(await store.replaceState?.('other', 'c')).toBe(false);
    expect(await store.loadState()).toBe(winner);
    expect(await store.replaceState?.(winner, 'c')).toBe(true);
    expect(await store.loadState()).toBe('c');
  });

  it('a watcher hears of an append', async () => {
    const store = await open();
    const heard = new Set<string>();
    const stop = store.watch?.((topic) => heard.add(topic));
    // A hint can be lost while the watch begins.
    await expect.poll(() => writeTo(store, 'orders', 'a').then(() => [...heard])).toEqual(['orders']);
    stop?.();
  });
}

function testSegments(open: OpenStore): void {
  const messages = numbered('value', 40).map((value, i) => ({ key: `key ${i % 20}`, value }));
  const layout = createLayout({ segments: 2, buckets: 1, nowMs: 0 });

  it('an append puts each message into the segment of its key, and returns the last write of each segment', async () => {
    const store = await open({ codec: CODEC });
    await createTopic(store, 'orders', layout);
    const writes = await store.append('orders', [encode(messages.slice(0, 25)), encode(messages.slice(25))]);
    expect(writes).toHaveLength(2);
    for (const { segmentId, range } of layout.active) {
      const isInRange = (hash: number) => hash >= range.start && hash <= range.end;
      const stored = await readAll(store, 'orders', segmentId);
      const expected = messages.filter(({ key }) => isInRange(segmentHash(hashKey(key))));
      expect(stored.flatMap(({ data }) => messagesOf(data))).toEqual(expected);
      expect(writes).toContainEqual(expect.objectContaining({ segmentId, position: stored.at(-1)?.position }));
    }
  });

  it('an append with a batch that the codec cannot decode stores none of its batches', async () => {
    const store = await open({ codec: CODEC });
    await createTopic(store, 'orders', layout);
    await expect(store.append('orders', [encode(messages), ...batchesOf('no JSON')])).rejects.toThrow();
    for (const { segmentId } of layout.active) expect(await readAll(store, 'orders', segmentId)).toEqual([]);
  });

  it('a read of a topic with several segments is refused without a segmentId', async () => {
    const store = await open({ codec: CODEC });
    await createTopic(store, 'orders', layout);
    await expect(store.read('orders')).rejects.toMatchObject(refusal('invalidOperation', /segmentId/));
  });
}

function testRetention(open: OpenStore): void {
  /** The local batches a to d, and the copies e and f. */
  async function filled() {
    const store = await open();
    await writeTo(store, 'orders', 'a');
    await writeTo(store, 'orders', 'b');
    await writeTo(store, 'orders', 'c', 'd');
    await storeCopies(store, 'orders', 'e', 'f');
    return { store, positions: await positionsIn(store, 'orders') };
  }

  it('the batches that a peer needs stay, and deletedUpTo is the last deleted batch', async () => {
    const { store, positions } = await filled();
    expect(await store.deleteOldBatches({ replication: needingAfter(undefined), keepMs: 0 })).toBe(0);
    expect((await store.read('orders')).deletedUpTo).toBeUndefined();
    expect(await store.deleteOldBatches({ replication: needingAfter(positions[1]), keepMs: 0 })).toBe(2);
    expect(await textsIn(store, 'orders')).toEqual(['c', 'd', 'e', 'f']);
    expect((await store.read('orders')).deletedUpTo).toEqual(positions[1]);
  });

  it('a batch that a peer needs stays even if an earlier batch of its append may go', async () => {
    const { store, positions } = await filled();
    const count = await store.deleteOldBatches({ replication: needingAfter(positions[2]), keepMs: 0 });
    expect(count).toBeOneOf([2, 3]);
    expect(await positionsIn(store, 'orders')).toEqual(positions.slice(count));
    expect((await store.read('orders')).deletedUpTo).toEqual(positions[count - 1]);
  });

  it('batches that are younger than keepMs stay', async () => {
    const { store } = await filled();
    expect(await store.deleteOldBatches({ replication: 'none', keepMs: 3_600_000 })).toBe(0);
    expect(await textsIn(store, 'orders')).toHaveLength(6);
  });

  it('the batches after consumedUpTo stay, and all stay if it returns undefined', async () => {
    const { store, positions } = await filled();
    const asked: unknown[] = [];
    const consumedUpTo = async (...segment: unknown[]) => {
      asked.push(segment);
      return positions[0];
    };
    expect(await store.deleteOldBatches({ ...NO_PEERS, consumedUpTo: () => undefined })).toBe(0);
    expect(await store.deleteOldBatches({ ...NO_PEERS, consumedUpTo })).toBe(1);
    expect(asked).toContainEqual([ORDERS, 0]);
    expect(await positionsIn(store, 'orders')).toEqual(positions.slice(1));
  });

  it('deleted copies do not count for deletedUpTo, and the next batch comes after all deleted batches', async () => {
    const { store, positions } = await filled();
    expect(await store.deleteOldBatches(NO_PEERS)).toBe(6);
    expect(await store.read('orders')).toEqual({ batches: [], deletedUpTo: positions[3] });
    expect(await store.topic('orders').lastPosition?.(0)).toEqual(positions[5]);
    await writeTo(store, 'orders', 'g');
    expect((await store.read('orders', { after: positions[5] })).batches).toHaveLength(1);
  });

  it('the option `topic` leaves the other topics alone', async () => {
    const { store } = await filled();
    await writeTo(store, 'mail', 'a');
    expect(await store.deleteOldBatches({ ...NO_PEERS, topic: 'mail' })).toBe(1);
    expect(await textsIn(store, 'orders')).toHaveLength(6);
  });

  it('a topic that is deleted and created again during the call keeps its new batches', async () => {
    const { store } = await filled();
    async function consumedUpTo(): Promise<SourcePosition> {
      await deleteTopic(store, 'orders');
      return (await writeTo(store, 'orders', 'new')).position;
    }
    await store.deleteOldBatches({ ...NO_PEERS, consumedUpTo });
    expect(await textsIn(store, 'orders')).toEqual(['new']);
  });

  it.each([
    ['replication', { keepMs: 0 }],
    ['replication', { replication: 'all', keepMs: 0 }],
    ['keepMs', { replication: 'none' }],
    ['keepMs', { replication: 'none', keepMs: -1 }],
    ['consumedUpTo', { ...NO_PEERS, consumedUpTo: 5 }],
  ])('a wrong `%s` in %o is refused, and nothing is deleted', async (field, options) => {
    const { store } = await filled();
    await expect(store.deleteOldBatches(wrong(options))).rejects.toMatchObject(
      refusal('invalidArgument', RegExp(field)),
    );
    expect(await textsIn(store, 'orders')).toHaveLength(6);
  });
}

function testClose(open: OpenStore): void {
  it('close waits for the calls that are under way, and later calls reject', async () => {
    const store = await open();
    let ended = 0;
    const calls = numbered('order', 10).map((text) => store.append(text, batchesOf(text)).then(() => ended++));
    await store.close();
    expect(ended).toBe(10);
    await Promise.all(calls);
    const later = [
      () => store.append('orders', batchesOf('late')),
      () => store.read('orders'),
      () => store.listTopics(),
      () => store.topic('orders').facts(),
      () => store.transaction('orders', (topic) => topic.facts()),
      () => store.deleteOldBatches(NO_PEERS),
    ];
    for (const call of later)
      await expect(call()).rejects.toMatchObject({ name: 'IsthmusError', message: expect.stringMatching(/closed/) });
    await store.close();
  });
}
