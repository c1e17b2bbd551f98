/** The acceptance suite for a store of numbered batches. */
import type { BatchOffer, Destination } from '../../forwarding/core/index.js';
import { offersOf } from '../../forwarding/core/internal.js';
import { checkEqual, needed, type RegisterTest } from '../suite/index.js';
import { commonTests } from './common-tests.js';
import { type ForwardingStoreSetup, RECORDS, trialsOf } from './trial.js';

/**
 * Registers the tests of a store for `createForwarder`. They cannot see whether a write is durable.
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
  const it = trialsOf<Item, Destination<Item>, BatchOffer<Item>>(
    { title: 'forwarding store', offersOf, store: async (to, offer) => to.store(offer) },
    setup,
    test,
  );
  commonTests(it, 'admitOffer');

  it('a large position is stored exactly', async ({ trial }) => {
    for (const position of [2 ** 53 - 2, 2 ** 53 - 1, 2 ** 53 - 1]) await trial.push(position);
    await trial.expect([2 ** 53 - 2, 2 ** 53 - 1], 'a window is changed by the store');
  });

  it('another batch under a stored position gets the answer conflict', async ({ trial }) => {
    await trial.push(0);
    const [offer] = await trial.offersOf(1, 'a', RECORDS + 1);
    const rule = '`fingerprint` does not reach admitOffer, or the window is changed, so dropped records are confirmed';
    checkEqual(await trial.store({ ...offer, position: 0 }), 'conflict', rule);
  });

  it('an offer after a lost batch gets the answer restored', async ({ trial }) => {
    await trial.push(0);
    const [offer] = await trial.offersOf(2);
    const rule = '`previous` does not reach admitOffer, so a restore goes unnoticed';
    checkEqual(await trial.store({ ...offer, previous: 1 }), 'restored', rule);
  });

  it('an offer keeps its sourceRange on its way', async ({ trial, merge, idsIn }) => {
    const change = needed(merge, 'merge');
    const [lower, upper] = await trial.pair();
    const sourceRange = upper.range;
    for (const offer of await trial.offersOf(0))
      if (offer.segmentId === upper.segmentId) await trial.store({ ...offer, sourceRange });
    await change(lower.segmentId, upper.segmentId);
    // The suite cannot make records without a key. Those of the lower parent stand in: only sourceRange marks them as repeated.
    const [offer] = await trial.offersOf(0);
    await trial.store({ ...offer, sourceRange });
    const rule = '`sourceRange` does not reach admitOffer, so records without a key can be stored twice';
    checkEqual((await idsIn(offer.segmentId)).length, 0, rule);
  });
}
