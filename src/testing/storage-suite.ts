/** Acceptance suite for `BrokerStorage`. A storage that passes it needs no other suite. */
import type { BrokerStorage, StorageChange } from '../supervisor/ports/index.js';
import { failEachStep, raceEachStep, type StepSetup } from './steps.js';
import { check, checkEqual, type RegisterTest, rejects, type SuiteSetup, skip, testsOf } from './suite/index.js';

/** An empty storage. */
export interface BrokerStorageSetup extends SuiteSetup, StepSetup {
  readonly storage: BrokerStorage;
  /** Opens the same data again, as another process does. */
  reopen(): Promise<BrokerStorage> | BrokerStorage;
}

/** Creates an empty storage for one test. */
export type BrokerStorageFactory = () => Promise<BrokerStorageSetup> | BrokerStorageSetup;

const PLENTY = { maxEntries: 1_000, maxBytes: 100_000_000 };
/** More entries than a database keeps whose lists are capped at 10,000. */
const LONG_LOG = 11_000;
const NOTHING: StorageChange = { puts: [], deletes: [], appends: [], trims: [] };
/** Names that a careless storage confuses: by case, as patterns, as prefixes, or because it cuts them off. */
const NAMES = ['a', 'A', 'a/1', 'a/10', 'a_1', 'a%', "a'", ...['1', '2'].map((end) => end.padStart(1_500, 'x'))];

/**
 * Registers the tests of `BrokerStorage`. No test can show that an update survives the loss of power.
 *
 * @example
 * ```ts
 * testBrokerStorage(() => {
 *   const file = newFile();
 *   return { storage: myStorage(file), reopen: () => myStorage(file) };
 * }, it);
 * ```
 */
export function testBrokerStorage(setup: BrokerStorageFactory, test: RegisterTest): void {
  const it = testsOf('BrokerStorage', setup, test);

  it('records are returned unchanged in the order of the keys, also to another process', async ({
    storage,
    reopen,
  }) => {
    checkEqual(await storage.get([]), [], 'a call without keys returns values');
    const puts = NAMES.map((key, i) => ({
      key,
      value: `{"b": ${i},  "a":"größe \\u0000 🌉 '${'x'.repeat(Math.min(i ** 6, largestOf(storage)))}"}`,
    }));
    for (const put of puts) await write(storage, { puts: [put] });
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
    for (const from of [0, 60]) await append(storage, entriesOf('log', from, 60));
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
    const large = new Uint8Array(largestOf(storage)).map((_, i) => i + (i >> 8));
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
    await append(
      storage,
      NAMES.flatMap((log) => entriesOf(log, 0, 12)),
    );
    const trims = [...NAMES, 'missing'].map((log, i) => ({ log, before: 12 - i }));
    for (const some of storage.updateLimits ? trims.map((trim) => [trim]) : [trims])
      await write(storage, { trims: some });
    for (const [i, log] of NAMES.entries()) {
      await checkLog(await reopen(), log, range(12 - i, i), 'a log has the wrong entries after a trim');
    }
    await write(storage, { appends: entriesOf('a', 0, 2) });
    await checkLog(storage, 'a', range(0, 2), 'a log does not start again after all its entries were deleted');
  });

  it('an update as large as a broker makes it is stored', async ({ storage }) => {
    const { maxOperations = Infinity, maxBytes = Infinity } = storage.updateLimits ?? {};
    const advice = storage.updateLimits ? 'lower `updateLimits`' : 'state the limits of the database in `updateLimits`';
    const refused = (what: string) => (cause: unknown) => {
      throw new Error(`${what} fails: ${advice}. The cause: ${String(cause)}`, { cause });
    };
    const count = Math.min(1_000, maxOperations);
    const bytes = new Uint8Array(Math.max(1, Math.floor(Math.min(4 * 1024 * 1024, maxBytes) / count) - 40));
    const appends = range(0, count).map((index) => ({ log: 'log', index, bytes }));
    await write(storage, { appends }).catch(refused(`an update with ${count} entries of ${bytes.length} bytes`));
    const keys = range(0, Math.min(500, count)).map(String);
    await storage.get(keys).catch(refused(`a read of ${keys.length} records`));
    await write(storage, { trims: [{ log: 'log', before: count }] }).catch(refused(`a trim of ${count} entries`));
    await checkLog(storage, 'log', [], 'a log has entries after all were trimmed');
  });

  it('a long log keeps its oldest entries', async ({ storage }) => {
    await append(storage, entriesOf('log', 0, LONG_LOG));
    for (const index of [0, LONG_LOG - 1]) {
      const [found] = await storage.read('log', index, { ...PLENTY, maxEntries: 1 });
      checkEqual(found?.index, index, `a log of ${LONG_LOG} entries has lost one`);
    }
  });

  it('an update that the database refuses does not resolve', async ({ storage }) => {
    await write(storage, { appends: entriesOf('log', 0, 1) });
    // Most databases refuse a second entry with one index, some of them only in the commit. Others replace the entry.
    const bytes = Uint8Array.of(1, 2, 3);
    if (await rejects(write(storage, { appends: [{ log: 'log', index: 0, bytes }] }))) return;
    const isStored = (await storage.read('log', 0, PLENTY)).some((entry) => Buffer.compare(entry.bytes, bytes) === 0);
    check(isStored, 'an update resolves although its entry is not stored: look for errors in the result of the commit');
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
    'an update locks each of its keys, also one that it only reads',
    raceEachStep(async ({ storage, reopen }, racing) => {
      const other = await reopen();
      // Each process writes one key, from the value of the key that the other writes.
      const follow = (process: BrokerStorage, keys: readonly [own: string, read: string, last: string]) =>
        process.update(keys, (values) => ({
          ...NOTHING,
          puts: [{ key: keys[0], value: `${Number(values[1] ?? 0) + 1}` }],
        }));
      await racing(
        () => follow(storage, ['a', 'b', 'c']),
        () => follow(other, ['b', 'a', 'd']),
      );
      checkEqual(
        (await other.get(['a', 'b'])).toSorted(),
        ['1', '2'],
        'another process changes a key that an update reads',
      );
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

/** The size of the largest entry that the suite writes. It leaves room for the other writes of an update. */
const largestOf = ({ updateLimits }: BrokerStorage) =>
  Math.min(5 * 1024 * 1024, (updateLimits?.maxBytes ?? Infinity) - 4_096);

/** Appends small entries in as many updates as the limits of the storage need. */
async function append(storage: BrokerStorage, appends: StorageChange['appends']): Promise<void> {
  const { maxOperations = Infinity, maxBytes = Infinity } = storage.updateLimits ?? {};
  const longest = Math.max(...appends.map(({ log }) => log.length));
  const step = Math.min(1_000, maxOperations, Math.floor(maxBytes / (longest + 50)));
  for (let from = 0; from < appends.length; from += step)
    await write(storage, { appends: appends.slice(from, from + step) });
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
