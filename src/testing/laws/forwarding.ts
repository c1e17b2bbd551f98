import * as fc from 'fast-check';
import type { SourceBatch } from '../../forwarding/core/index.js';
import { contains, FULL_RANGE, type HashRange } from '../../modules/ring/index.js';
import { check, checkEqual, type RegisterTest } from '../suite/index.js';
import { batchWindowLaws } from './batch-windows.js';
import { BOUNDARIES, type Fault, type Forwarding, HASHES, type Item, Store } from './forwarding-model.js';
import { lawsOf } from './law.js';
import { spanWindowLaws, transactionLaws } from './span-windows.js';
import { spanLaws } from './spans.js';
import { topicLaw } from './topics.js';

/**
 * Registers the laws of forwarding as property tests: each record is stored once, in its segment and in the order of its key,
 * whatever fails, is repeated, or changes in the layout. The laws of spans and of topics run if their functions are given.
 *
 * @example
 * ```ts
 * testForwarding({ createForwarder, admitOffer, inheritWindows, forwardLog, admitSpan, forwardTopic, admitSpans }, it);
 * ```
 */
export function testForwarding(tested: Forwarding, test: RegisterTest): void {
  const law = lawsOf('forwarding', test);
  const boundaries = fc.subarray(BOUNDARIES);
  const cut = fc.oneof({ weight: 4, arbitrary: boundaries }, { weight: 1, arbitrary: fc.integer({ min: 1, max: 5 }) });
  const hashes = fc.array(fc.constantFrom(...HASHES), { minLength: 1, maxLength: 12, size: 'max' });
  const fault = fc.oneof(fc.constantFrom<Fault>('none', 'fails', 'losesAnswer', 'arrivesLate'), boundaries);
  const batchOf = (source: string, position: number, some: readonly (number | undefined)[], range?: HashRange) => ({
    source,
    position,
    sourceRange: range,
    records: some
      .filter((hash) => hash === undefined || contains(range ?? FULL_RANGE, hash))
      .map((hash, i) => ({ source, hash, id: position * 100 + i })),
  });

  const push = fc.record({
    source: fc.constantFrom('a', 'b'),
    hashes,
    faults: fc.array(fault, { maxLength: 12, size: 'max' }),
    isRaced: fc.boolean(),
  });
  law(
    'each record is stored once and in order, despite failures, late offers, rival processes and new layouts',
    fc.record({ cut, pushes: fc.array(push, { minLength: 1, maxLength: 6 }) }),
    async (input) => {
      const store = new Store(tested, input.cut);
      const batches: SourceBatch<Item>[] = [];
      const forward = tested.createForwarder(store);
      for (const [position, { source, hashes, faults, isRaced }] of input.pushes.entries()) {
        const hasRange = source === 'b' && typeof input.cut !== 'number';
        const batch = batchOf(source, position, hashes, hasRange ? { start: 0x4000, end: 0xbfff } : undefined);
        batches.push(batch);
        store.faults = [...faults];
        const [first] = await Promise.all([forward(batch), isRaced && store.forward(batch)]);
        for (let [result, tries] = [first, 0]; result.type !== 'stored'; result = await store.forward(batch)) {
          checkEqual(result.type, 'interrupted', 'the newest batch of a source gets a wrong result');
          check(tries++ <= faults.length, 'a batch is still interrupted after the last fault');
        }
        store.expect(batches);
        store.faults = [];
        for (const deliver of store.late) await deliver();
        store.expect(batches);
      }
    },
  );

  const once = fc.oneof(fc.constantFrom<Fault>('fails', 'losesAnswer'), boundaries);
  law('one failure, lost answer or seal is repeated within the call', fc.tuple(cut, hashes, once), async (input) => {
    const [store, batch] = [new Store(tested, input[0]), batchOf('a', 0, input[1])];
    store.faults = [input[2]];
    checkEqual(await store.forward(batch), { type: 'stored' }, 'the batch is not repeated');
    store.expect([batch]);
  });

  const history = fc.record({ cut, hashes, changes: fc.array(boundaries, { maxLength: 4 }) });
  law('a repeated batch stores nothing, and an earlier one is reported as overtaken', history, async (input) => {
    const store = new Store(tested, input.cut);
    const batches = [batchOf('a', 3, input.hashes), batchOf('a', 10, input.hashes)] as const;
    for (const batch of batches) await store.forward(batch);
    for (const change of input.changes) await store.change(change);
    checkEqual(await store.forward(batches[0]), { type: 'overtaken' }, 'an earlier batch gets a wrong result');
    checkEqual(await store.forward(batches[1]), { type: 'stored' }, 'the last batch gets a wrong result');
    store.expect(batches);
  });

  law(
    'other records under the last position get the result conflict',
    fc.tuple(history, fc.boolean()),
    async (input) => {
      const [{ cut, hashes, changes }, isLonger] = input;
      const store = new Store(tested, cut);
      // The two batches share a key, so they meet in a segment.
      const batch = batchOf('a', 0, [0, 0, ...hashes]);
      await store.forward(batch);
      for (const change of changes) await store.change(change);
      const other = batchOf('a', 0, isLonger ? [0, 0, 0, ...hashes] : [0, 60, ...hashes]);
      checkEqual(await store.forward(other), { type: 'conflict' }, 'a batch with dropped records gets a wrong result');
      checkEqual(await store.forward(batch), { type: 'stored' }, 'a conflict changes the result of the first batch');
      store.expect([batch]);
    },
  );

  law('a batch whose source range lies in one segment is not opened', fc.tuple(boundaries, hashes), async (input) => {
    const store = new Store(tested, input[0]);
    const batches = store.active.map(({ range }, i) => batchOf(`s${i}`, 0, input[1], range));
    for (const batch of [...batches, ...batches]) await store.forward(batch);
    checkEqual(store.hashed, 0, 'the records are hashed');
    store.expect(batches);
  });

  law('a window has the time of the last offer, also after a repetition and new layouts', history, async (input) => {
    const [store, batch] = [new Store(tested, input.cut), batchOf('a', 0, input.hashes)];
    for (const nowMs of [1_000, 2_000]) {
      store.nowMs = nowMs;
      await store.forward(batch);
    }
    for (const change of input.changes) await store.change(change);
    const times = store.active.flatMap(({ windows }) => [...windows.values()].map(({ seenAtMs }) => seenAtMs));
    checkEqual([...new Set(times)], [2_000], 'a living source could be forgotten');
  });

  const origin = fc.record({ at: fc.nat(4), count: fc.constantFrom(undefined, 2, 3, 5), isRange: fc.boolean() });
  law(
    'a source partition or range keeps no record from the place of its key',
    fc.tuple(history, origin),
    async (input) => {
      const [{ cut, hashes, changes }, { at, count, isRange }] = input;
      const partitions = typeof cut === 'number' ? cut : undefined;
      const number = at % (count ?? 5);
      // Without a number of partitions, a range means hashes unless the destination has partitions.
      const isPartition = count === undefined ? partitions !== undefined : !isRange;
      const sourceRange = isPartition ? { start: number, end: number } : { start: BOUNDARIES[at] ?? 0, end: 0xffff };
      const sourcePartitions = isPartition ? count : undefined;
      const isOwn = (hash: number) =>
        isPartition ? hash % (count ?? 1) === number % (count ?? 1) : contains(sourceRange, hash);
      const own = hashes.filter((hash) => hash === undefined || isOwn(hash));
      const batch = { ...batchOf('a', 0, [...own, undefined]), sourceRange, sourcePartitions };
      const store = new Store(tested, cut);
      await store.forward(batch);
      const keyless = partitions === undefined ? (isPartition ? 0 : sourceRange.start) : sourceRange.start % partitions;
      for (const { record, range } of store.log)
        check(record.hash !== undefined || contains(range, keyless), 'a record without a key is in a wrong segment');
      for (const change of changes) {
        await store.change(change);
        await store.forward(batch);
      }
      store.expect([batch]);
    },
  );

  batchWindowLaws(tested, law);
  if (tested.forwardLog !== undefined || tested.admitSpan !== undefined) spanLaws(tested, law, { cut, hashes, fault });
  if (tested.admitSpan !== undefined) spanWindowLaws(tested, law);
  if (tested.admitSpans !== undefined) transactionLaws(tested, law);
  if (tested.forwardTopic !== undefined) topicLaw(tested, law, { cut, hashes, fault });
}
