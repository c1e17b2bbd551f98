/** How `testBroker` gets to know a broker, runs a history on it, and simplifies a history that fails. */
import { messageOf } from '../../modules/errors.js';
import { isInvalidSetup, type Search, type Shrinking } from '../histories/search.js';
import { check } from '../suite/index.js';
import { checkChanges, surveyChanges } from './changes.js';
import { historyOf } from './courses.js';
import { CLUSTERS, type ClusterName, type Habits, type History, type Hook, KEYS, type Step } from './history.js';
import { checkLives, surveyLives } from './lives.js';
import { lossHistoryOf } from './region-courses.js';
import { type BrokerFactory, type BrokerSetup, type BrokerTopics, checkSetup } from './setup.js';
import { checkTags, surveyTags } from './tags.js';
import { describeHistory, RULES } from './words.js';
import { BrokerWorld } from './world.js';

/** The shortest tick. It costs real time only if the broker has its own timers. */
const TICK_MS = { withWait: 25, withOwnTimers: 2 };

/**
 * 120 kB exceed a length of 16 bits, and the 100 kB that many HTTP servers accept. A stream carries them in several chunks, which
 * end within a character.
 */
const LARGE = { padding: '€'.repeat(40_000), size: '120 kB' };

/** A sender stores its progress within a second of a copy. */
const PROGRESS_STORED = { ticks: 10, tickMs: 250 };

export interface Searches {
  readonly search: Search<History>;
  /** Its histories lose a cluster. Undefined for a store without `keepsTags`. */
  readonly lossSearch: Search<History> | undefined;
  /** The names of the missing hooks. */
  readonly lacking: readonly Hook[];
}

/** Rejects if the broker fails without any fault. */
export async function searchOn(setup: BrokerFactory<object>): Promise<Searches> {
  const { namesChanges, ...habits } = await survey(setup);
  const { lacking } = habits;
  if (!lacking.includes('life')) await tryLives(setup, habits);
  if (habits.keepsTags) await tryTags(setup, habits);
  if (namesChanges) await tryChanges(setup, habits);
  await tryLargeMessages(setup, habits);
  if (!lacking.includes('expire')) await tryHarmlessRetention(setup, habits);
  const search: Search<History> = {
    suite: 'testBroker',
    historyOf: (seed) => historyOf(seed, habits),
    async failureOf(history, isInHurry) {
      const outcome = await inWorld(setup, habits, isInHurry, (world) => world.run(history.steps));
      return 'error' in outcome ? { history, error: outcome.error } : undefined;
    },
    simplify,
    describe: (history) => describeHistory(history, habits),
  };
  const lossSearch = { ...search, historyOf: (seed: number) => lossHistoryOf(seed, lacking) };
  return { search, lossSearch: habits.keepsTags ? lossSearch : undefined, lacking };
}

/** Runs `work` on three new clusters. Rejects only if the setup or the teardown fails. */
async function inWorld<Result>(
  setup: BrokerFactory<object>,
  habits: Habits,
  isInHurry: boolean,
  work: (world: BrokerWorld) => Promise<Result>,
): Promise<{ readonly result: Result } | { readonly error: unknown }> {
  const made = new Map<ClusterName, BrokerSetup<object>>();
  const create = async (cluster: ClusterName) => {
    const lost = made.get(cluster);
    made.delete(cluster);
    await lost?.teardown?.();
    const one = await setup(cluster);
    checkSetup(one);
    made.set(cluster, one);
    return one;
  };
  try {
    const setups = { east: await create('east'), west: await create('west'), north: await create('north') };
    const world = new BrokerWorld(setups, habits, isInHurry, create);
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
    for (const one of made.values()) await one.teardown?.();
  }
}

/** Writes to each cluster without any fault, to learn the names of the broker's requests, its speed, and the missing hooks. */
async function survey(setup: BrokerFactory<object>): Promise<Habits & { readonly namesChanges: boolean }> {
  const unknown = { requests: [], tickMs: TICK_MS.withOwnTimers, lacking: [], keepsTags: false };
  let keepsTags = false;
  const outcome = await inWorld(setup, unknown, false, async (world) => {
    const { pace, clusters } = world;
    const { east } = clusters;
    for (const cluster of CLUSTERS) await clusters[cluster].produce(KEYS);
    const lackingOfLives = await surveyLives(east);
    const lackingOfTags = surveyTags(east, lackingOfLives);
    keepsTags = east.regions !== undefined;
    const namesChanges = await surveyChanges(east);
    await world.catchUp();

    // Now the senders know their destinations, so most of the next requests carry copies.
    const requests = world.requestsOf('east', 'west');
    const [count, startMs] = [requests.length, pace.nowMs];
    await east.produce(KEYS);
    await world.deliver();
    const carriers = [...new Set(requests.slice(count))];
    const leastMs = pace.isWaitUsed ? TICK_MS.withWait : TICK_MS.withOwnTimers;
    const { intercept } = east.setup;
    check(!intercept || pace.lastStatementMs !== undefined, 'the hook `intercept` does not report any statement');
    return {
      namesChanges,
      keepsTags,
      requests: [...new Set(requests), ...carriers, ...carriers, ...carriers],
      tickMs: Math.max(leastMs, Math.ceil((pace.nowMs - startMs) / 4)),
      lacking: [
        ...(['reshape', 'prune', 'expire'] as const).filter((hook) => !east.has(hook)),
        ...lackingOfTopics(east.topics),
        ...(['intercept', 'interceptDecode', 'backUp', 'pauseReplica'] as const).filter((hook) => !east.setup[hook]),
        ...lackingOfLives,
        ...lackingOfTags,
      ],
    };
  });
  if ('result' in outcome) return outcome.result;
  // The receiver refuses the copies of a store that drops their tags, and the check of the tags explains that better.
  if (keepsTags) await tryTags(setup, unknown, isAboutTags);
  throw explained(outcome.error, 'without any fault, when a producer writes to each cluster.');
}

function lackingOfTopics(topics: BrokerTopics | undefined): Hook[] {
  if (topics === undefined) return ['topics'];
  return topics.delete === undefined ? ['deleteTopic'] : [];
}

/** A wrong life loses messages only together with a clone or a wrong clock, which no history has. So the test looks at the store itself. */
async function tryLives(setup: BrokerFactory<object>, habits: Habits): Promise<void> {
  const outcome = await inWorld(setup, habits, false, checkLives);
  if ('error' in outcome) throw outcome.error;
}

/** A wrong tag shows in a history only by chance, and much later. So the test appends copies itself, and reads them. */
async function tryTags(setup: BrokerFactory<object>, habits: Habits, counts = (_: unknown) => true): Promise<void> {
  const outcome = await inWorld(setup, habits, false, checkTags);
  if ('error' in outcome && counts(outcome.error)) throw outcome.error;
}

function isAboutTags(error: unknown): boolean {
  return messageOf(error).startsWith('tags:');
}

/** In a history, `wake` hides a change that the store leaves out. So the test calls `changes` itself. */
async function tryChanges(setup: BrokerFactory<object>, habits: Habits): Promise<void> {
  const outcome = await inWorld(setup, habits, false, checkChanges);
  if ('error' in outcome) throw outcome.error;
}

/** What `produce` accepts must also arrive. The histories have only small messages, which keeps them fast. */
async function tryLargeMessages(setup: BrokerFactory<object>, habits: Habits): Promise<void> {
  const outcome = await inWorld(setup, habits, false, async (world) => {
    for (const cluster of Object.values(world.clusters)) {
      await cluster.produce(['anna'], { padding: LARGE.padding });
      // Only the last call is repeated after a failure, so a broker may refuse the large message.
      await cluster.produce(['anna']);
    }
    await world.catchUp();
  });
  if ('result' in outcome) return;
  const advice = 'If that is too large for your broker, `produce` must throw.';
  throw explained(outcome.error, `without any fault, when a producer writes a message of ${LARGE.size}. ${advice}`);
}

/** A `deletedUpTo` that is too high draws a false report. In a history, the judge cannot tell such a report from a true one. */
async function tryHarmlessRetention(setup: BrokerFactory<object>, habits: Habits): Promise<void> {
  const outcome = await inWorld(setup, habits, false, async (world) => {
    const { east } = world.clusters;
    const step = { cluster: 'east', peer: 'west', pause: 'none' } as const;
    await east.produce(KEYS);
    await world.catchUp();
    // A restart may begin a new life. Only the stored progress then proves the copies, so the sender needs the time to store it.
    const hasLife = east.stores !== undefined && !habits.lacking.includes('life');
    for (let i = 0; hasLife && i < PROGRESS_STORED.ticks; i++) await world.pace.tick(PROGRESS_STORED.tickMs);
    // After its restart, the loop must read the second write, which west lacks, from the store.
    await world.follow([
      { ...step, type: 'cut' },
      { ...step, type: 'write', keys: KEYS, times: 1 },
    ]);
    await east.expire();
    await world.run([{ ...step, type: 'crash' }]);
  });
  if ('result' in outcome) return;
  const when = 'after a restart, although `expire` has deleted only batches that all clusters have';
  throw explained(outcome.error, `${when}.\n${RULES.deletion}`);
}

function explained(error: unknown, when: string): unknown {
  if (isInvalidSetup(error)) return error;
  return new Error(`${messageOf(error)}\nThis happens ${when}`, { cause: error });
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
    await tryFirst(i, (step) => ('times' in step && step.times > 1 ? [{ ...step, times: 1 }] : []));
    await tryFirst(i, (step) => {
      if (!('keys' in step) || step.keys.length === 1) return [];
      return [...new Set([step.keys[0], step.keys.at(-1)])].flatMap((key) => (key ? [{ ...step, keys: [key] }] : []));
    });
  }
  await leaveOutSteps();
}
