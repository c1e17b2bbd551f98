/** The laws of `forwardLog` and `admitSpan`. */
import * as fc from 'fast-check';
import type { SourceLog } from '../../forwarding/core/index.js';
import { contains, FULL_RANGE } from '../../modules/ring/index.js';
import { check, checkEqual, needed } from '../suite/index.js';
import { BOUNDARIES, type Fault, type Forwarding, type Item, Store } from './forwarding-model.js';
import { type Law, picked } from './law.js';

export interface Inputs {
  readonly cut: fc.Arbitrary<readonly number[] | number>;
  readonly hashes: fc.Arbitrary<(number | undefined)[]>;
  readonly fault: fc.Arbitrary<Fault>;
}

/** A loop that has reported so many errors does not get on. No input has a tenth as many faults. */
const MAX_ERRORS = 500;

export function spanLaws(tested: Forwarding, law: Law, { cut, hashes, fault }: Inputs): void {
  /** The ids skip numbers, as positions may. */
  const recordsOf = (some: readonly (number | undefined)[]) =>
    some.map((hash, i) => ({ source: 'a', hash, id: 3 * i }));

  /** Forwards a log that ends, `size` records at a time. */
  function forward(store: Store, all: readonly Item[], size: number, more: Partial<SourceLog<Item>> = {}) {
    const log: SourceLog<Item> = {
      source: 'a',
      cursor: { startAfter: -1 },
      async read(after) {
        const rest = all.filter((record) => store.positionOf(record) > after);
        return { records: rest.slice(0, size), bytes: size, ended: rest.length <= size };
      },
      saveCursor: () => undefined,
      ...more,
    };
    let errors = 0;
    const onError = (error: Error) => check(++errors < MAX_ERRORS, `the loop does not get on: ${error.message}`);
    return needed(tested.forwardLog?.(log, store, { wait: store.wait, onError }), 'forwardLog');
  }

  const size = fc.integer({ min: 1, max: 5 });
  const faults = fc.array(fault, { maxLength: 24, size: 'max' });
  const base = fc.constantFrom(0n, 2n ** 53n - 5n, 10n ** 55n);
  law(
    'rivals that read a log in different spans store each record once, and save no cursor too early',
    fc.record({
      cut,
      hashes,
      faults,
      base,
      sizes: fc.array(size, { minLength: 1, maxLength: 3 }),
      hasRange: fc.boolean(),
    }),
    async (input) => {
      const store = new Store(tested, input.cut);
      store.base = input.base;
      // The faults begin with the first records, because a start alone takes several offers for each segment.
      const storeSpan = store.storeSpan.bind(store);
      let faults = input.faults;
      store.storeSpan = (offer) => {
        if (offer.records.length > 0) store.faults.push(...faults);
        if (offer.records.length > 0) faults = [];
        return storeSpan(offer);
      };
      const sourceRange = input.hasRange ? { start: 0x4000, end: 0xbfff } : FULL_RANGE;
      const records = recordsOf(input.hashes.filter((hash) => hash === undefined || contains(sourceRange, hash)));
      const skipped: Item[] = [];
      const saveCursor = (cursor: bigint) => {
        const stored = new Set(store.log.map(({ record }) => record.id));
        skipped.push(...records.filter((record) => store.positionOf(record) <= cursor && !stored.has(record.id)));
      };
      const results = await Promise.all(
        input.sizes.map((one) => forward(store, records, one, { sourceRange, saveCursor })),
      );
      for (const result of results) checkEqual(result, { type: 'ended' }, 'the log does not end');
      checkEqual(skipped, [], 'a cursor is after a record that is not stored');
      store.expect([{ records }]);
      store.faults = [];
      for (const deliver of store.late) await deliver();
      store.expect([{ records }]);
    },
  );

  const counts = fc.array(fc.nat(12), { minLength: 2, maxLength: 5 });
  const uneven = fc.record({ hashes, counts, size, later: fc.subarray(BOUNDARIES) });
  law(
    'spans go on exactly from segments with different positions, also after they are merged',
    uneven,
    async (input) => {
      const store = new Store(tested, BOUNDARIES);
      const records = recordsOf([...input.hashes, ...input.hashes]);
      for (const [i, { segmentId, range }] of store.active.entries()) {
        const read = records.slice(0, picked(input.counts, i));
        const own = read.filter(({ hash = 0 }) => contains(range, hash));
        const upTo = `${read.at(-1)?.id ?? -1}`;
        await store.storeSpan({ source: 'a', segmentId, range, after: '-1', upTo, isFirst: true, records: own });
      }
      await store.change(input.later);
      checkEqual(await forward(store, records, input.size, { cursor: -1 }), { type: 'ended' }, 'the log does not end');
      store.expect([{ records }]);
    },
  );

  const history = fc.record({ cut, hashes, size, faults, kept: fc.nat(11) });
  law('a restored store gets the records that it has lost, or the trimmed log is reported', history, async (input) => {
    const store = new Store(tested, input.cut);
    const records = recordsOf(input.hashes);
    const kept = records.slice(0, input.kept % records.length);
    await forward(store, kept, input.size);
    const restore = await store.backUp();
    store.faults = [...input.faults];
    await forward(store, records, input.size);
    await restore();
    const cursor = records.at(-1)?.id ?? -1;
    const trimmed = await forward(store, records, 1, { cursor, read: async () => 'trimmed' });
    checkEqual(trimmed, { type: 'trimmed', after: BigInt(kept.at(-1)?.id ?? -1) }, 'a loss is not reported');
    checkEqual(await forward(store, records, 2, { cursor }), { type: 'ended' }, 'the log does not end');
    store.expect([{ records }]);
  });

  law('a forgotten source is reported, and its log is not sent again', fc.tuple(cut, hashes), async (input) => {
    const store = new Store(tested, input[0]);
    const records = recordsOf(input[1]);
    await forward(store, records, 3);
    store.active[0]?.windows.clear();
    const result = await forward(store, records, 3, { cursor: -1 });
    checkEqual(result, { type: 'unknownSource', segmentId: 0 }, 'a forgotten source gets a wrong result');
    store.expect([{ records }]);
  });

  law('new spans of a log that fits into one segment pass verbatim', fc.tuple(cut, size), async (input) => {
    const store = new Store(tested, input[0]);
    const sourceRange = store.active.at(-1)?.range;
    const sourcePartitions = typeof input[0] === 'number' ? input[0] : undefined;
    const records = recordsOf(Array(8).fill(sourceRange?.start));
    await forward(store, records, input[1], { sourceRange, sourcePartitions });
    checkEqual(store.hashed, 0, 'the records are hashed');
    store.expect([{ records }]);
  });
}
