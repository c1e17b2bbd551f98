/** The laws of forwarding and the suite for its store pass for right code, and fail for each broken duty. */
import * as forwarding from 'isthmus/forwarding';
import { type Forwarding, type RegisterTest, testForwarding, testForwardingStore } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { OrderStore, type StoreFault } from '../support/forwarding-store.js';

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
])('a store with %s', (_, cut) => testForwardingStore(() => new OrderStore(cut).setup(), it));

it.concurrent.each<[StoreFault, string, RegExp]>([
  ['writes no window', 'a repetition stores nothing', /answer of admitOffer/],
  ['always answers stored', 'a repetition stores nothing', /answer of admitOffer/],
  ['reverses a batch', 'a repetition stores nothing', /records of each key/],
  ['writes the window only with records', 'an idle source', /window of a repetition is not stored/],
  ['stores the whole offer', 'only the lower parent', /ignores admitOffer/],
  ['ignores the case of a source', 'a window of its own', /taken for another/],
  ['keeps 128 sources', 'a window of its own', /is forgotten/],
  ['has no lock', 'at the same time', /without a lock/],
  ['has no lock', 'race with the first batch', /without a lock/],
  ['has no transaction', 'a failed statement', /not in one transaction/],
  ['hides a failure', 'a failed statement', /reported as success/],
  ['ignores a seal', 'answers sealed', /sealed segment takes/],
  ['splits without the lock', 'races with a split', /still takes a write/],
  ['inherits nothing', 'after a split', /does not inherit/],
  ['inherits from the first parent', 'only the upper parent', /both parents/],
  ['forgets by prefix', 'on request', /wrong sources/],
])('a store that %s fails the test "%s"', (fault, title, rule) =>
  expect(
    run((test) => testForwardingStore(() => new OrderStore([0x8000], fault).setup(), test), title),
  ).rejects.toThrow(rule),
);

const { admitOffer, createForwarder, inheritWindows } = forwarding;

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
])('forwarding that %s breaks the law "%s"', (_, title, broken) =>
  expect(run((test) => testForwarding({ ...forwarding, ...broken }, test), title)).rejects.toThrow(/Counterexample/),
);
