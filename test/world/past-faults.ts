/** Faults that releases have had, each with the mutants that take its fix out. Random seeds must find them. */
import type { Rule } from './judges/violation.js';
import type { Plan } from './plan/plan.js';

export interface PastFault {
  readonly what: string;
  /** The descriptions of mutants in test/simulator. They are applied together. */
  readonly mutants: readonly string[];
  /** The rules of which the fault violates one. */
  readonly rules: readonly Rule[];
  /** The first seed that finds it. A search starts here, and goes on if a change has shifted the schedules. */
  readonly seed: number;
  /** False for a plan that lacks a feature or a kind of happening without which the fault cannot occur. It saves time. */
  needs(plan: Plan): boolean;
}

export const has = ({ happenings }: Plan, ...kinds: readonly string[]): boolean =>
  happenings.some(({ kind }) => kinds.includes(kind));

const STOPS: readonly Rule[] = ['progress: stuck', 'progress: problem stays', 'leftovers: backlog'];
const sleeps = ({ mix }: Plan) => mix.sleepAfterMs !== undefined && !mix.audit && !mix.follows;

export const PAST_FAULTS: readonly PastFault[] = [
  {
    what: 'a switch acknowledges messages that the old cluster has lost with its topic',
    mutants: ['the messages of a deleted topic count as stored on its cluster'],
    rules: ['consumers: unprocessed'],
    seed: 1,
    needs: (plan) => plan.mix.consumer !== undefined && has(plan, 'recreateTopic'),
  },
  {
    what: 'a sleeping topic hides a loss',
    mutants: ['supervisor: sleep: a topic rests before its reader has judged the gap'],
    rules: ['truth: silent loss'],
    seed: 1,
    needs: (plan) => sleeps(plan) && has(plan, 'timeToLive', 'expireSubscriptions', 'deleteSubscription'),
  },
  {
    what: 'a sleeping topic does not notice that its subscription is gone',
    mutants: ['supervisor: sleep: a deleted subscription is not noticed'],
    rules: ['progress: no subscription'],
    seed: 1,
    needs: (plan) => sleeps(plan) && has(plan, 'deleteSubscription', 'expireSubscriptions'),
  },
  {
    what: 'a consumer that the broker closes while it opens stays dead',
    mutants: [
      'adapter: a close that overtakes the answer to Subscribe is ignored',
      'adapter: a consumer whose requests keep failing is not replaced',
    ],
    rules: STOPS,
    seed: 1,
    needs: (plan) => has(plan, 'unloadTopic', 'unloadAll'),
  },
  {
    what: 'a subscription at the start of an empty terminated segment blocks its name',
    mutants: [
      'adapter: a subscription is created at the start of a terminated segment without entries',
      'adapter: the pin is registered on the topic after a failed Subscribe',
    ],
    rules: STOPS,
    seed: 1,
    needs: (plan) => has(plan, 'killBroker', 'stopBroker'),
  },
  {
    what: 'a healthy cluster is called unreachable, because no direction has used its state topic',
    mutants: ['adapter: a state topic that no direction uses is not connected'],
    rules: ['progress: problem stays'],
    seed: 14,
    needs: (plan) => plan.mix.processes.length > 1,
  },
  {
    what: 'a direction stays blocked if its destination is restored and its source has deleted a segment',
    mutants: ['adapter: after a restore, the cursor of a deleted segment cannot be closed'],
    rules: ['progress: problem stays'],
    seed: 109,
    needs: (plan) => has(plan, 'restore'),
  },
];
