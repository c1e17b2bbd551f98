/** One property for a whole host: two of its topics replicate to each other through random histories. */
import { defaultCodecs } from '../../../platform/index.js';
import type { RegisterTest } from '../../index.js';
import { checkedSeeds, type Failure, type Shrinking, searchHistories } from '../../internal.js';
import { lackOfHook, printUnchecked } from '../../suite/index.js';
import { sampled } from '../sampled.js';
import { arbHistory, describeHistory, type History, USUAL_MS } from './history.js';
import { sealTests } from './seal-tests.js';
import { checkedSetup, type HostFactory, type HostSetup, type OpenHost } from './setup.js';
import { HostWorld } from './world.js';

export type { HostSetup, OpenHost };

const DEFAULT_SEEDS = 30;

const DUTIES: Readonly<Record<string, string>> = {
  layoutHost: 'splits, merges and equal layouts',
  trim: 'retention',
  intercept: 'crashes and races within a call',
};

/**
 * Registers the tests of your four ports together. Two topics of your host replicate to each other through random writes, splits,
 * merges, crashes and lost answers. Each consumer must get each message once and in the order of its key, and the layouts must
 * become equal. A failure is shrunk to a few steps. Before those histories, short tests race writes with a seal, restart a sealed
 * topic, and merge two segments.
 *
 * `setup` creates a topic on the named cluster, with that many segments or partitions. `seeds` is the number of histories, by
 * default 30, or a list of their seeds. Give each test a time limit of two minutes. Throws `invalidArgument` for invalid seeds.
 *
 * @example
 * ```ts
 * testHost((cluster, segments) => ({ open: hostOn(cluster, segments) }), it);
 * ```
 */
export function testHost(
  setup: (cluster: string, segments: number) => Promise<HostSetup> | HostSetup,
  test: RegisterTest,
  options: { readonly seeds?: number | readonly number[] } = {},
): void {
  const seeds = checkedSeeds(options.seeds ?? DEFAULT_SEEDS);
  sealTests(setup, test);
  test('Host: through all faults, each message arrives once and in order, and the layouts become equal', async () => {
    const lacking = new Set<string>();
    await searchHistories(
      {
        suite: 'testHost',
        historyOf: (seed) => sampled(arbHistory, seed),
        failureOf: (history, isInHurry) => failureOf(setup, history, lacking, isInHurry),
        simplify,
        describe: describeHistory,
      },
      seeds,
    );
    printUnchecked(
      'Host',
      Array.from(lacking, (hook) => lackOfHook(hook, DUTIES[hook])),
    );
  });
}

/** Runs a history on two new topics. Adds the missing hooks to `lacking`. In a hurry, it gives up a wait early. */
async function failureOf(
  setup: HostFactory,
  history: History,
  lacking: Set<string>,
  isInHurry: boolean,
): Promise<Failure<History> | undefined> {
  const made: HostSetup[] = [];
  const topicOn = async (cluster: keyof History['segments']) => {
    const one = checkedSetup(await setup(cluster, history.segments[cluster]));
    made.push(one);
    return one;
  };
  try {
    const [east, west] = [await topicOn('east'), await topicOn('west')];
    const world = new HostWorld({ east, west }, await defaultCodecs(), isInHurry);
    try {
      await world.run(history);
      const { host } = world.clusters.east.server;
      const hooks = { layoutHost: host.layoutHost, trim: host.trim, intercept: east.intercept, backUp: east.backUp };
      for (const [name, hook] of Object.entries(hooks)) if (hook === undefined) lacking.add(name);
      return undefined;
    } catch (error) {
      return { history, error };
    } finally {
      await world.close();
    }
  } finally {
    for (const one of made) await one.teardown?.();
  }
}

/** Tries fewer segments, usual pauses and single keys. */
async function simplify({ best, accepts, leaveOutSteps }: Shrinking<History>): Promise<void> {
  for (const cluster of ['east', 'west'] as const)
    if (best().segments[cluster] > 1) await accepts({ segments: { ...best().segments, [cluster]: 1 } });
  await leaveOutSteps();
  for (let i = 0; i < best().steps.length; i++) {
    const { steps } = best();
    const step = steps[i];
    if (step === undefined) break;
    if (step.thenMs !== USUAL_MS) await accepts({ steps: steps.with(i, { ...step, thenMs: USUAL_MS }) });
    const now = best().steps[i];
    if (now?.type !== 'write' || now.keys.length === 1) continue;
    for (const key of now.keys) if (await accepts({ steps: steps.with(i, { ...now, keys: [key] }) })) break;
  }
}
