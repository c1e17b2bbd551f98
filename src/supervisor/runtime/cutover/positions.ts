/**
 * Works out the positions of all subscriptions from their cursors, with one read of the destination. That progress is stored, so a
 * repeated command continues, unless a cluster was restored or the destination has deleted messages. The stop then reads only the
 * entries that were sent or acknowledged since.
 *
 * While consumers run, a scalable source shows only the size of each backlog. So each position is estimated as if they had acknowledged
 * in order. The stop reads each backlog up to its last acknowledged entry, or to its end if there are gaps and the brokers have
 * transactions. For gaps, it reads the destination again, and acknowledges the later entries singly, 1,000 for each round trip.
 */

import { allEnded, ConcurrencyLimit } from '../../../platform/index.js';
import type { MovedPosition, SourceCursor } from '../../core/subscriptions/index.js';
import type { HeldSubscription } from '../../ports/private/index.js';
import { ReadProgress } from '../audit/read-progress.js';
import { SLICE_ENTRIES } from '../audit/verify.js';
import { applyPlan } from '../subscriptions/apply-plan.js';
import type { PlannedTransfer } from '../subscriptions/index.js';
import { CountedCursors } from './counted-cursors.js';
import { Pass } from './position-pass.js';
import type { CutoverRun, MoveCursors } from './run.js';

/**
 * A preparation acknowledges nothing, so that a subscription can still be moved back on the source. The exceptions would prolong
 * the stop: a wide topic, and a subscription with more single acknowledgements than this fraction of a slice.
 */
const MAX_SINGLES = 0.05;
/** How many subscriptions are worked on at once. Each sends a request for every partition. */
const AT_ONCE = 16;
/** How many subscriptions are locked at once on the destination if one partition is enough for each. */
const SINGLE_LOCKS_AT_ONCE = 1_024;

/** Reads the destination in slices, and stores the positions after each. */
export async function preparePositions(run: CutoverRun, ports: MoveCursors, names: readonly string[]): Promise<void> {
  const { clock, signal, sliceEntries = SLICE_ENTRIES } = run.options;
  await ports.create(names, (name) => {
    signal.throwIfAborted();
    const count = names.indexOf(name) + 1;
    if (count % 10 === 0) run.report(`creating the subscriptions on the destination: ${count} of ${names.length}`);
  });
  const report = (text: string) => run.report(`preparing the subscriptions: ${text}`);
  const progress = new ReadProgress([run.ports.compared.destination], clock, report, run.positions.readBytes);
  for (let isDone = false; !isDone;) {
    const pass = await Pass.begin(run, ports, names, 'preparing');
    isDone = await pass.read(sliceEntries, progress);
    await run.save();
    // These positions are guesses.
    if (ports.source instanceof CountedCursors) continue;
    const early = pass.positions.filter(
      (one) => (isDone && pass.isWide) || one.singleEntries > sliceEntries * MAX_SINGLES,
    );
    const turns = new ConcurrencyLimit(AT_ONCE);
    const acknowledgeEarly = async (one: MovedPosition) => {
      const held = await ports.destination.hold(one.name, []);
      await applyPlan(held, one.plan).finally(() => held.close());
    };
    await allEnded(early.map((one) => turns.run(() => acknowledgeEarly(one), signal)));
  }
}

/** Plans the transfers of subscriptions, in the order of `names`. The caller closes `locks`. */
export async function planPositions(
  run: CutoverRun,
  ports: MoveCursors,
  names: readonly string[],
  locks: Pick<HeldSubscription, 'close'>[],
): Promise<readonly PlannedTransfer[]> {
  const pass = await Pass.begin(run, ports, names, 'stopping');
  // A consumer of a scalable topic uses the segments that it can get.
  const isOneEnough = (side: 'source' | 'destination') => pass.isWide && !(ports[side] instanceof CountedCursors);
  const turns = {
    source: new ConcurrencyLimit(AT_ONCE),
    destination: new ConcurrencyLimit(isOneEnough('destination') ? SINGLE_LOCKS_AT_ONCE : AT_ONCE),
  };
  const hold = async (side: keyof typeof turns, one: MovedPosition<SourceCursor>) => {
    const partitions = [...(side === 'source' ? one.source.acknowledged : one.destination).keys()];
    const held = await ports[side].hold(one.name, isOneEnough(side) ? partitions.slice(0, 1) : partitions);
    locks.push(held);
    if (side === 'source')
      await held.readBatches(
        one.source.backlogs(),
        (partition, batch) => one.addBatch(partition, batch),
        run.options.signal,
      );
    return { one, held };
  };
  const holdAll = (side: keyof typeof turns) =>
    allEnded(pass.positions.map((one) => turns[side].run(() => hold(side, one), run.options.signal)));
  const destinations = holdAll('destination');
  await allEnded<unknown>([destinations, holdAll('source').then(() => pass.read(Number.POSITIVE_INFINITY))]);
  return (await destinations).map(({ one, held }) => ({
    ...pass.countsOf(one),
    apply: () => applyPlan(held, one.plan),
  }));
}
