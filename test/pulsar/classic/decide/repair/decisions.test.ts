import { describe, expect, it } from 'vitest';
import { parseEntry } from '../../../../../src/modules/entry/index.js';
import type { Segment } from '../../../../../src/modules/layout/index.js';
import {
  type Circumstances,
  Consequences,
  consequencesOf,
  describeMessages,
  MissingEntries,
  Rejections,
  type RepairFacts,
  whyHarmful,
  whyNoRoom,
  whyStillExpected,
  whyUnlike,
} from '../../../../../src/pulsar/classic/decide/index.js';
import { GIVE_WAY_AT } from '../../../../../src/supervisor/core/comparison/index.js';
import { at, batch, chunk, ENCRYPTED, message, NO_LIMITS, NOW_MS } from '../../pair.js';

const saying = (words: string | undefined) => (words === undefined ? undefined : expect.stringContaining(words));

describe('the refusals of a repair', () => {
  it.for([
    ['the same name', 'orders-partition-0', undefined],
    ['no partitions', 'orders', 'other partitions'],
    ['no such partition', undefined, 'other partitions'],
  ] as const)('a destination with %s', ([, name, words]) => {
    const named = (legacyTopicName: string) => ({ legacyTopicName }) as Segment;
    expect(whyUnlike(named('orders-partition-0'), name === undefined ? name : named(name))).toEqual(saying(words));
  });

  it.for([
    ['is missing', undefined, 'does not replicate'],
    ['is not connected, and has a backlog', { isConnected: false, backlog: 1, oldestMs: 0 }, 'is not connected'],
    [
      'is not connected, and keeps sends of a cleared backlog',
      { isConnected: false, backlog: 0, oldestMs: 1_000 },
      'is not connected',
    ],
    ['is disconnected because it is idle', { isConnected: false, backlog: 0, oldestMs: 999 }, undefined],
    ['has a send from before the comparison', { isConnected: true, backlog: 0, oldestMs: 1_000 }, 'waits for answers'],
    ['has only later sends', { isConnected: true, backlog: 0, oldestMs: 999 }, undefined],
  ] as const)('a replicator that %s', ([, queue, words]) => {
    expect(whyStillExpected(queue, 1_000)).toEqual(saying(words));
  });

  it.for([
    ['no quota', 0, 1e9, undefined],
    ['just enough room', 1_000, 1_000 * GIVE_WAY_AT - 100, undefined],
    ['a byte too few', 1_000, 1_000 * GIVE_WAY_AT - 99, 'quota of 1000 bytes. Raise it to at least 100'],
  ] as const)('a destination with a backlog and %s', ([, quota, bytes, words]) => {
    const facts = { ...NO_LIMITS, backlogBytes: 100, quota: { bytes: quota, ageMs: 0 } };
    expect(whyNoRoom(facts, bytes)).toEqual(saying(words));
  });

  const [plain, compacted, nearMs] = [message(''), { isCompacted: true }, 10_000 * GIVE_WAY_AT];
  const aging = { quota: { bytes: 0, ageMs: 10_000 } };
  it.for<[string, Uint8Array, Partial<RepairFacts>, number, string | undefined]>([
    ['an old message without limits', message('', { partitionKey: 'k' }), {}, 1e9, undefined],
    ['a message without a key on a compacted topic', plain, compacted, 0, undefined],
    ['a key on a compacted topic', message('', { partitionKey: 'k' }), compacted, 0, 'compacted'],
    ['a batch with one key on a compacted topic', batch([undefined, 'k']), compacted, 0, 'compacted'],
    ['an encrypted batch on a compacted topic', batch([undefined], ENCRYPTED), compacted, 0, 'compacted'],
    ['a message that is not yet near its time to live', plain, { ttlMs: 10_000 }, nearMs - 1, undefined],
    ['a message near its time to live', plain, { ttlMs: 10_000 }, nearMs, 'time to live of 10 s'],
    ['a message under a hidden time to live', plain, { ttlMs: undefined }, 1e9, undefined],
    ['a message that is not yet near the age of the quota', plain, aging, nearMs - 1, undefined],
    ['a message near the age of the quota', plain, aging, nearMs, 'age of 10 s'],
  ])('%s', ([, bytes, facts, ageMs, words]) => {
    expect(whyHarmful(parseEntry(bytes), { ...NO_LIMITS, ...facts }, NOW_MS + ageMs, {})).toEqual(saying(words));
  });
});

describe('the consequences of a repair', () => {
  const original = { position: at(5), entry: parseEntry(message('')) };
  const of = (facts: Partial<RepairFacts>, ageMs = 0, more: Partial<Circumstances> = {}) => [
    ...consequencesOf(
      original,
      { ...NO_LIMITS, ...facts },
      { nowMs: NOW_MS + ageMs, isProven: true, schema: undefined, codecs: {}, ...more },
    ),
  ];
  const upTo = (id: number) => new Map([['billing', [[undefined, at(id)] as const]]]);
  const aging = { quota: { bytes: 0, ageMs: 10_000 } };

  it.for<[string, Parameters<typeof of>, string[]]>([
    ['a proven gap without limits', [{}, 1e9], []],
    ['a gap without a proof', [{}, 0, { isProven: false }], ['unproven asks']],
    ['a processed message on a standby', [{ acknowledged: upTo(5) }], []],
    ['a processed message beside consumers', [{ acknowledged: upTo(5), consumed: ['billing'] }], ['processed asks']],
    ['an open message beside consumers', [{ acknowledged: upTo(4), consumed: ['billing'] }], []],
    ['a tenth of the time to live', [{ ttlMs: 10_000 }, 1_000], ['earlyExpiry']],
    ['more of the time to live', [{ ttlMs: 10_000 }, 1_001], ['earlyExpiry asks']],
    ['a hidden time to live', [{ ttlMs: undefined }], ['hiddenExpiry asks']],
    ['a message without a key under a hidden policy of compaction', [{ isCompacted: undefined }], []],
    ['a tenth of a quota by age', [aging, 1_000], ['earlyQuota']],
    ['more of a quota by age', [aging, 1_001], ['earlyQuota asks']],
    ['a known schema', [{}, 0, { schema: 'known' }], []],
    ['the next schema', [{}, 0, { schema: 'next' }], ['newSchema']],
    ['a schema after an unrelated one', [{}, 0, { schema: 'unrelated' }], ['newSchema asks']],
  ])('%s', ([, given, expected]) => {
    expect(of(...given).map((one) => one.code + (one.needsConfirmation ? ' asks' : ''))).toEqual(expected);
  });

  it('are summed by their kind, and name the most life that others can lose', () => {
    const sums = new Consequences();
    for (const ageMs of [2_000, 5_000, 3_000, 500]) for (const one of of({ ttlMs: 10_000 }, ageMs)) sums.add(one, 2);
    expect(sums.all).toMatchObject([
      { messages: 6, text: saying('up to 5 s early') },
      { messages: 2, text: saying('up to 1 s early') },
    ]);
  });
});

it.for<[string, Uint8Array, Uint8Array, boolean]>([
  ['an equal entry', message('xx'), message('yy'), true],
  ['a smaller entry', message('xx'), message('y'), false],
  ['a shorter delay', message('', { deliverAtMs: NOW_MS + 9 }), message('', { deliverAtMs: NOW_MS + 8 }), false],
  ['an encrypted entry', message(''), message('', ENCRYPTED), false],
  ['a larger plain entry', message('', ENCRYPTED), message('y'.repeat(99)), true],
  ['a chunk', message(''), chunk(0, 2), false],
])('the third refusal of an entry decides whether that of %s is foreseen', ([, refused, next, isForeseen]) => {
  const rejections = new Rejections();
  const foreseen = [1, 2, 3].map(() => {
    rejections.add(parseEntry(refused), 'no');
    return rejections.foresee(parseEntry(next));
  });
  expect(foreseen).toEqual([undefined, undefined, isForeseen ? 'no' : undefined]);
});

describe('the list of missing entries', () => {
  function listing(log: readonly Uint8Array[], ids: readonly number[]) {
    const missing = new MissingEntries();
    const stored = (id: number) => ({ position: at(id), bytes: log[id] as Uint8Array });
    for (const id of ids) missing.add(stored(id), parseEntry(stored(id).bytes).metadata.numMessagesInBatch ?? 1);
    const next = (id: number) => missing.next(stored(id)).map(({ position }) => Number(position.entryId));
    const settle = (id: number) => missing.settle({ position: at(id), entry: parseEntry(stored(id).bytes) });
    return { missing, next, settle };
  }
  const plain = message('');

  it.for<[string, Uint8Array[], number[], number[][]]>([
    ['only the listed entries', [plain, plain, plain], [1], [[], [1], []]],
    ['no copy of another cluster', [message('', { replicatedFrom: 'c' })], [0], [[]]],
    ['no damaged entry', [new Uint8Array(3), plain], [1], [[], [1]]],
    ['all chunks of a message that lacks one', [chunk(0, 2), plain, chunk(1, 2)], [0], [[], [], [0, 2]]],
    ['no chunk of a message that is complete', [chunk(0, 2), chunk(1, 2), plain], [2], [[], [], [2]]],
    ['a message once, if its last chunk is repeated', [chunk(0, 2), chunk(1, 2), chunk(1, 2)], [0], [[], [0, 1], []]],
  ])('hands out %s', ([, log, ids, expected]) => {
    const { next } = listing(log, ids);
    expect(log.map((_, id) => next(id))).toEqual(expected);
  });

  it('counts each listed entry once, in any order, and leaves it out of the next read', () => {
    const log = [plain, batch(['x', 'y']), plain, plain, plain, plain];
    const { missing, next, settle } = listing(log, [0, 1, 2, 3, 4]);
    expect(missing.bytes).toBeGreaterThan(log.slice(0, 5).reduce((sum, { length }) => sum + length, 0));
    expect([4, 0, 1, 5, 3, 4, 1, 0, 3].map(settle)).toEqual([1, 1, 2, 0, 1, 0, 0, 0, 0]);
    missing.restart();
    expect([missing.messages, log.flatMap((_, id) => next(id))]).toEqual([1, [2]]);
  });

  it('needs entries up to the last listed one, and the remaining chunks of a listed message', () => {
    const log = [chunk(0, 2, 'other'), chunk(0, 3), chunk(1, 3), chunk(2, 3)];
    const { missing, next } = listing(log, [1]);
    expect(log.map((_, id) => next(id) && missing.needsMore(at(id)))).toEqual([true, true, true, false]);
  });

  it('forgets the chunks of an interrupted read', () => {
    const { missing, next } = listing([chunk(0, 2), chunk(1, 2)], [0]);
    next(0);
    missing.restart();
    expect([next(0), next(1)]).toEqual([[], [0, 1]]);
  });
});

it.for<[string, Uint8Array, object[]]>([
  ['a message', message('', { partitionKey: 'k', eventTimeMs: 5 }), [{ key: 'k', eventTimeMs: 5 }]],
  ['a chunk', chunk(1, 2), [{ key: null, chunkId: 1 }]],
  ['a batch', batch(['k', undefined]), ['k', null].map((key, batchIndex) => ({ key, batchIndex }))],
  ['an encrypted batch', batch(['k'], ENCRYPTED), [{ batchIndex: 0 }]],
])('%s that is missing is named with what can be read of it', ([, bytes, expected]) => {
  expect(describeMessages(parseEntry(bytes), 3, at(7), {})).toEqual(
    expected.map((more) => ({ partition: 3, id: '1:7', publishTimeMs: NOW_MS, ...more })),
  );
});
