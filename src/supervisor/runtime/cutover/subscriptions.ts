/** Moves all subscriptions of a source to the destination. The stop acknowledges nothing until all of them are planned. */

import { IsthmusError } from '../../../modules/errors.js';
import { allEnded, ConcurrencyLimit } from '../../../platform/index.js';
import { mayHaveDeletedUnread } from '../../core/subscriptions/index.js';
import type { LockedSubscription, MovedSubscription, SubscriptionCluster } from '../../ports/index.js';
import { waitForArrivals } from '../subscriptions/arrival.js';
import { withAttempts } from '../subscriptions/attempts.js';
import { layoutOf } from '../subscriptions/layout.js';
import { type PlannedTransfer, planTransfer } from '../subscriptions/switch/transfer.js';
import { CountedCursors } from './counted-cursors.js';
import { planPositions, preparePositions } from './positions.js';
import { RECREATE } from './readiness.js';
import { type CutoverRun, MAX_STALL_MS } from './run.js';
import type { CutoverResult } from './types.js';

/** A wait for copies is reported after this time. */
const QUIET_WAIT_MS = 10_000;
/** How many backlogs are read at once, and how many subscriptions acknowledge at once. */
const AT_ONCE = { reading: 8, acknowledging: 32 };
/** How often the subscriptions are moved again while the producers are fenced. */
const MAX_REPEATS = 5;

type Locks = Pick<LockedSubscription, 'close'>[];

export interface Moved {
  /** Call this when neither topic gets entries any more. It moves the subscriptions again if an acknowledgement was missed. */
  confirm(): Promise<{ readonly moved: CutoverResult['subscriptions']; readonly isRepeated: boolean }>;
  release(): Promise<void>;
}

/** Does all that can be done while the consumers run. Another call costs only what has changed. */
export async function prepareSubscriptions(run: CutoverRun): Promise<void> {
  const { cursors } = run;
  if (cursors === undefined) return;
  const attempt = async () => {
    const names = namesOf(run, await run.subscriptions());
    if (names.length > 0) await preparePositions(run, cursors, names);
  };
  // An attempt that has made progress does not count, because a preparation can take hours.
  for (let isDone = false; !isDone;) {
    const before = run.positions.readBytes;
    const unlessAdvanced = (error: unknown) => {
      if (run.positions.readBytes <= before) throw error;
      return false;
    };
    isDone = await withAttempts(() => attempt().then(() => true, unlessAdvanced), run.options, run.retrying);
  }
}

/** Moves subscriptions whose consumers have stopped, and keeps the consumers locked out on both topics until `release`. */
export async function moveSubscriptions(
  run: CutoverRun,
  subscriptions: readonly MovedSubscription[],
  onPlanned?: () => void,
): Promise<Moved> {
  const locks: Locks = [];
  const release = async () => void (await Promise.all(locks.splice(0).map((locked) => locked.close())));
  const names = namesOf(run, subscriptions);
  if (names.length === 0) return { confirm: async () => ({ moved: [], isRepeated: false }), release };
  const attempt = async () => {
    await release();
    const plans = await planAll(run, names, locks);
    for (const [index, { notDelivered }] of plans.entries()) {
      const why = `because they are acknowledged or deleted there, or were never copied. If they are acknowledged, ${RECREATE}`;
      if (notDelivered > 0)
        run.object(`${names[index]} would not get ${notDelivered} of its messages on the destination, ${why}`);
    }
    onPlanned?.();
    await each(plans, AT_ONCE.acknowledging, (transfer) => transfer.apply());
    return plans.map(({ apply: _, ...transfer }, index) => ({
      ...(subscriptions[index] as MovedSubscription),
      transfer,
    }));
  };
  const areConfirmed = async () => {
    const counted = [run.cursors?.source, run.cursors?.destination].filter((one) => one instanceof CountedCursors);
    return (await allEnded(counted.map((one) => one.areConfirmed(names)))).every(Boolean);
  };
  const retried = <T>(task: () => Promise<T>) => withAttempts(task, run.options, run.retrying);
  try {
    const first = await retried(attempt);
    const confirm = async () => {
      let moved = first;
      for (let repeats = 0; !(await retried(areConfirmed)); repeats++) {
        if (repeats === MAX_REPEATS) throw new Error('the acknowledgements of the subscriptions keep changing');
        moved = await retried(attempt);
      }
      return { moved, isRepeated: moved !== first };
    };
    return { confirm, release };
  } catch (error) {
    await release();
    throw error;
  }
}

/** Warns of prepared subscriptions that are gone. */
function namesOf(run: CutoverRun, subscriptions: readonly MovedSubscription[]): readonly string[] {
  const names = subscriptions.map(({ name }) => name);
  for (const name of run.positions.subscriptions.keys()) {
    if (!names.includes(name))
      run.report(`warning: the source no longer has the subscription ${name}. Delete it on the destination too`);
  }
  return names;
}

function each<T, R>(items: readonly T[], atOnce: number, work: (item: T) => Promise<R>): Promise<readonly R[]> {
  const turns = new ConcurrencyLimit(atOnce);
  return allEnded(items.map((item) => turns.run(() => work(item))));
}

async function planAll(run: CutoverRun, names: readonly string[], locks: Locks): Promise<readonly PlannedTransfer[]> {
  const { cursors, ports } = run;
  if (cursors === undefined) return each(names, AT_ONCE.reading, (name) => planFromBacklogs(run, name, locks));
  await allEnded<unknown>([cursors.create(names, () => undefined), arrived(run, ports.destination.cluster, true)]);
  return planPositions(run, cursors, names, locks);
}

async function arrived(run: CutoverRun, cluster: string, trustsCursors = false) {
  const { source, destination } = run.ports;
  const { clock, signal, copiesMs = MAX_STALL_MS } = run.options;
  const topic = {
    cluster: (name: string) => [source, destination].find((one) => one.cluster === name),
    directions: () => [[source.cluster, destination.cluster] as const],
  };
  const onWaiting = () => {
    // Another attempt continues the same wait.
    run.waitsSinceMs ??= clock.now();
    const waitedMs = clock.now() - run.waitsSinceMs;
    const late = `the move has not copied the latest messages within ${copiesMs / 1_000} s; its status says why`;
    if (waitedMs > copiesMs) throw new IsthmusError('invalidOperation', late);
    if (waitedMs > QUIET_WAIT_MS) run.report('waiting for the move to copy the latest messages; its status says more');
  };
  const arrivals = await waitForArrivals(cluster, { topic, clock, signal, isMove: true, trustsCursors, onWaiting });
  run.waitsSinceMs = undefined;
  return arrivals;
}

/** For a host whose ports have no `positions`. */
async function planFromBacklogs(run: CutoverRun, name: string, locks: Locks): Promise<PlannedTransfer> {
  const { source, destination } = run.ports;
  const { signal, codecs } = run.options;
  const lock = async (cluster: SubscriptionCluster) => {
    const locked = await cluster.lock(name);
    locks.push(locked);
    await locked.ends();
    return locked;
  };
  const from = await lock(source);
  await run.ports.createSubscription(name);
  return planTransfer({
    ...{ from, to: await lock(destination), codecs, signal, isMove: true },
    arrived: (cluster) => arrived(run, cluster),
    async mayHaveDeletedUnread() {
      const layout = await layoutOf(source);
      return layout.segments.size < layout.nextSegmentId && mayHaveDeletedUnread(layout, await source.observe(name));
    },
  });
}
