/** Each adapter here has one mistake that is easy to make on a database. The suites must name it. */

import type { BrokerStorage, CopyStore, CursorStore, EntrySource, Layout, LayoutStore, StorageChange } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { formatSourcePosition, laterSession } from 'isthmus/core';
import {
  type RegisterTest,
  testBrokerStorage,
  testCopyStore,
  testCursorStore,
  testEntrySource,
  testLayoutStore,
} from 'isthmus/testing';
import { expect, it } from 'vitest';
import { storeIn } from '../../src/testing/copy-suite.js';
import { copySetup, cursorSetup, newTopic, sourceSetup } from '../support/memory-suites.js';
import { verdictOf } from '../support/verdict.js';

type Topic = ReturnType<typeof newTopic>;
type Step = () => Promise<void> | undefined;
type Suite = (test: RegisterTest) => void;

const NOTHING: StorageChange = { puts: [], deletes: [], appends: [], trims: [] };
const NO_STEP: Step = () => undefined;

/** A broken adapter calls `step` before each statement. */
function statements() {
  let next = NO_STEP;
  const intercept = (step: Step) => {
    next = step;
  };
  return { step: () => next(), intercept, patienceMs: 10_000 };
}

const copies =
  (change: (inner: CopyStore, step: Step, topic: Topic) => Partial<CopyStore>): Suite =>
  (test) =>
    testCopyStore(() => {
      const [topic, { step, ...hooks }] = [newTopic(), statements()];
      const { failNextWrite: _, ...setup } = copySetup(topic);
      const split = async (segmentId: number) => {
        await step();
        await setup.split(segmentId);
      };
      const open = (own: Step) => ({ ...setup.copies, ...change(setup.copies, own, topic) });
      return { ...setup, ...hooks, split, copies: open(step), reopen: () => open(NO_STEP) };
    }, test);

/** Runs a method as one statement. */
const atomically =
  <Call extends unknown[], Result>(step: Step, method: (...call: Call) => Promise<Result>) =>
  async (...call: Call) => {
    await step();
    return method(...call);
  };

const source =
  (change: (inner: EntrySource, step: Step, topic: Topic) => Partial<EntrySource>, otherRemote = 'c'): Suite =>
  (test) =>
    testEntrySource(() => {
      const [topic, { step, ...hooks }] = [newTopic(), statements()];
      const setup = sourceSetup(topic);
      const read = atomically(step, setup.source.read);
      const broken = { ...setup.source, read, ...change(setup.source, step, topic) };
      return { ...setup, ...hooks, source: broken, otherRemote: () => topic.source(otherRemote) };
    }, test);

const cursors =
  (change: (inner: CursorStore, step: Step) => Partial<CursorStore>, otherRemote = 'c'): Suite =>
  (test) =>
    testCursorStore(() => {
      const [topic, { step, ...hooks }] = [newTopic(), statements()];
      const setup = cursorSetup(topic);
      const store = { ...setup.store, write: atomically(step, setup.store.write), ...change(setup.store, step) };
      return { ...setup, ...hooks, store, otherRemote: () => topic.cursors(otherRemote) };
    }, test);

const layouts =
  (change: (inner: LayoutStore, step: Step, topic: Topic) => Partial<LayoutStore>, isKept = true): Suite =>
  (test) =>
    testLayoutStore(() => {
      const [topic, { step, ...hooks }] = [newTopic(), statements()];
      const { store, segments } = topic.layoutHost();
      const host = {
        segments,
        store: { ...store, commit: atomically(step, store.commit), ...change(store, step, topic) },
      };
      return { ...hooks, host, reopen: () => (isKept ? topic : newTopic()).layoutHost() };
    }, test);

const storage =
  (change: (inner: BrokerStorage, step: Step) => Partial<BrokerStorage>): Suite =>
  (test) =>
    testBrokerStorage(() => {
      const [inner, { step, ...hooks }] = [memoryStorage(), statements()];
      const open = (own: Step) => ({ ...inner, update: atomically(own, inner.update), ...change(inner, own) });
      return { ...hooks, storage: open(step), reopen: () => open(NO_STEP), patienceMs: 100 };
    }, test);

/** Runs the calls of one process in turn, as a mutex in its memory does. That does not keep other processes out. */
function inTurn<Call extends unknown[], Result>(method: (...call: Call) => Promise<Result>) {
  let last: Promise<unknown> = Promise.resolve();
  return (...call: Call) => {
    const result = last.then(() => method(...call));
    last = result.catch(() => undefined);
    return result;
  };
}

/** Starts again after a conflict, but notices only those on the keys that `watched` returns. */
const watching = (watched: (keys: readonly string[], change: StorageChange) => readonly string[]) =>
  storage((inner, step) => ({
    update: async (keys, decide) => {
      for (let isDone = false; !isDone;) {
        const before = await inner.get(keys);
        const change = decide(before);
        await atomically(step, inner.update)(keys, (now) => {
          isDone = watched(keys, change).every((key) => now[keys.indexOf(key)] === before[keys.indexOf(key)]);
          return isDone ? change : NOTHING;
        });
      }
    },
  }));

/** Changes each update before it is stored. */
const changing = (edit: (change: StorageChange) => StorageChange) =>
  storage((inner, step) => ({
    update: (keys, decide) => atomically(step, inner.update)(keys, (values) => edit(decide(values))),
  }));

const asText =
  <T>(textOf: (value: T) => string) =>
  (a: T, b: T) =>
    textOf(a) < textOf(b) ? -1 : 1;

it.each<[string, Suite, RegExp]>([
  [
    'stores the dedup window after the entries, in a second transaction',
    copies((inner, step) => ({
      update: async (id, decide) => {
        const { entries, window } = decide((await inner.segment(id))?.window ?? { producers: {} });
        await step();
        const result = await storeIn(inner, id, entries, (await inner.segment(id))?.window ?? window);
        await step();
        await storeIn(inner, id, [], window);
        return result;
      },
    })),
    /the dedup window of a segment is wrong after a write of which one statement has failed/,
  ],
  [
    'checks `sealed` outside the transaction that stores copies',
    copies((inner, step, topic) => ({
      update: async (id, decide) => {
        const { entries, window } = decide((await inner.segment(id))?.window ?? { producers: {} });
        if ((await inner.segment(id))?.sealed) return 'sealed';
        await step();
        if ((await storeIn(inner, id, entries, window)) === 'sealed') {
          const position = { ledgerId: 0n, entryId: 0n };
          (topic.entries(id) as object[]).push(...entries.map((bytes) => ({ position, bytes })));
        }
        return 'stored';
      },
    })),
    /a sealed segment has taken an entry/,
  ],
  [
    'reads the dedup window for `update` without a lock',
    copies((inner, step) => ({
      update: async (id, decide) => {
        const { entries, window } = decide((await inner.segment(id))?.window ?? { producers: {} });
        await step();
        return storeIn(inner, id, entries, window);
      },
    })),
    /two processes do not store an entry exactly once/,
  ],
  [
    'looks at `sealed` after it has fetched the entries',
    source((inner, step, topic) => ({
      read: async (id, after, options) => {
        const { entries } = await inner.read(id, after, options);
        const hasMore = entries.length > 0 && entries.at(-1) !== topic.entries(id).at(-1);
        await step();
        return { entries, ended: !hasMore && topic.layout.segments.get(id)?.state === 'sealed' };
      },
    })),
    /a read reports the end of a segment before its last entry/,
  ],
  [
    'orders positions as text',
    source((inner, step) => ({
      read: async (...call) => {
        const { entries, ended } = await atomically(step, inner.read)(...call);
        return { entries: entries.toSorted(asText(({ position }) => formatSourcePosition(position))), ended };
      },
    })),
    /the positions of entries do not ascend/,
  ],
  ['has one subscription for all remotes', source(() => ({}), 'b'), /acknowledgement of one remote counts for another/],
  ['has one cursor table for all remotes', cursors(() => ({}), 'b'), /loads the cursors of another one/],
  [
    'writes each cursor in a transaction of its own',
    cursors((inner, step) => ({
      write: inTurn(async (records) => {
        const session = laterSession(await inner.load(), records);
        if (session !== undefined) return { type: 'fenced', session };
        for (const record of records) await atomically(step, inner.write)(new Map([record]));
        return { type: 'written' };
      }),
    })),
    /a failed write has stored some of its records/,
  ],
  ['keeps new layouts in memory only', layouts(() => ({}), false), /another process does not load the changed layout/],
  [
    'compares the epoch without a lock in the database',
    layouts((inner, step, topic) => ({
      commit: inTurn(async (expectedEpoch: number, layout: Layout) => {
        if ((await inner.load()).epoch !== expectedEpoch) return { type: 'conflict' };
        await step();
        topic.change(() => layout);
        return { type: 'committed' };
      }),
    })),
    /of two commits on one epoch, not exactly one succeeds/,
  ],
  [
    'updates records without locks in the database',
    storage((inner, step) => ({
      update: inTurn(async (keys, decide) => {
        const change = decide(await inner.get(keys));
        await atomically(step, inner.update)(keys, () => change);
      }),
    })),
    /concurrent updates overwrite each other/,
  ],
  [
    'writes entries and records in two transactions',
    storage((inner, step) => ({
      update: async (keys, decide) => {
        let appends = NOTHING.appends;
        await atomically(step, inner.update)(keys, (values) => {
          const change = decide(values);
          appends = change.appends;
          return { ...change, appends: [] };
        });
        await atomically(step, inner.update)(keys, () => ({ ...NOTHING, appends }));
      },
    })),
    /a failed update has stored a part of its change/,
  ],
  [
    'hides the failure of an update',
    storage((inner, step) => ({ update: (...call) => atomically(step, inner.update)(...call).catch(() => undefined) })),
    /an update that has stored nothing resolves/,
  ],
  [
    'orders the indexes of a log as text',
    storage((inner) => ({
      read: async (...call) => (await inner.read(...call)).toSorted(asText(({ index }) => `${index}`)),
    })),
    /a log does not return its entries in order/,
  ],
  [
    'compares keys without regard to case',
    storage((inner) => ({ get: (keys) => inner.get(keys.map((key) => key.toLowerCase())) })),
    /the record of this key differs from the written one/,
  ],
  [
    'returns nothing if the first entry exceeds `maxBytes`',
    storage((inner) => ({
      read: async (log, from, limits) =>
        (await inner.read(log, from, limits)).filter(({ bytes }) => bytes.length <= limits.maxBytes),
    })),
    /a read returns nothing if its first entry exceeds/,
  ],
  [
    'locks only the first key',
    watching((keys) => keys.slice(0, 1)),
    /changes a key that an update reads|overwrite each other/,
  ],
  [
    'locks only the keys that it writes',
    watching((_, { puts }) => puts.map(({ key }) => key)),
    /changes a key that an update reads/,
  ],
  [
    'keeps only the last 10,000 entries of a log',
    storage((inner) => ({
      read: async (log, from, limits) => {
        const all = await inner.read(log, 0, { ...limits, maxEntries: 1e6 });
        return inner.read(log, Math.max(from, all.at(-10_000)?.index ?? 0), limits);
      },
    })),
    /a log of 11000 entries has lost one/,
  ],
  [
    'ignores that its commit has refused an entry',
    storage((inner, step) => ({
      update: async (keys, decide) => {
        const [taken] = await inner.read('log', 0, { maxEntries: 1, maxBytes: 1 });
        const accepted = (change: StorageChange) => ({
          ...change,
          appends: change.appends.filter(({ index }) => index !== taken?.index),
        });
        await atomically(step, inner.update)(keys, (values) => accepted(decide(values)));
      },
    })),
    /an update resolves although its entry is not stored/,
  ],
  [
    'does not state that its transactions are limited',
    changing((change) => {
      if (change.appends.length > 128) throw new Error('too large');
      return change;
    }),
    /state the limits of the database in `updateLimits`/,
  ],
  ['has a `watch` that reports nothing', storage(() => ({ watch: () => undefined })), /`watch` does not report/],
])('the suites reject an adapter that %s', async (_, suite, rule) => {
  expect(await verdictOf(suite)).toMatch(rule);
});

it.each<[string, Suite]>([
  ['CopyStore', copies((inner, step) => ({ update: atomically(step, inner.update) }))],
  ['EntrySource', source(() => ({}))],
  ['CursorStore', cursors(() => ({}))],
  ['LayoutStore', layouts(() => ({}))],
  ['BrokerStorage', storage(() => ({}))],
  ['BrokerStorage with conflicts', watching((keys) => keys)],
])('the suite of %s accepts the same adapter without a mistake', async (_, suite) => {
  expect(await verdictOf(suite)).toBe('accepted');
});

/** Runs the race on one key, and returns its error or the reason why it was skipped. */
async function raceOf(setup: Parameters<typeof testBrokerStorage>[0]): Promise<string> {
  let [outcome, race] = ['passed', Promise.resolve()];
  const skip = (reason: string) => {
    outcome = reason;
  };
  testBrokerStorage(setup, (title, test) => {
    if (title.includes('between any two statements')) race = test({ skip });
  });
  return race.then(() => outcome, String);
}

it('the suite finds a missing lock although the other process needs 150 ms to reach the database', async () => {
  const outcome = await raceOf(() => {
    const [inner, { step, ...hooks }] = [memoryStorage(), statements()];
    const unlocked = (before: Step, between: Step): BrokerStorage => ({
      ...inner,
      update: async (keys, decide) => {
        await before();
        const change = decide(await inner.get(keys));
        await atomically(between, inner.update)(keys, () => change);
      },
    });
    const far = () => new Promise<void>((resolve) => setTimeout(resolve, 150));
    return { ...hooks, storage: unlocked(step, step), reopen: () => unlocked(far, NO_STEP) };
  });
  expect(outcome).toMatch(/concurrent updates overwrite each other/);
});

it('the suite says that no race has run if no statement waits for the other process', async () => {
  const outcome = await raceOf(() => {
    const [inner, { step, ...hooks }] = [memoryStorage(), statements()];
    const update: BrokerStorage['update'] = (...call) => {
      void step();
      return inner.update(...call);
    };
    const late: BrokerStorage['update'] = (...call) => new Promise(setImmediate).then(() => inner.update(...call));
    return { ...hooks, storage: { ...inner, update }, reopen: () => ({ ...inner, update: late }) };
  });
  expect(outcome).toMatch(/no race has run/);
});
