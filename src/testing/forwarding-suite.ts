/** The acceptance suite for the store behind `isthmus/forwarding`. */
import { type BatchOffer, createForwarder, type Destination } from '../core/forwarding/index.js';
import { contains, type HashRange } from '../core/ring/index.js';
import { failEachStep, raceEachStep, type StepSetup } from './steps.js';
import { check, checkEqual, needed, pause, type RegisterTest, type SuiteSetup, testsOf } from './suite/index.js';

/** An empty store with two or more segments or partitions, if it can have them, and the hooks of the suite. */
export interface ForwardingStoreSetup<Item> extends SuiteSetup, StepSetup {
  readonly destination: Destination<Item>;
  /** Makes a record of your format, with this key, from which `idsIn` can read the id. */
  readonly recordOf: (key: string, id: number) => Item;
  /** The ids of the records in one segment, also a sealed one, in their stored order. */
  readonly idsIn: (segmentId: number) => Promise<readonly number[]>;
  /** Opens the same data as another process would, without `intercept`. */
  readonly reopen?: (() => Promise<Destination<Item>> | Destination<Item>) | undefined;
  /** Replaces a segment by two. Let it run beside a `store` of `destination`, as another process would. */
  readonly split?: ((segmentId: number) => Promise<void>) | undefined;
  /** Replaces two adjacent segments by one. */
  readonly merge?: ((lowerId: number, upperId: number) => Promise<void>) | undefined;
  /** Deletes a sealed segment with its windows. */
  readonly prune?: ((segmentId: number) => Promise<void>) | undefined;
  /** Deletes the windows of one source. */
  readonly forget?: ((source: string) => Promise<void>) | undefined;
  /** Deletes the windows whose `seenAtMs` is before this time of `Date.now()`. */
  readonly forgetBefore?: ((timeMs: number) => Promise<void>) | undefined;
}

/** A batch has so many keys, so that each of a few segments gets some. */
const KEYS = 48;
/** A batch has each key twice, so that the order within a batch shows. */
const RECORDS = 2 * KEYS;
/** More sources than a store with a small cache would keep. */
const MANY_SOURCES = 300;

/**
 * Registers the tests of a store for `isthmus/forwarding`. They cannot see whether a write is durable.
 *
 * @example
 * ```ts
 * const testMyStore = (setup: () => Promise<ForwardingStoreSetup<string>>) => testForwardingStore(setup, it);
 * ```
 */
export function testForwardingStore<Item>(
  setup: () => Promise<ForwardingStoreSetup<Item>> | ForwardingStoreSetup<Item>,
  test: RegisterTest,
): void {
  const it = testsOf(
    'forwarding store',
    async () => {
      const made = await setup();
      return { ...made, trial: new Trial<Item>(made) };
    },
    test,
  );

  it('a batch is stored in order, and a repetition stores nothing', async ({ trial, destination }) => {
    for (const position of [0, 0, 1, 1]) await trial.push(position);
    const [old] = await trial.offersOf(0);
    checkEqual(await destination.store(old), 'overtaken', 'store does not return the answer of admitOffer');
    await trial.expect([0, 1], 'a repeated batch is not recognised');
  });

  it('a large position is stored exactly', async ({ trial }) => {
    for (const position of [2 ** 53 - 2, 2 ** 53 - 1, 2 ** 53 - 1]) await trial.push(position);
    await trial.expect([2 ** 53 - 2, 2 ** 53 - 1], 'a window is changed by the store');
  });

  it('each source has a window of its own, also among many with similar names', async ({ trial }) => {
    const long = 'é'.repeat(255);
    const odd = ['a', 'A', 'a ', "a'%", '__proto__', '😀', `${long}1`, `${long}2`];
    const sources = [...odd, ...Array.from({ length: MANY_SOURCES }, (_, i) => `client-${i}`)];
    for (const source of [...sources, ...sources]) await trial.push(0, source, 1);
    await trial.expect(
      sources.map((source) => [0, source, 1]),
      'a source is forgotten, or taken for another',
    );
  });

  it('another process recognises a repetition', async ({ trial, reopen }) => {
    const other = await needed(reopen, 'reopen')();
    await trial.push(0);
    for (const position of [0, 1]) await trial.push(position, 'a', RECORDS, other);
    await trial.push(1);
    await trial.expect([0, 1], 'a window is only in the memory of one process');
  });

  it('equal offers at the same time are stored once', async ({ trial, destination, reopen }) => {
    const other = (await reopen?.()) ?? destination;
    for (const position of [0, 1]) {
      await Promise.allSettled([destination, other, destination].map((to) => trial.push(position, 'a', RECORDS, to)));
      await trial.push(position);
    }
    await trial.expect([0, 1], 'a window is read without a lock');
  });

  it('a sealed or deleted segment answers sealed, and stores nothing', async ({ trial, destination, ...hooks }) => {
    const [offer] = await trial.offersOf(0);
    await needed(hooks.split, 'split')(offer.segmentId);
    checkEqual(await destination.store(offer), 'sealed', 'a sealed segment takes an offer');
    checkEqual(await hooks.idsIn(offer.segmentId), [], 'a sealed segment stores records');
    await needed(hooks.prune, 'prune')(offer.segmentId);
    checkEqual(await destination.store(offer), 'sealed', 'a deleted segment takes an offer');
  });

  it('after a split, both halves recognise the batches of each source', async ({ trial, split }) => {
    for (const source of ['a', 'b']) await trial.push(0, source);
    await needed(split, 'split')((await trial.segments())[0].segmentId);
    await trial.pruneSealed();
    for (const source of ['a', 'b']) await trial.push(0, source);
    await trial.push(1);
    await trial.expect([0, [0, 'b'], 1], 'a new segment does not inherit the windows');
  });

  for (const side of ['lower', 'upper'] as const) {
    it(`after a merge, a batch that only the ${side} parent has is completed`, async ({ trial, ...hooks }) => {
      const merge = needed(hooks.merge, 'merge');
      if ((await trial.segments()).length < 2)
        await needed(hooks.split, 'split')((await trial.segments())[0].segmentId);
      await trial.push(0);
      const [lower, upper] = await trial.offersOf(1);
      check(upper !== undefined, 'the keys of the suite all have one segment: let hashOf spread them');
      await hooks.destination.store(side === 'lower' ? lower : upper);
      await merge(lower.segmentId, upper.segmentId);
      await trial.pruneSealed();
      for (const position of [1, 1, 2]) await trial.push(position);
      await trial.expect([0, 1, 2], 'a merged segment does not inherit from both parents, or ignores admitOffer');
    });
  }

  it('a source is forgotten on request, and no other', async ({ trial, forget }) => {
    for (const source of ['a', 'ab']) await trial.push(0, source);
    await needed(forget, 'forget')('a');
    for (const source of ['a', 'ab']) await trial.push(0, source);
    await trial.expect([0, [0, 'ab'], 0], 'the wrong sources are forgotten');
  });

  it('an idle source is forgotten, and one that repeats its batch is not', async ({ trial, forgetBefore }) => {
    const forget = needed(forgetBefore, 'forgetBefore');
    for (const source of ['a', 'b']) await trial.push(0, source);
    await pause(5);
    const timeMs = Date.now();
    await trial.push(0, 'b');
    await forget(timeMs);
    for (const source of ['a', 'b']) await trial.push(0, source);
    await trial.expect([0, [0, 'b'], 0], 'the window of a repetition is not stored, or an idle one stays');
  });

  it(
    'a failed statement stores both the records and the window, or neither',
    failEachStep(async ({ trial, destination, idsIn }, failing) => {
      const [offer] = await trial.offersOf(0);
      if ((await failing(() => destination.store(offer)))?.result === 'stored') {
        checkEqual((await idsIn(offer.segmentId)).length, offer.records.length, 'a failure is reported as success');
      }
      await trial.push(0);
      await trial.expect([0], 'the records and their window are not in one transaction');
    }),
  );

  for (const position of [0, 1]) {
    it(
      `two processes that race with the ${position === 0 ? 'first' : 'second'} batch of a source store it once`,
      raceEachStep(async ({ trial, destination, reopen }, racing) => {
        const other = await needed(reopen, 'reopen')();
        if (position > 0) await trial.push(0);
        const [offer] = await trial.offersOf(position);
        // A store may resolve a conflict by failing one of the two.
        const store = (to: Destination<Item>) => () => to.store(offer).catch(() => undefined);
        await racing(store(destination), store(other));
        await trial.push(position);
        await trial.expect(position > 0 ? [0, 1] : [0], 'a window is read without a lock');
      }),
    );
  }

  it(
    'a store that races with a split is inherited or refused',
    raceEachStep(async ({ trial, destination, split }, racing) => {
      const change = needed(split, 'split');
      const [offer] = await trial.offersOf(0);
      await racing(
        () => destination.store(offer).catch(() => undefined),
        () => change(offer.segmentId),
      );
      await trial.push(0);
      await trial.expect([0], 'a segment is sealed, or its windows are inherited, while it still takes a write');
    }),
  );
}

interface Segment {
  readonly segmentId: number;
  readonly range: HashRange;
}

/** A position of the source `a`; or a position, its source, and the number of its records. */
type Pushed = number | readonly [position: number, source: string, count?: number];

/** Sends numbered batches, and compares all segments with them. */
class Trial<Item> {
  /** Each segment that was seen, parents first. A pruned one has its last content. */
  private readonly seen = new Map<number, Segment & { ids?: readonly number[] }>();
  private readonly firstIds = new Map<string, number>();
  private partitions: number | undefined;

  constructor(private readonly setup: ForwardingStoreSetup<Item>) {}

  /** The active segments, in the order of their ranges. */
  async segments(): Promise<readonly [Segment, ...Segment[]]> {
    const layout = await this.setup.destination.layout();
    this.partitions = 'partitions' in layout ? layout.partitions : undefined;
    const [first, ...others] =
      'partitions' in layout
        ? Array.from({ length: layout.partitions }, (_, at) => ({ segmentId: at, range: { start: at, end: at } }))
        : layout.toSorted((a, b) => a.range.start - b.range.start);
    check(first !== undefined, 'the layout has no segment');
    for (const { segmentId, range } of [first, ...others]) {
      check(this.seen.get(segmentId)?.ids === undefined, `the id ${segmentId} of a deleted segment is used again`);
      this.seen.set(segmentId, { segmentId, range });
    }
    return [first, ...others];
  }

  async push(
    position: number,
    source = 'a',
    count = RECORDS,
    to: Destination<Item> = this.setup.destination,
  ): Promise<void> {
    await this.segments();
    const result = await createForwarder(to)(this.batchOf(position, source, count));
    if (result.type === 'interrupted') throw result.cause;
    checkEqual(result.type, 'stored', `batch ${position} of ${source} gets a wrong answer`);
  }

  /** The offers of a batch in the order of their ranges, without storing them. */
  async offersOf(position: number): Promise<readonly [BatchOffer<Item>, ...BatchOffer<Item>[]]> {
    await this.segments();
    const { destination } = this.setup;
    const offers: BatchOffer<Item>[] = [];
    await createForwarder<Item>({
      hashOf: (record) => destination.hashOf(record),
      layout: () => destination.layout(),
      store: async (offer) => {
        offers.push(offer);
        return 'stored';
      },
    })(this.batchOf(position, 'a', RECORDS));
    const [first, ...others] = offers.sort((a, b) => a.range.start - b.range.start);
    check(first !== undefined, 'the layout cannot be read');
    return [first, ...others];
  }

  /** Deletes the sealed segments, if the setup can. */
  async pruneSealed(): Promise<void> {
    const { prune, idsIn } = this.setup;
    const active = (await this.segments()).map(({ segmentId }) => segmentId);
    for (const segment of this.seen.values()) {
      if (prune === undefined || active.includes(segment.segmentId)) continue;
      segment.ids = await idsIn(segment.segmentId);
      await prune(segment.segmentId);
    }
  }

  /** Throws unless the segments have exactly these batches, each record in its segment and in the order of its key. */
  async expect(batches: readonly Pushed[], rule: string): Promise<void> {
    await this.segments();
    const { destination, idsIn, recordOf } = this.setup;
    const found: number[] = [];
    for (const { segmentId, range, ids } of this.seen.values()) {
      for (const id of ids ?? (await idsIn(segmentId))) {
        const hash = destination.hashOf(recordOf(keyOf(id), id)) ?? 0;
        const place = this.partitions === undefined ? hash : hash % this.partitions;
        check(contains(range, place), `segment ${segmentId} has a record of another one`);
        found.push(id);
      }
    }
    const sent = batches.flatMap((one) => (typeof one === 'number' ? this.idsOf(one, 'a') : this.idsOf(...one)));
    checkEqual(found.length, sent.length, `${rule}; the number of stored records`);
    const byKey = (ids: readonly number[]) => ids.toSorted((a, b) => (a % KEYS) - (b % KEYS));
    checkEqual(byKey(found), byKey(sent), `${rule}; the stored records of each key`);
  }

  private batchOf(position: number, source: string, count: number) {
    const records = this.idsOf(position, source, count).map((id) => this.setup.recordOf(keyOf(id), id));
    return { source, position, records };
  }

  private idsOf(position: number, source: string, count = RECORDS): number[] {
    const name = `${position} ${source}`;
    const first = this.firstIds.get(name) ?? this.firstIds.size * RECORDS;
    this.firstIds.set(name, first);
    return Array.from({ length: count }, (_, i) => first + i);
  }
}

const keyOf = (id: number) => `key-${id % KEYS}`;
