/** The laws of forwarding and the suite for its store pass for right code, and fail for each broken duty. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as forwarding from 'isthmus/forwarding';
import {
  type Forwarding,
  type RegisterTest,
  type TopicStoreSetup,
  testForwarding,
  testForwardingStore,
  testSpanStore,
} from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { type Order, OrderStore, type StoreFault } from '../support/forwarding-store.js';
import { type TopicFault, topicSetup } from '../support/topic-store.js';
import { verdictOf } from '../support/verdict.js';

/** Runs the one test whose title has this text. */
function run(suite: (test: RegisterTest) => void, title: string): Promise<void> {
  const tests: (() => Promise<void>)[] = [];
  suite((name, test) => void (name.includes(title) && tests.push(test)));
  expect(tests).toHaveLength(1);
  return Promise.all(tests.map((test) => test())).then(() => undefined);
}

describe.concurrent.each([
  ['two segments', [0x8000]],
  ['one segment', []],
  ['three partitions', 3],
])('a store with %s', (_, cut) => {
  testForwardingStore(() => new OrderStore(cut).setup(), it);
  describe('and storeSpan', () => testSpanStore(() => new OrderStore(cut).setup(), it));
  describe('and storeSpans', () => testSpanStore(() => topicSetup(cut), it));
});

type Case = [fault: StoreFault, title: string, rule: RegExp];
const setupOf = (fault: StoreFault) => () => new OrderStore(fault === 'drops partitions' ? 3 : [0x8000], fault).setup();

const OF_BOTH: Case[] = [
  ['always answers stored', 'a repetition stores nothing', /answer of admit/],
  ['reverses a batch', 'a repetition stores nothing', /records of each key/],
  ['writes the window only with records', 'an idle source', /window of a repetition is not stored/],
  ['stores the whole offer', 'only the lower parent', /ignores admit/],
  ['keeps 128 sources', 'a window of its own', /is forgotten/],
  ['has no lock', 'at the same time', /without a lock/],
  ['has no lock', 'race with the first batch', /without a lock/],
  ['has no transaction', 'a failed statement', /not in one transaction/],
  ['hides a failure', 'a failed statement', /reported as success/],
  ['ignores a seal', 'answers sealed', /sealed segment takes/],
  ['splits without the lock', 'races with a split', /still takes a write/],
  ['inherits nothing', 'after a split', /does not inherit/],
  ['forgets by prefix', 'on request', /wrong sources/],
  ['reads the windows before the seal', 'a split that races', /before the seal/],
  ['reads the windows before the seal', 'a merge that races', /before the seal/],
  ['opens a child without its windows', 'a split that races', /takes a write without them/],
  ['inherits 100 windows', 'many sources, with their times', /not inherited/],
  ['inherits no time', 'many sources, with their times', /seenAtMs/],
  ['writes 100 records at a time', 'a large batch', /one transaction/],
  ['reverses a batch', 'a large batch', /^the records of one offer are not stored in their order/],
  ['commits every 500 records', 'an offer of 1,000', /^a large offer is committed in chunks/],
  ['commits every 10,000 records', 'an offer of `maxRecords`', /^a large offer is committed in chunks/],
  ['repeats its writes after a failed commit', 'its commit is lost', /^a commit whose response is lost/],
  ['inherits again when it finishes a split', 'finished again', /^a split that is finished twice/],
  ['inherits again if another process has finished its split', 'a slow split', /^a split that is finished twice/],
  ['drops partitions', 'number of partitions', /does not reach/],
];

it.concurrent.each<Case>([
  ...OF_BOTH,
  ['writes no window', 'a repetition stores nothing', /answer of admitOffer/],
  ['inherits from the first parent', 'only the upper parent', /both parents/],
  ['ignores the case of a source', 'a window of its own', /taken for another/],
  ['drops sourceRange', 'keeps its sourceRange', /does not reach/],
  ['drops fingerprint', 'the answer conflict', /does not reach/],
  ['drops previous', 'the answer restored', /does not reach/],
])('a store that %s fails the test "%s"', (fault, title, rule) =>
  expect(run((test) => testForwardingStore(setupOf(fault), test), title)).rejects.toThrow(rule),
);

it.concurrent.each<Case>([
  ...OF_BOTH,
  ['writes no window', 'a repetition stores nothing', /unknownSource/],
  ['inherits from the first parent', 'only the upper parent', /unknownSource/],
  ['ignores the case of a source', 'a window of its own', /overtaken/],
  ['takes a span for a numbered batch', 'a repetition stores nothing', /returns "stored", and not the answer/],
  ['ignores the start of a span', 'after a gap', /does not report a gap/],
  ['takes each span for a first one', 'only a first span', /unknown source is accepted/],
  ['skips empty spans', 'an empty span', /is skipped/],
  ['rounds positions', '56 digits', /is rounded/],
  ['loses the positions of records', 'overlaps a stored one', /positionOf/],
  ['answers idle checks from memory', 'sees what another process', /from memory/],
  ['answers idle checks from memory', 'sees a seal', /from memory/],
  ['answers idle checks from memory', 'a window is gone', /from memory/],
  ['cuts a window at 4,000 characters', 'a long window', /is cut/],
])('a store of spans that %s fails the test "%s"', (fault, title, rule) =>
  expect(run((test) => testSpanStore(setupOf(fault), test), title)).rejects.toThrow(rule),
);

it.concurrent.each<[TopicFault, string, RegExp]>([
  ['drops parents', 'only after all its parents', /opens before its parent/],
  ['drops parents', 'after a restore', /a restore has taken back/],
  ['keeps only the first parent', 'only after all its parents', /opens before its parent/],
  ['drops the range of a parent', 'many children', /does not reach the window/],
  ['reads no windows of parents', 'only after all its parents', /parents are not read/],
  ['drops ended', 'only after all its parents', /`ended` does not reach/],
  ['writes windows only with records', 'only after all its parents', /`ended` does not reach/],
  ['drops lacks', 'only after all its parents', /loses `lacks`/],
  ['drops the partitions of an answer', 'a question', /loses `lacks` or `partitions`/],
  ['drops isQuestion', 'a question', /`isQuestion` does not reach/],
  ['inherits no end', 'both halves of a split know', /does not inherit an end/],
  ['inherits no end', 'a merged segment knows', /does not inherit an end/],
  ['remembers ended parents', 'after a restore', /a restore has taken back/],
  ['reads 100 windows', 'offers of many sources', /all its windows/],
  ['reads 100 windows', 'many children', /parents are not read/],
  ['writes only the first batch', 'offers of many sources', /number of stored records/],
  ['sorts the offers', 'sees the earlier ones', /in their order/],
  ['commits each offer', 'an invalid offer', /not in one transaction/],
  ['commits each offer', 'all stored, or none', /not in one transaction/],
  ['has no lock', 'calls for all segments overlap', /windows of each other/],
  ['has no lock', 'race with the first batch', /without a lock/],
  ['answers idle checks from memory', 'sees a restore', /from memory/],
])('a store of a topic that %s fails the test "%s"', (fault, title, rule) => {
  const setup = () => topicSetup(fault === 'drops the partitions of an answer' ? 3 : [0x8000], fault);
  return expect(run((test) => testSpanStore(setup, test), title)).rejects.toThrow(rule);
});

it.each<[string, StoreFault | undefined, TopicFault | undefined]>([
  ['storeSpan', 'has no lock', undefined],
  ['storeSpans', undefined, 'has no lock'],
])('a store with both calls fails if only its %s has no lock', (_, ofSpan, ofSpans) => {
  const setup = () => {
    const store = new OrderStore([0x8000], ofSpan);
    const { destination, ...rest } = topicSetup(store, ofSpans);
    const storeSpan: OrderStore['storeSpan'] = (offer) => store.storeSpan(offer);
    return { ...rest, destination: { ...destination, storeSpan }, reopen: undefined };
  };
  return expect(run((test) => testSpanStore(setup, test), 'at the same time')).rejects.toThrow(/without a lock/);
});

/** Runs one test on a correct store that awaits `before` at the start of each call. */
function runWith(title: string, before: (records: number, store: OrderStore) => unknown, maxRecords?: number) {
  const setup = (): TopicStoreSetup<Order> => {
    const store = new OrderStore([0x8000]);
    const { destination, ...rest } = topicSetup(store);
    const storeSpans: typeof destination.storeSpans = async (segmentId, offers, sources) => {
      await before(offers.flatMap(({ records }) => records).length, store);
      return destination.storeSpans(segmentId, offers, sources);
    };
    return { ...rest, maxRecords, destination: { ...destination, storeSpans } };
  };
  return verdictOf((test) => testSpanStore(setup, (name, work) => name.includes(title) && test(name, work)));
}

it('a store passes if the later of two overlapping calls comes first', async () => {
  let calls = 0;
  expect(await runWith('calls for all segments overlap', () => calls++ < 2 && nextTurn())).toBe('accepted');
  expect(calls).toBeGreaterThanOrEqual(4);
});

it('a store with one statement for each record passes the test of a large offer', async () => {
  let statements = 0;
  const insertEach = async (records: number, store: OrderStore) => {
    for (let i = 0; i < records; i++, statements++) await store.step();
  };
  expect(await runWith('an offer of 1,000', insertEach)).toBe('accepted');
  expect(statements).toBeGreaterThan(1_000);
});

it('a store may refuse a large offer, unless its maxRecords allows the offer', async () => {
  const limit = (records: number) => records > 600 && Promise.reject(new Error('too large'));
  expect(await runWith('an offer of 1,000', limit)).toBe('accepted');
  expect(await runWith('an offer of 1,000', limit, 1_000)).toBe('too large');
});

it.each([0, 1.5, Number.NaN])('maxRecords of %d is refused with the value and the rule', async (maxRecords) => {
  expect(await runWith('an offer of `maxRecords`', () => undefined, maxRecords)).toBe(
    `maxRecords is ${maxRecords}: must be a positive integer or Infinity`,
  );
});

const { admitOffer, admitSpan, createForwarder, forwardLog, inheritWindows } = forwarding;

it.each<[string, string, Partial<Forwarding>]>([
  ['inherits nothing', 'once and in order', { inheritWindows: () => [] }],
  [
    'inherits the floors of one parent for all keys',
    'once and in order',
    {
      inheritWindows: (parents, range) =>
        inheritWindows(parents, range).map((one) => ({
          ...one,
          floors: one.floors.replace(/\[\d+,\d+,(\d+)\]/g, '[0,65535,$1]'),
        })),
    },
  ],
  [
    'stores a whole offer if one record is new',
    'once and in order',
    {
      admitOffer: (offer, window, host) => {
        const admission = admitOffer(offer, window, host);
        return { ...admission, records: admission.records && offer.records };
      },
    },
  ],
  [
    'takes a seal for a success',
    'repeated within the call',
    {
      createForwarder: (to) =>
        createForwarder({
          hashOf: to.hashOf,
          layout: () => to.layout(),
          store: (offer) => to.store(offer).then(() => 'stored'),
        }),
    },
  ],
  ['never says overtaken', 'overtaken', { admitOffer: (...args) => ({ ...admitOffer(...args), answer: 'stored' }) }],
  [
    'opens each batch',
    'not opened',
    { createForwarder: (to) => (batch) => createForwarder(to)({ ...batch, sourceRange: undefined }) },
  ],
  [
    'keeps the first time',
    'time of the last offer',
    {
      admitOffer: (offer, window, host) =>
        admitOffer(offer, window, { hashOf: host.hashOf, nowMs: window?.seenAtMs ?? host.nowMs }),
    },
  ],
  [
    'ignores gaps',
    'rivals that read',
    { admitSpan: (offer, ...rest) => admitSpan({ ...offer, after: '-1' }, ...rest) },
  ],
  [
    'begins each source anew',
    'a forgotten source',
    { admitSpan: (offer, ...rest) => admitSpan({ ...offer, isFirst: true }, ...rest) },
  ],
  [
    'hides a trimmed log',
    'a restored store',
    { forwardLog: (...args) => forwardLog(...args).then(() => ({ type: 'ended' })) },
  ],
  [
    'opens each span',
    'pass verbatim',
    { forwardLog: (log, ...rest) => forwardLog({ ...log, sourceRange: undefined }, ...rest) },
  ],
])('forwarding that %s breaks the law "%s"', (_, title, broken) =>
  expect(run((test) => testForwarding({ ...forwarding, ...broken }, test), title)).rejects.toThrow(/Counterexample/),
);
