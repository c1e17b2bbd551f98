/** Faults that releases have had, each with the mutants that take its fix out. Random seeds must find them. */
import type { Rule } from './judges/violation.js';
import { LOSSES } from './plan/losses.js';
import { has, isStory, type Plan, sendsAtEnd } from './plan/plan.js';

export interface PastFault {
  readonly what: string;
  /** The descriptions of mutants in test/mutants. They are applied together. */
  readonly mutants: readonly string[];
  /** The rules of which the fault violates one. */
  readonly rules: readonly Rule[];
  /**
   * The first seed that finds it. A search starts here, and goes on if a change has shifted the schedules. Absent while no seed is
   * known; the fault is then searched only if the command names it.
   */
  readonly seed?: number;
  /** How many seeds a search tries, if so few plans fit that the usual number is not enough. */
  readonly seeds?: number;
  /** False for a plan that lacks the features or the kinds of happenings that the fault needs. Its world is not run. */
  needs(plan: Plan): boolean;
}

const STOPS: readonly Rule[] = ['progress: stuck', 'progress: problem stays', 'leftovers: backlog'];
const destroys = ({ happenings }: Plan) => happenings.some(({ kind }) => kind in LOSSES);
const hasOn = ({ happenings }: Plan, kind: string, cluster: string) =>
  happenings.some((one) => one.kind === kind && one.cluster === cluster);
const PROCESS_ENDS = ['stopAllProcesses', 'killProcess', 'stopProcess', 'loseHost'];
const NEW_LEDGERS = ['unloadTopic', 'killBroker', 'stopBroker'];
const retains = ({ mix }: Plan) => mix.policies.retention?.retentionTimeInMinutes !== 0;
const sleeps = ({ mix }: Plan) => mix.sleepAfterMs !== undefined && !mix.audit && !mix.follows;

export const PAST_FAULTS: readonly PastFault[] = [
  {
    what: 'a switch acknowledges messages that the old cluster has lost with its topic',
    mutants: ['the messages of a deleted topic count as stored on its cluster'],
    rules: ['consumers: unprocessed'],
    seed: 966,
    needs: (plan) => hasOn(plan, 'recreateTopic', 'a') && has(plan, 'switch', 'failOver'),
  },
  {
    what: 'a sleeping topic hides a loss',
    mutants: ['supervisor: sleep: a topic rests before its reader has judged the gap'],
    rules: ['truth: silent loss'],
    seed: 76_483,
    seeds: 300_000,
    needs: (plan) =>
      sleeps(plan) && !sendsAtEnd(plan.seed) && isStory(plan.seed) && !retains(plan) && has(plan, 'unseenExpiry'),
  },
  {
    what: 'a sleeping topic does not notice that its subscription is gone',
    mutants: ['supervisor: sleep: a deleted subscription is not noticed'],
    rules: ['progress: no subscription'],
    seed: 3993,
    needs: (plan) => sleeps(plan) && has(plan, 'deleteSubscription') && !sendsAtEnd(plan.seed),
  },
  {
    what: 'a consumer that the broker closes while it opens stays dead',
    mutants: [
      'adapter: a close that overtakes the answer to Subscribe is ignored',
      'adapter: a consumer whose requests keep failing is not replaced',
      'adapter: a connection on which a request keeps failing is not replaced',
    ],
    rules: STOPS,
    seed: 248,
    needs: (plan) =>
      plan.happenings.some(({ kind, trigger }) => kind.startsWith('unload') && trigger === 'subscribe') &&
      !destroys(plan),
  },
  {
    what: 'a subscription at the start of an empty terminated segment blocks its name',
    mutants: [
      'adapter: a subscription is created at the start of a terminated segment without entries',
      'adapter: the pin is registered on the topic after a failed Subscribe',
    ],
    rules: STOPS,
    seed: 312,
    needs: (plan) => plan.mix.startsLate && has(plan, 'terminateSegment') && !destroys(plan),
  },
  {
    what: 'a healthy cluster is called unreachable, because no direction has used its state topic',
    mutants: ['adapter: a state topic that no direction uses is not connected'],
    rules: ['progress: problem stays'],
    needs: (plan) => plan.mix.processes.length > 1,
  },
  {
    what: 'unloads and restarts make isthmus report that messages may be lost, although nothing can delete one',
    mutants: ['a deleted ledger is reported although nothing can have deleted a message'],
    rules: ['truth: false alarm'],
    seed: 33,
    needs: (plan) => !destroys(plan) && has(plan, ...NEW_LEDGERS) && has(plan, ...PROCESS_ENDS),
  },
  {
    what: 'a subscription that is deleted after a rollover counts as a restore of the source',
    mutants: ['restore: a subscription that is created again after a rollover counts as a restore'],
    rules: ['messages: duplicate of a deleted copy'],
    needs: (plan) => has(plan, 'deleteSubscription') && has(plan, 'roll'),
  },
];
