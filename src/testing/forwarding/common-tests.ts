/** The tests that a store must pass both for numbered batches and for spans. */
import { messageOf } from '../../modules/errors.js';
import { failEachStep, raceEachStep } from '../steps.js';
import { check, checkEqual, needed, pause } from '../suite/index.js';
import { repeatedWriteTests } from './repeated-write-tests.js';
import { MANY_RECORDS, RECORDS, type Sharded, type TrialTests } from './trial.js';

/** More sources than a small cache or one page of a query has. */
export const MANY_SOURCES = 300;

const UNLOCKED = 'a window is read without a lock, or from a snapshot that is older than the lock';

export function commonTests<Item, To extends Sharded<Item>, Offer>(
  it: TrialTests<Item, To, Offer>,
  admit: string,
): void {
  it('a batch is stored in order, and a repetition stores nothing', async ({ trial }) => {
    for (const position of [0, 0, 1, 1]) await trial.push(position);
    const [old] = await trial.offersOf(0);
    checkEqual(await trial.store(old), 'overtaken', `the store does not return the answer of ${admit}`);
    await trial.expect([0, 1], 'a repeated batch is not recognised');
  });

  it('a large batch is stored whole', async ({ trial }) => {
    for (const position of [0, 0]) await trial.push(position, 'a', MANY_RECORDS);
    await trial.expect([0], 'an offer is not stored in one transaction');
  });

  it('an offer keeps its number of partitions on its way', async ({ trial }) => {
    const offer = (await trial.offersOf(0)).at(-1);
    if (offer?.partitions !== undefined && offer.segmentId > 0) {
      // No such partition exists among so few, so the offer is refused if the number arrives.
      await trial.store({ ...offer, partitions: offer.segmentId }).catch(() => undefined);
      await trial.expect([], `\`partitions\` does not reach ${admit}`);
    }
    await trial.push(0);
    await trial.expect([0], `an offer does not reach ${admit} unchanged`);
  });

  it('each source has a window of its own, also among many with similar names', async ({ trial }) => {
    const long = 'é'.repeat(255);
    const odd = ['a', 'A', 'a ', "a'%", '__proto__', '😀', `${long}1`, `${long}2`];
    const sources = [...odd, ...Array.from({ length: MANY_SOURCES }, (_, i) => `client-${i}`)];
    const rule = 'a source is forgotten, or taken for another';
    try {
      for (const source of [...sources, ...sources]) await trial.push(0, source, 1);
    } catch (cause) {
      throw new Error(`${rule}, or its name is refused: ${messageOf(cause)}`, { cause });
    }
    await trial.expect(
      sources.map((source) => [0, source, 1]),
      rule,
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
    await trial.expect([0, 1], UNLOCKED);
  });

  it('a sealed or deleted segment answers sealed, and stores nothing', async ({ trial, ...hooks }) => {
    const [offer] = await trial.offersOf(0);
    await needed(hooks.split, 'split')(offer.segmentId);
    checkEqual(await trial.store(offer), 'sealed', 'a sealed segment takes an offer');
    checkEqual(await hooks.idsIn(offer.segmentId), [], 'a sealed segment stores records');
    await needed(hooks.prune, 'prune')(offer.segmentId);
    checkEqual(await trial.store(offer), 'sealed', 'a deleted segment takes an offer');
  });

  it('after a split, both halves recognise the batches of each source', async ({ trial, split }) => {
    for (const source of ['a', 'b']) await trial.push(0, source);
    await needed(split, 'split')(await trial.first());
    await trial.pruneSealed();
    for (const source of ['a', 'b']) await trial.push(0, source);
    await trial.push(1);
    await trial.expect([0, [0, 'b'], 1], 'a new segment does not inherit the windows');
  });

  it('new segments inherit the windows of many sources, with their times', async ({
    trial,
    forgetBefore,
    ...hooks
  }) => {
    const split = needed(hooks.split, 'split');
    const sources = Array.from({ length: MANY_SOURCES }, (_, i) => `client-${i}`);
    const beforeMs = Date.now() - 60_000;
    for (const source of sources) await trial.push(0, source, 1);
    // These batches all have the same key, so one segment has all their windows.
    const offers = await trial.offersOf(0, 'client-0');
    const { segmentId, range } = offers.find(({ records }) => records.length > 0) ?? offers[0];
    await split(segmentId);
    const [lower, upper] = (await trial.targets()).segments.filter((one) => one.range.start >= range.start);
    check(lower !== undefined && upper !== undefined, 'the layout does not show a split');
    await hooks.merge?.(lower.segmentId, upper.segmentId);
    await trial.pruneSealed();
    await forgetBefore?.(beforeMs);
    for (const source of sources) await trial.push(0, source);
    await trial.expect(
      sources.map((source) => [0, source]),
      'some windows are not inherited, or lose their seenAtMs',
    );
  });

  for (const side of ['lower', 'upper'] as const) {
    it(`after a merge, a batch that only the ${side} parent has is completed`, async ({ trial, ...hooks }) => {
      const merge = needed(hooks.merge, 'merge');
      await trial.pair();
      await trial.push(0);
      const [lower, upper] = await trial.offersOf(1);
      check(upper !== undefined, 'the keys of the suite all have one segment: let hashOf spread them');
      await trial.store(side === 'lower' ? lower : upper);
      await merge(lower.segmentId, upper.segmentId);
      await trial.pruneSealed();
      for (const position of [1, 1, 2]) await trial.push(position);
      await trial.expect([0, 1, 2], `a merged segment does not inherit from both parents, or ignores ${admit}`);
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
    const position = trial.protocol.renewsHourly ? 1 : 0;
    await trial.push(position, 'b');
    await forget(timeMs);
    await trial.push(0);
    await trial.push(position, 'b');
    const ofB = [...new Set([0, position])].map((one) => [one, 'b'] as const);
    await trial.expect([0, ...ofB, 0], 'the window of a repetition is not stored, or an idle one stays');
  });

  it(
    'a failed statement stores both the records and the window, or neither',
    failEachStep(async ({ trial, idsIn }, failing) => {
      const [offer] = await trial.offersOf(0);
      if ((await failing(() => trial.store(offer)))?.result === 'stored') {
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
        const store = (to: To) => () => trial.store(offer, to).catch(() => undefined);
        await racing(store(destination), store(other));
        await trial.push(position);
        await trial.expect(position > 0 ? [0, 1] : [0], UNLOCKED);
      }),
    );
  }

  it(
    'a store that races with a split is inherited or refused',
    raceEachStep(async ({ trial, split }, racing) => {
      const change = needed(split, 'split');
      const [offer] = await trial.offersOf(0);
      await racing(
        () => trial.store(offer).catch(() => undefined),
        () => change(offer.segmentId),
      );
      await trial.push(0);
      await trial.expect([0], 'a segment is sealed, or its windows are inherited, while it still takes a write');
    }),
  );

  for (const name of ['split', 'merge'] as const) {
    it(
      `a ${name} that races with stores loses no window`,
      raceEachStep(async ({ trial, reopen, split, merge }, racing) => {
        needed({ split, merge }[name], name);
        const other = await needed(reopen, 'reopen')();
        const [lower, upper] = await trial.pair();
        await trial.push(0);
        const repeatAndAdd = async () => {
          for (const source of ['a', 'b']) {
            const offers = await trial.offersOf(0, source, RECORDS, other);
            await Promise.allSettled(offers.map((offer) => trial.store(offer, other)));
          }
        };
        await racing(
          async () => (name === 'split' ? split?.(lower.segmentId) : merge?.(lower.segmentId, upper.segmentId)),
          repeatAndAdd,
        );
        for (const source of ['a', 'b']) await trial.push(0, source);
        await trial.expect(
          [0, [0, 'b']],
          'windows are read before the seal, or a new segment takes a write without them',
        );
      }, `\`intercept\` does not see the statements of \`${name}\`, so no race has run`),
    );
  }

  repeatedWriteTests(it, admit);
}
