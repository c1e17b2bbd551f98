/** Moves all subscriptions of a source to the destination. Nothing is acknowledged until all of them are planned. */
import { IsthmusError } from '../../core/errors.js';
import { mayHaveDeletedUnread } from '../../core/subscriptions/index.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import type { LockedSubscription, MovedSubscription, SubscriptionCluster } from '../../ports/index.js';
import { layoutOf, waitForArrivals } from '../subscriptions/arrival.js';
import { withAttempts } from '../subscriptions/attempts.js';
import { type PlannedTransfer, planTransfer } from '../subscriptions/transfer.js';
import type { CutoverRun } from './run.js';
import type { CutoverResult } from './types.js';

const CONSUMER_WAIT_MS = 600_000;
/** A wait for copies is reported after this time. */
const QUIET_WAIT_MS = 10_000;
const POLL_MS = 250;
/** How many subscriptions are read at once. */
const AT_ONCE = 8;

/** Moves the subscriptions, and keeps their consumers locked out on both topics while `then` runs. */
export async function withMovedSubscriptions<T>(
  run: CutoverRun,
  then: (moved: CutoverResult['subscriptions']) => Promise<T>,
): Promise<T> {
  const locks: LockedSubscription[] = [];
  const unlock = () => Promise.all(locks.splice(0).map((locked) => locked.close()));
  const lock = async (cluster: SubscriptionCluster, name: string) => {
    const locked = await cluster.lock(name);
    locks.push(locked);
    await locked.ends();
    return locked;
  };
  try {
    const subscriptions = await untilStopped(run);
    const attempt = async () => {
      await unlock();
      if (subscriptions.length > 0)
        run.report(`moving the subscriptions ${subscriptions.map(({ name }) => name).join(', ')}`);
      const plans = await each(subscriptions, async (one) => ({ ...one, transfer: await plan(run, one.name, lock) }));
      for (const {
        name,
        transfer: { notDelivered },
      } of plans) {
        const why = 'because they are acknowledged or deleted there, or were never copied';
        if (notDelivered > 0)
          run.object(`${name} would not get ${notDelivered} of its messages on the destination, ${why}`);
      }
      await each(plans, ({ transfer }) => transfer.apply());
      return plans.map(({ transfer: { apply: _, ...counts }, ...one }) => ({ ...one, transfer: counts }));
    };
    return await then(await withAttempts(attempt, run.options, run.report));
  } finally {
    await unlock();
  }
}

/** No call is in flight when it rejects. */
async function each<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<readonly R[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  const calls = items.map((item) => turns.run(() => work(item)));
  await Promise.allSettled(calls);
  return Promise.all(calls);
}

async function untilStopped({ ports, options, report }: CutoverRun): Promise<readonly MovedSubscription[]> {
  const { clock, signal, consumerWaitMs = CONSUMER_WAIT_MS } = options;
  for (const limitMs = clock.now() + consumerWaitMs; ; await clock.sleep(POLL_MS, signal)) {
    const subscriptions = await ports.subscriptions();
    const used = subscriptions.flatMap(({ name, consumers }) => (consumers > 0 ? name : [])).join(', ');
    if (used === '') return subscriptions;
    if (clock.now() >= limitMs)
      throw new IsthmusError('invalidOperation', `consumers still use ${used}. Stop them first`);
    report(`stop the consumers of ${used} now`);
  }
}

async function plan(
  { ports, options, report }: CutoverRun,
  name: string,
  lock: (cluster: SubscriptionCluster, name: string) => Promise<LockedSubscription>,
): Promise<PlannedTransfer> {
  const { source, destination } = ports;
  const { clock, signal, codecs } = options;
  const topic = {
    cluster: (cluster: string) => [source, destination].find((one) => one.cluster === cluster),
    directions: () => [[source.cluster, destination.cluster] as const],
  };
  const begunAtMs = clock.now();
  const onWaiting = () => {
    if (clock.now() - begunAtMs > QUIET_WAIT_MS)
      report('waiting for the move to copy the latest messages; its status says more');
  };
  const from = await lock(source, name);
  await ports.createSubscription(name);
  return planTransfer({
    ...{ from, to: await lock(destination, name), codecs, signal, isMove: true },
    arrived: (cluster) => waitForArrivals(cluster, { topic, clock, signal, isMove: true, onWaiting }),
    async mayHaveDeletedUnread() {
      const layout = await layoutOf(source);
      return layout.segments.size < layout.nextSegmentId && mayHaveDeletedUnread(layout, await source.observe(name));
    },
  });
}
