/** The tests of writes that a store may apply twice: the chunks of a large offer, a commit without a response, and a split. */
import { messageOf } from '../../modules/errors.js';
import { failEachStep, failLateSteps, raceEachStep } from '../steps.js';
import { needed, skip } from '../suite/index.js';
import { allowedRecords } from './sizes.js';
import { MANY_RECORDS, RECORDS, type Sharded, type TrialTests } from './trial.js';

const IN_CHUNKS = 'a large offer is committed in chunks: all its records and its window need one transaction';
const OVERWRITES =
  'a split that is finished twice overwrites newer windows: write inherited windows only when you create the segment';

export function repeatedWriteTests<Item, To extends Sharded<Item>, Offer>(
  it: TrialTests<Item, To, Offer>,
  admit: string,
): void {
  for (const size of ['1,000', '`maxRecords`'] as const) {
    it(
      `an offer of ${size} records is stored once if a late statement fails`,
      failLateSteps(async ({ trial, maxRecords }, failing) => {
        const count = size === '1,000' ? MANY_RECORDS : allowedRecords(maxRecords, 'writes of more than 1,000 records');
        const offer = await trial.offerOfOneKey(count);
        await failing(() => trial.store(offer));
        try {
          await trial.push(0);
        } catch (error) {
          if (count <= (maxRecords ?? 0)) throw error;
          // A store may limit the size of a write, if it refuses the whole write.
          await trial.expect([], IN_CHUNKS);
          skip(`the store refuses a write of ${count} records: ${messageOf(error)}`);
        }
        await trial.expect([0], IN_CHUNKS);
      }),
    );
  }

  it(
    'an offer is stored once if the response to its commit is lost',
    failEachStep(async ({ trial }, failing) => {
      await trial.push(0);
      const [offer] = await trial.offersOf(1);
      await failing(() => trial.store(offer));
      await trial.push(1);
      const rule = `a commit whose response is lost is taken for a rollback: a retry must read the windows and call ${admit} again`;
      await trial.expect([0, 1], rule);
    }, 'interceptCommit'),
  );

  it('a split that is finished again keeps the windows of its new segments', async ({ trial, ...hooks }) => {
    const split = needed(hooks.split, 'split');
    const finishSplit = needed(hooks.finishSplit, 'finishSplit', 'a split that two processes finish');
    await trial.push(0);
    const segmentId = await trial.first();
    await split(segmentId);
    await trial.push(1);
    await finishSplit(segmentId);
    await trial.push(1);
    await trial.expect([0, 1], OVERWRITES);
  });

  it(
    'a slow split keeps the windows of segments that another process has opened',
    raceEachStep(async ({ trial, finishSplit, ...hooks }, racing) => {
      const split = needed(hooks.split, 'split');
      const other = await needed(hooks.reopen, 'reopen')();
      await trial.push(0);
      const segmentId = await trial.first();
      // A store may resolve the conflict by failing one process. Some stores finish a split in `layout`, and need no hook.
      async function finishAndStore(): Promise<void> {
        await Promise.allSettled([finishSplit?.(segmentId)]);
        const offers = await trial.offersOf(1, 'a', RECORDS, other);
        await Promise.allSettled(offers.map((offer) => trial.store(offer, other)));
      }
      await racing(() => Promise.allSettled([split(segmentId)]), finishAndStore);
      await trial.push(1);
      await trial.expect([0, 1], OVERWRITES);
    }, '`intercept` does not see the statements of `split`, so no race has run'),
  );
}
