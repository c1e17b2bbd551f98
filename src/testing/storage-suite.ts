/** Acceptance suite for `BrokerStorage`. A storage that passes it needs no other suite. */
import type { BrokerStorage, StorageChange } from '../ports/index.js';
import { failEachStep, raceEachStep, type StepSetup } from './steps.js';
import { check, checkEqual, type RegisterTest, type SuiteSetup, skip, testsOf } from './suite/index.js';

/** An empty storage. */
export interface BrokerStorageSetup extends SuiteSetup, StepSetup {
  readonly storage: BrokerStorage;
  /** Opens the same data again, as another process does. */
  reopen(): Promise<BrokerStorage> | BrokerStorage;
}

/** Creates an empty storage for one test. */
export type BrokerStorageFactory = () => Promise<BrokerStorageSetup> | BrokerStorageSetup;

const PLENTY = { maxEntries: 1_000, maxBytes: 100_000_000 };
const NOTHING: StorageChange = { puts: [], deletes: [], appends: [], trims: [] };
/** Names that a careless storage confuses: by case, as patterns, as prefixes, or because it cuts them off. */
const NAMES = ['a', 'A', 'a/1', 'a/10', 'a_1', 'a%', "a'", ...['1', '2'].map((end) => end.padStart(1_500, 'x'))];

/** Registers the tests of `BrokerStorage`. No test can show that an update survives the loss of power. */
export function testBrokerStorage(setup: BrokerStorageFactory, test: RegisterTest): void {
  const it = testsOf('BrokerStorage', setup, test);

  it('records are returned unchanged in the order of the keys, also to another process', async ({
    storage,
    reopen,
  }) => {
    checkEqual(await storage.get([]), [], 'a call without keys returns values');
    const puts = NAMES.map((key, i) => ({ key, value: `{"b": ${i},  "a":"größe \\u0000 🌉 '${'x'.repeat(i ** 6)}"}` }));
    await write(storage, { puts });
    for (const process of [storage, await reopen()]) {
      const [missing, ...values] = await process.get(['missing', ...NAMES.toReversed()]);
      check(missing === undefined, 'a key without a record does not have the value undefined');
      const wrong = puts.toReversed().find(({ value }, i) => values[i] !== value);
      checkEqual(wrong?.key.slice(0, 20), undefined, 'the record of this key differs from the written one');
    }
  });

  it('an update gets the stored values, and changes only the records that it names', async ({ storage, reopen }) => {
    const other = await reopen();
    await write(storage, { puts: ['a', 'b', 'c'].map((key) => ({ key, value: `${key}1` })) });
    await other.get(['a', 'b', 'c']);
    let seen: readonly (string | undefined)[] = [];
    await storage.update(['c', 'missing', 'b', 'a'], (values) => {
      seen = values;
      return { ...NOTHING, puts: [{ key: 'a', value: 'a2' }], deletes: ['b', 'missing'] };
    });
    checkEqual(seen.map(String), ['c1', 'undefined', 'b1', 'a1'], '`decide` does not get the stored values');
    await other.update(['a'], () => NOTHING);
    for (const process of [storage, other]) {
      const values = await process.get(['a', 'b', 'c']);
      checkEqual(values.map(String), ['a2', 'undefined', 'c1'], 'the records are wrong after an update');
    }
  });

  it('a log returns its entries in numerical order, from an index and up to a count', async ({ storage, reopen }) => {
    for (const from of [0, 60]) await write(storage, { appends: entriesOf('log', from, 60) });
    for (const process of [storage, await reopen()]) {
      await checkLog(process, 'log', range(0, 120), 'a log does not return its entries in order');
      for (const [from, maxEntries, count] of [
        [2, 20, 20],
        [99, 1, 1],
        [110, 50, 10],
        [120, 5, 0],
      ] as const) {
        const found = await process.read('log', from, { ...PLENTY, maxEntries });
        const rule = `a read of ${maxEntries} entries from index ${from} returns other entries`;
        checkEqual(
          found.map(({ index }) => index),
          range(from, count),
          rule,
        );
      }
    }
  });

  it('entries keep all their bytes, and an entry that exceeds `maxBytes` is returned', async ({ storage }) => {
    const large = new Uint8Array(5 * 1024 * 1024).map((_, i) => i + (i >> 8));
    const index = 2 ** 40;
    const appends = [large, large.subarray(7, 300)].map((bytes, i) => ({ log: 'log', index: index + i, bytes }));
    await write(storage, { appends });
    for (const { index, bytes } of appends) {
      const [found] = await storage.read('log', index, { maxEntries: 10, maxBytes: 1 });
      check(found !== undefined, 'a read returns nothing if its first entry exceeds `maxBytes`');
      check(found.index === index, `the entry with the index ${index} has another index, or one that is not a number`);
      check(Buffer.compare(found.bytes, bytes) === 0, 'an entry differs from the written one');
    }
  });

  it('a trim deletes the entries before an index in one log, and an empty log can start again', async (made) => {
    const { storage, reopen } = made;
    await write(storage, { appends: NAMES.flatMap((log) => entriesOf(log, 0, 12)) });
    await write(storage, { trims: [...NAMES, 'missing'].map((log, i) => ({ log, before: 12 - i })) });
    for (const [i, log] of NAMES.entries()) {
      await checkLog(await reopen(), log, range(12 - i, i), 'a log has the wrong entries after a trim');
    }
    await write(storage, { appends: entriesOf('a', 0, 2) });
    await checkLog(storage, 'a', range(0, 2), 'a log does not start again after all its entries were deleted');
  });

  it('concurrent updates of two processes take turns, also on keys without a record', async ({ storage, reopen }) => {
    const other = await reopen();
    // The two processes name the keys in opposite orders, so locks that are taken in that order deadlock.
    await Promise.all(range(0, 10).flatMap(() => [count(storage, ['a', 'b']), count(other, ['b', 'a'])]));
    checkEqual(await storage.get(['a', 'b']), ['20', '20'], 'concurrent updates overwrite each other');
  });

  it(
    'another process cannot change a key between any two statements of an update',
    raceEachStep(async ({ storage, reopen }, racing) => {
      const other = await reopen();
      await racing(
        () => count(storage, ['a']),
        () => count(other, ['a']),
      );
      checkEqual(await other.get(['a']), ['2'], 'concurrent updates overwrite each other');
    }),
  );

  it(
    'if any statement of an update fails, the change is stored completely or not at all',
    failEachStep(async ({ storage, reopen }, failing) => {
      const other = await reopen();
      await write(storage, { puts: [{ key: 'deleted', value: 'old' }], appends: entriesOf('trimmed', 0, 1) });
      const change = {
        puts: [{ key: 'put', value: 'new' }],
        deletes: ['deleted'],
        appends: entriesOf('appended', 0, 2),
        trims: [{ log: 'trimmed', before: 1 }],
      };
      const outcome = await failing(() => write(storage, change));
      for (const process of [storage, other]) {
        const logs = await Promise.all(['appended', 'trimmed'].map((log) => process.read(log, 0, PLENTY)));
        const state = [...(await process.get(['put', 'deleted'])), ...logs.map(({ length }) => length)].join();
        check(state === 'new,,2,0' || state === ',old,0,1', 'a failed update has stored a part of its change');
        check(outcome === undefined || state === 'new,,2,0', 'an update that has stored nothing resolves');
      }
      // This waits if the failed update has kept its locks.
      await write(other, { deletes: ['put', 'deleted'] });
    }),
  );

  it('`watch` reports the key of a record that another process has changed', async ({
    storage,
    reopen,
    eventually,
  }) => {
    if (storage.watch === undefined) return skip('this storage has no `watch`, so isthmus polls it');
    const woken = new Set<string>();
    storage.watch((key) => woken.add(key));
    const other = await reopen();
    const isWoken = async () => {
      await count(other, NAMES);
      return NAMES.every((key) => woken.has(key));
    };
    await eventually(isWoken, '`watch` does not report the keys that another process changes');
  });
}

const range = (from: number, length: number) => Array.from({ length }, (_, i) => from + i);
const bodyOf = (log: string, index: number) => `${log.slice(-5)} ${index}`;

function entriesOf(log: string, from: number, length: number): StorageChange['appends'] {
  return range(from, length).map((index) => ({ log, index, bytes: new TextEncoder().encode(bodyOf(log, index)) }));
}

/** Locks what the change writes, as a broker does. */
function write(storage: BrokerStorage, part: Partial<StorageChange>): Promise<void> {
  const change = { ...NOTHING, ...part };
  const logs = [...change.appends, ...change.trims].map(({ log }) => log);
  return storage.update([...new Set([...change.puts.map(({ key }) => key), ...change.deletes, ...logs])], () => change);
}

function count(storage: BrokerStorage, keys: readonly string[]): Promise<void> {
  return storage.update(keys, (values) => {
    return { ...NOTHING, puts: keys.map((key, i) => ({ key, value: String(Number(values[i] ?? 0) + 1) })) };
  });
}

async function checkLog(storage: BrokerStorage, log: string, indexes: readonly number[], rule: string): Promise<void> {
  const found = (await storage.read(log, 0, PLENTY)).map(({ index, bytes }) => [
    index,
    new TextDecoder().decode(bytes),
  ]);
  checkEqual(
    found,
    indexes.map((index) => [index, bodyOf(log, index)]),
    rule,
  );
}
