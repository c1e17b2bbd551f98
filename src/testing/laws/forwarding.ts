import fc from 'fast-check';
import type {
  Admission,
  BatchOffer,
  Destination,
  Forwarded,
  SourceBatch,
  SourceWindow,
} from '../../core/forwarding/index.js';
import { contains, cutRange, equalRanges, FULL_RANGE, type HashRange, overlaps } from '../../core/ring/index.js';
import { check, checkEqual, type RegisterTest } from '../suite/index.js';
import { lawsOf } from './law.js';

/** An implementation of `isthmus/forwarding`. `admitOffer` and `inheritWindows` may answer with a promise. */
export interface Forwarding {
  createForwarder<Item>(destination: Destination<Item>): (batch: SourceBatch<Item>) => Promise<Forwarded>;
  admitOffer<Item>(
    offer: BatchOffer<Item>,
    window: SourceWindow | undefined,
    host: { readonly hashOf: (record: Item) => number | undefined; readonly nowMs: number },
  ): Admission<Item> | Promise<Admission<Item>>;
  inheritWindows(parents: SourceWindow[], range: HashRange): SourceWindow[] | Promise<SourceWindow[]>;
}

interface Item {
  readonly source: string;
  readonly hash: number | undefined;
  readonly id: number;
}

/** The boundaries of segments, or a number of partitions. */
type Cut = readonly number[] | number;
/** What happens to one call of `store`. With boundaries, the layout changes just before it. */
type Fault = 'none' | 'fails' | 'losesAnswer' | 'arrivesLate' | readonly number[];

const BOUNDARIES = [0x4000, 0x5555, 0x8000, 0xc000];
const HASHES = [undefined, 0, 0xffff, ...BOUNDARIES.flatMap((at) => [at - 1, at])];

/** A store that deletes the windows of a segment as soon as it is sealed. */
class Store implements Destination<Item> {
  /** All stored records in their order, each with the range of its segment. */
  readonly log: { readonly record: Item; readonly range: HashRange }[] = [];
  readonly late: BatchOffer<Item>[] = [];
  faults: Fault[] = [];
  nowMs = 0;
  hashed = 0;
  active: { segmentId: number; range: HashRange; windows: Map<string, SourceWindow> }[] = [];
  private nextId = 0;
  private turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly tested: Forwarding,
    private readonly cut: Cut,
  ) {
    const ranges =
      typeof cut === 'number'
        ? Array.from({ length: cut }, (_, at) => ({ start: at, end: at }))
        : cutRange(FULL_RANGE, cut);
    this.active = ranges.map((range) => ({ segmentId: this.nextId++, range, windows: new Map() }));
  }

  readonly hashOf = ({ hash }: Item) => {
    this.hashed++;
    return hash;
  };

  async layout() {
    if (typeof this.cut === 'number') return { partitions: this.cut };
    return this.active.map(({ segmentId, range }) => ({ segmentId, range }));
  }

  store(offer: BatchOffer<Item>) {
    const result = this.turn.then(async () => {
      const fault = this.faults.shift() ?? 'none';
      if (typeof fault === 'object') await this.change(fault);
      if (fault === 'arrivesLate') this.late.push(offer);
      if (fault === 'fails' || fault === 'arrivesLate') throw new Error('the store has not answered');
      const answer = await this.write(offer);
      if (fault === 'losesAnswer') throw new Error('the answer is lost');
      return answer;
    });
    this.turn = result.catch(() => undefined);
    return result;
  }

  async change(boundaries: readonly number[]): Promise<void> {
    if (typeof this.cut === 'number') return;
    const before = this.active;
    const after = [];
    for (const range of cutRange(FULL_RANGE, boundaries)) {
      const same = before.find((segment) => equalRanges(segment.range, range));
      const parents = before.filter((segment) => overlaps(segment.range, range));
      const inherited = await this.tested.inheritWindows(
        parents.flatMap(({ windows }) => [...windows.values()]),
        range,
      );
      const windows = new Map(inherited.map((window) => [window.source, window]));
      after.push(same ?? { segmentId: this.nextId++, range, windows });
    }
    this.active = after;
  }

  private async write(offer: BatchOffer<Item>) {
    const segment = this.active.find(({ segmentId }) => segmentId === offer.segmentId);
    if (segment === undefined) return 'sealed';
    const admission = await this.tested.admitOffer(offer, segment.windows.get(offer.source), this);
    for (const record of admission.records ?? []) this.log.push({ record, range: segment.range });
    segment.windows.set(offer.source, JSON.parse(JSON.stringify(admission.window)));
    return admission.answer;
  }

  /** Each call uses a new forwarder, as another process would. */
  forward(batch: SourceBatch<Item>): Promise<Forwarded> {
    return this.tested.createForwarder(this)(batch);
  }

  /** Throws unless the log has exactly the records of these batches, each in its segment and in the order of its key. */
  expect(batches: readonly SourceBatch<Item>[]): void {
    const byKey = (records: readonly Item[]) => {
      const ids: Record<string, number[]> = {};
      for (const { source, hash, id } of records) ids[`${source} ${hash}`] = [...(ids[`${source} ${hash}`] ?? []), id];
      return ids;
    };
    const sent = byKey(batches.flatMap(({ records }) => records));
    checkEqual(byKey(this.log.map(({ record }) => record)), sent, 'a record is lost, stored twice or out of order');
    for (const { record, range } of this.log) {
      if (record.hash === undefined) continue;
      const place = typeof this.cut === 'number' ? record.hash % this.cut : record.hash;
      check(contains(range, place), `the record with the hash ${record.hash} is in a wrong segment`);
    }
  }
}

/**
 * Registers the laws of forwarding as property tests: each record is stored once, in its segment and in the order of its key,
 * whatever fails, is repeated, or changes in the layout.
 *
 * @example
 * ```ts
 * testForwarding({ createForwarder, admitOffer, inheritWindows }, it);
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
        for (const offer of store.late) await store.store(offer);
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
}
