/** The acceptance suite for a store of spans. */
import { show } from '../../modules/errors.js';
import { forwardLog, type SpanDestination, type SpanOffer } from '../../modules/forwarding/index.js';
import { divide } from '../../modules/forwarding/internal.js';
import { check, checkEqual, pause, type RegisterTest } from '../suite/index.js';
import { commonTests } from './common-tests.js';
import { type ForwardingStoreSetup, type Protocol, trialsOf } from './trial.js';

/** The setup of `testSpanStore`. The position of each record that `recordOf` makes must be its id. */
export interface SpanStoreSetup<Item> extends Omit<ForwardingStoreSetup<Item>, 'destination' | 'reopen'> {
  readonly destination: SpanDestination<Item>;
  /** Opens the same data as another process would, without `intercept`. */
  readonly reopen?: (() => Promise<SpanDestination<Item>> | SpanDestination<Item>) | undefined;
}

/** A store may resolve conflicts by failing. After so many reports for each segment without progress, the suite takes it for broken. */
const MAX_ERRORS = 12;

/**
 * Registers the tests of a store for `forwardLog`. They cannot see whether a write is durable.
 *
 * @example
 * ```ts
 * const testMyStore = (setup: () => Promise<SpanStoreSetup<string>>) => testSpanStore(setup, it);
 * ```
 */
export function testSpanStore<Item>(
  setup: () => Promise<SpanStoreSetup<Item>> | SpanStoreSetup<Item>,
  test: RegisterTest,
): void {
  const it = trialsOf(spans<Item>(), setup, test);
  commonTests(it, 'admitSpan');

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

function spans<Item>(): Protocol<Item, SpanDestination<Item>, SpanOffer<Item>> {
  return {
    title: 'span store',
    offersOf({ source, after, upTo, records }, targets, hashOf) {
      const parts = new Map(divide({ source }, records, targets, hashOf));
      const span = { source, partitions: targets.partitions, after: `${after}`, upTo: `${upTo}`, isFirst: after < 0 };
      return targets.segments.map((segment, index) => ({ ...span, ...segment, records: parts.get(index) ?? [] }));
    },
    async store(to, offer) {
      const answer = await to.storeSpan(offer);
      if (answer === 'sealed' || answer === 'unknownSource') return answer;
      check(typeof answer?.has === 'string', `the store returns ${show(answer)}, and not the answer of admitSpan`);
      if (answer.has === offer.upTo) return 'stored';
      return BigInt(answer.has) > BigInt(offer.upTo) ? 'overtaken' : `a gap after ${answer.has}`;
    },
  };
}
