/** The acceptance suite for a store of spans. */

import { forwardLog, type SpanDestination, type TopicDestination } from '../../forwarding/core/index.js';
import { messageOf } from '../../modules/errors.js';
import { checkEqual, needed, pause, type RegisterTest, skip } from '../suite/index.js';
import { commonTests } from './common-tests.js';
import { insist, type SpanTests, spanTrialsOf } from './span-trial.js';
import { topicTests } from './topic-tests.js';
import type { ForwardingStoreSetup } from './trial.js';

/** The setup of `testSpanStore` for a store with `storeSpan`. The position of each record that `recordOf` makes must be its id. */
export interface SpanStoreSetup<Item> extends Omit<ForwardingStoreSetup<Item>, 'destination' | 'reopen'> {
  readonly destination: SpanDestination<Item>;
  /** Opens the same data as another process would, without `intercept`. */
  readonly reopen?: (() => Promise<SpanDestination<Item>> | SpanDestination<Item>) | undefined;
  /** Copies all records and windows. The returned function puts the copy back, without a word to `destination`. */
  readonly backUp?: (() => Promise<() => unknown> | (() => unknown)) | undefined;
}

/** The setup of `testSpanStore` for a store with `storeSpans`. The position of each record that `recordOf` makes must be its id. */
export interface TopicStoreSetup<Item> extends Omit<SpanStoreSetup<Item>, 'destination' | 'reopen'> {
  readonly destination: TopicDestination<Item>;
  /** Opens the same data as another process would, without `intercept`. */
  readonly reopen?: (() => Promise<TopicDestination<Item>> | TopicDestination<Item>) | undefined;
}

/** A window has one floor for each merged segment whose position differs. So many make it about 7 kB long. */
const MANY_FLOORS = 128;

/** A store may resolve conflicts by failing. After so many reports for each segment without progress, the suite takes it for broken. */
const MAX_ERRORS = 12;

/**
 * Registers the tests of a store for `forwardTopic` or `forwardLog`: of its `storeSpans`, its `storeSpan`, or both. They cannot
 * see whether a write is durable.
 *
 * @example
 * ```ts
 * const testMyStore = (setup: () => Promise<SpanStoreSetup<string>>) => testSpanStore(setup, it);
 * ```
 */
export function testSpanStore<Item>(
  setup: () =>
    | Promise<SpanStoreSetup<Item>>
    | SpanStoreSetup<Item>
    | Promise<TopicStoreSetup<Item>>
    | TopicStoreSetup<Item>,
  test: RegisterTest,
): void {
  const { it, itOfTopic } = spanTrialsOf<Item>(setup, test);
  commonTests(it, 'admitSpan');
  idleTests(it);
  topicTests(itOfTopic);

  it('a span after a gap is refused, and stored once the gap is filled', async ({ trial, destination }) => {
    await trial.push(0);
    const has = `${trial.batchOf(1).after}`;
    for (const offer of await trial.offersOf(2))
      checkEqual(await destination.storeSpan(offer), { has }, 'the store does not report a gap');
    await trial.expect([0], 'a span after a gap is stored');
    for (const position of [1, 2]) await trial.push(position);
    await trial.expect([0, 1, 2], 'a refused span changes the window');
  });

  it('a span that overlaps a stored one adds only its new records', async ({ trial, destination, recordOf }) => {
    checkEqual(`${destination.positionOf(recordOf('key-7', 7))}`, '7', 'the position of a record is not its id');
    await trial.push(0);
    const old = await trial.offersOf(0);
    for (const [i, offer] of (await trial.offersOf(1)).entries())
      await trial.store({ ...offer, after: '-1', records: [...(old[i]?.records ?? []), ...offer.records] });
    await trial.expect([0, 1], 'the store ignores admitSpan, or a record loses its position on its way');
  });

  it('only a first span begins a source', async ({ trial }) => {
    const [offer] = await trial.offersOf(0);
    checkEqual(await trial.store({ ...offer, isFirst: false }), 'unknownSource', 'an unknown source is accepted');
    await trial.expect([], 'the records of an unknown source are stored');
  });

  it('an empty span is stored, also with a position of 56 digits', async ({ trial, destination }) => {
    const [offer] = await trial.offersOf(0);
    const has = `${10n ** 55n + 1n}`;
    for (const upTo of [has, '0']) {
      const answer = await destination.storeSpan({ ...offer, upTo, records: [] });
      checkEqual(answer, { has }, 'an empty span is skipped, or a position is rounded');
    }
  });

  it('a long window is stored and inherited whole', async ({ trial, destination, split }) => {
    const [offer] = await trial.offersOf(0);
    const { start, end } = offer.range;
    if (end - start < MANY_FLOORS) skip('a fixed partition has only short windows');
    const offerAt = (i: number) => ({ ...offer, range: { start: start + i, end: start + i }, records: [] });
    const positionAt = (i: number) => `${10n ** 39n + BigInt(i)}`;
    const rule = 'a window of several kB is cut or refused';
    const checkAt = async (i: number, changes: object) => {
      const answer = await insist(() => destination.storeSpan({ ...offerAt(i), ...changes })).catch(messageOf);
      checkEqual(answer, { has: positionAt(i) }, rule);
    };
    for (let i = 0; i < MANY_FLOORS; i++) await checkAt(i, { upTo: positionAt(i) });
    for (const change of [undefined, split]) {
      await change?.(offer.segmentId);
      const segmentId = await trial.first();
      for (const i of [0, MANY_FLOORS - 1]) await checkAt(i, { segmentId, isFirst: false });
    }
  });

  it('a log with many reads in flight is stored in order', async ({ trial, destination }) => {
    const batches = Array.from({ length: 20 }, (_, position) => trial.batchOf(position, 'a', 48));
    const read = async (after: bigint) => {
      const records = batches.find((batch) => BigInt(batch.after) === after)?.records ?? [];
      return { records, bytes: 100 * records.length, ended: records.length === 0 };
    };
    const { segments } = await trial.targets();
    let errors = 0;
    const saveCursor = () => {
      errors = 0;
    };
    const onError = (error: Error) => {
      if (++errors > MAX_ERRORS * segments.length || error.cause === undefined) throw error;
    };
    const log = { source: 'a', cursor: { startAfter: -1 }, read, saveCursor };
    await forwardLog(log, destination, { wait: pause, onError });
    await trial.expect([...batches.keys()], 'offers of one source that overlap in time disturb each other');
  });
}

/** An idle check is how the loop finds a restore, so it must read the store although it seems to change nothing. */
function idleTests<Item>(it: SpanTests<Item>): void {
  const rule = 'an idle check is answered from memory';
  type Made = Parameters<Parameters<SpanTests<Item>>[1]>[0];

  /** Stores a batch and checks it twice. Returns a function that repeats the check. */
  async function idleAfter({ trial, destination }: Made, position: number) {
    await trial.push(position);
    const [offer] = await trial.offersOf(position);
    const ask = () => insist(() => destination.storeSpan({ ...offer, after: offer.upTo, isFirst: false, records: [] }));
    for (const _ of [1, 2]) checkEqual(await ask(), { has: offer.upTo }, 'an idle check gets a wrong answer');
    return ask;
  }

  it('an idle check sees what another process has stored', async (made) => {
    const other = await needed(made.reopen, 'reopen')();
    const ask = await idleAfter(made, 0);
    await made.trial.push(1, 'a', undefined, other);
    checkEqual(await ask(), { has: `${made.trial.batchOf(1).upTo}` }, rule);
  });

  it('an idle check sees a seal', async (made) => {
    const split = needed(made.split, 'split');
    const ask = await idleAfter(made, 0);
    await split(await made.trial.first());
    checkEqual(await ask(), 'sealed', rule);
  });

  it('an idle check sees that a window is gone', async (made) => {
    const forget = needed(made.forget, 'forget');
    const ask = await idleAfter(made, 0);
    await forget('a');
    checkEqual(await ask(), 'unknownSource', rule);
  });

  it('an idle check sees a restore', async (made) => {
    const { trial } = made;
    await trial.push(0);
    const restore = await needed(made.backUp, 'backUp')();
    const ask = await idleAfter(made, 1);
    await restore();
    checkEqual(await ask(), { has: `${trial.batchOf(0).upTo}` }, rule);
    await trial.push(1);
    await trial.expect([0, 1], 'the records and their windows are not restored together');
  });
}
