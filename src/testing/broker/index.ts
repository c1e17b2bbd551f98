/** One property for a whole broker in any format: three of its clusters replicate to each other through random histories. */
import { messageOf } from '../../modules/errors.js';
import { checkedSeeds, type Failure, isInvalidSetup, type Shrinking, searchHistories } from '../histories/search.js';
import { lackOfHook, printUnchecked, type RegisterTest } from '../suite/index.js';
import { historyOf } from './courses.js';
import { CLUSTERS, type ClusterName, type Habits, type History, KEYS, type Step } from './history.js';
import { type BrokerFactory, type BrokerSetup, checkSetup } from './setup.js';
import { describeHistory } from './words.js';
import { BrokerWorld } from './world.js';

export type { BrokerFactory, BrokerMessage, BrokerProcess, BrokerSetup, ConsumedBatch, OpenBroker } from './setup.js';

/** The options of `testBroker`. */
export interface BrokerTestOptions {
  /** The number of histories, or a list of their seeds. Default: 30. */
  readonly seeds?: number | readonly number[];
}

const DEFAULT_SEEDS = 30;

/** The shortest tick. It costs real time only if the broker has its own timers. */
const TICK_MS = { withWait: 25, withOwnTimers: 2 };

const DUTIES: Readonly<Record<string, string>> = {
  reshape: 'splits, merges and buckets',
  interceptDecode: 'batches that cannot be opened',
};

/**
 * Registers the test of a whole broker in any format, with the loop of isthmus or with its own sender. Three clusters take writes,
 * change their layouts, prune and crash, while requests between them are lost, late and repeated. Each consumer must get each
 * message once, in the order of its key, and in its segment and bucket. No copy may travel on, and no backlog may stay. A failure
 * is shrunk to a few steps.
 *
 * `setup` creates the store of the named cluster, anew for each history. Give the test a time limit of two minutes, or more for a
 * store on a server. Throws `invalidArgument` for invalid seeds.
 *
 * @example
 * ```ts
 * testBroker((cluster) => {
 *   const store = newStore();
 *   return { open: (process) => startMyBroker(cluster, store, process) };
 * }, it);
 * ```
 */
export function testBroker<Requests extends object>(
  setup: BrokerFactory<Requests>,
  test: RegisterTest,
  options: BrokerTestOptions = {},
): void {
  const seeds = checkedSeeds(options.seeds ?? DEFAULT_SEEDS);
  test('Broker: through all faults, each message arrives once, in order, and in its segment and bucket', async () => {
    const { habits, lacking } = await survey(setup);
    const failureOf = async (history: History, isInHurry: boolean): Promise<Failure<History> | undefined> => {
      const outcome = await inWorld(setup, habits, isInHurry, (world) => world.run(history.steps));
      return 'error' in outcome ? { history, error: outcome.error } : undefined;
    };
    const describe = (history: History) => describeHistory(history, habits);
    await searchHistories({ suite: 'testBroker', historyOf, failureOf, simplify, describe }, seeds);
    printUnchecked(
      'Broker',
      lacking.map((hook) => lackOfHook(hook, DUTIES[hook])),
    );
  });
}

/** Runs `work` on three new clusters. Rejects only if the setup or the teardown fails. */
async function inWorld<Result>(
  setup: BrokerFactory<object>,
  habits: Habits,
  isInHurry: boolean,
  work: (world: BrokerWorld) => Promise<Result>,
): Promise<{ readonly result: Result } | { readonly error: unknown }> {
  const made: BrokerSetup<object>[] = [];
  const create = async (cluster: ClusterName) => {
    const one = await setup(cluster);
    checkSetup(one);
    made.push(one);
    return one;
  };
  try {
    const setups = { east: await create('east'), west: await create('west'), north: await create('north') };
    const world = new BrokerWorld(setups, habits, isInHurry);
    try {
      await world.open();
      const result = await work(world);
      await world.close();
      return { result };
    } catch (error) {
      // An error of `close` must not hide the first one.
      await Promise.allSettled([world.close()]);
      return { error };
    }
  } finally {
    for (const one of made) await one.teardown?.();
  }
}

/** Writes to each cluster without any fault, to learn the names of the broker's requests, its speed, and the missing hooks. */
async function survey(setup: BrokerFactory<object>): Promise<{ habits: Habits; lacking: string[] }> {
  const outcome = await inWorld(setup, { requests: [], tickMs: TICK_MS.withOwnTimers }, false, async (world) => {
    const { pace, clusters } = world;
    const { east } = clusters;
    for (const cluster of CLUSTERS) await clusters[cluster].produce(KEYS);
    await world.catchUp();

    // Now the senders know their destinations, so most of the next requests carry copies.
    const requests = world.requestsOf('east', 'west');
    const [count, startMs] = [requests.length, pace.nowMs];
    await east.produce(KEYS);
    await world.deliver();
    const carriers = [...new Set(requests.slice(count))];
    const leastMs = pace.isWaitUsed ? TICK_MS.withWait : TICK_MS.withOwnTimers;
    const habits = {
      requests: [...new Set(requests), ...carriers, ...carriers, ...carriers],
      tickMs: Math.max(leastMs, Math.ceil((pace.nowMs - startMs) / 4)),
    };

    const { intercept, interceptDecode, backUp } = east.setup;
    const hooks = { reshape: east.has('reshape'), prune: east.has('prune'), intercept, interceptDecode, backUp };
    return { habits, lacking: Object.entries(hooks).flatMap(([name, hook]) => (hook ? [] : [name])) };
  });
  if ('result' in outcome) return outcome.result;
  const { error } = outcome;
  if (isInvalidSetup(error)) throw error;
  throw new Error(`${messageOf(error)}\nThis happens without any fault, when a producer writes to each cluster.`, {
    cause: error,
  });
}

/** Tries fewer messages and shorter pauses in each step. */
async function simplify({ best, accepts, leaveOutSteps }: Shrinking<History>): Promise<void> {
  const tryFirst = async (i: number, choicesOf: (step: Step) => readonly Step[]) => {
    const { steps } = best();
    const step = steps[i];
    for (const choice of step === undefined ? [] : choicesOf(step)) {
      if (await accepts({ steps: steps.with(i, choice) })) return;
    }
  };
  await leaveOutSteps();
  for (const i of best().steps.keys()) {
    await tryFirst(i, (step) => (step.pause === 'none' ? [] : [{ ...step, pause: 'none' }]));
    await tryFirst(i, (step) => (step.type === 'write' && step.times > 1 ? [{ ...step, times: 1 }] : []));
    await tryFirst(i, (step) => {
      if (step.type !== 'write' || step.keys.length === 1) return [];
      return [...new Set([step.keys[0], step.keys.at(-1)])].flatMap((key) => (key ? [{ ...step, keys: [key] }] : []));
    });
  }
  await leaveOutSteps();
}
