/** Draws the last act of a world: events after which isthmus may take a subscription for its own and unused, although it is not. */
import { EVICTION } from '../../broker/quotas.js';
import type { Dice } from '../../machine/dice.js';
import type { Mix } from '../plan.js';

export const DESELECTIONS = ['excluded', 'emptied', 'removed'] as const;
export type Deselection = (typeof DESELECTIONS)[number];

export interface SecondPlan {
  /** It audits the same topics, syncs another name on them, or syncs another topic. */
  readonly work: 'audit' | 'names' | 'topics';
  readonly sharesState: boolean;
  /** If true, it runs from the start of the world, through all its faults. */
  readonly comesEarly: boolean;
  /** The second of the traffic at which it is removed. */
  readonly goesAt: number | undefined;
}

/** When the name leaves the file: before isthmus goes down, while it is down, or when the status advises that. */
export type JobPlan = 'before' | 'meanwhile' | 'advised';

export interface LastAct {
  /** That of the standbys' quota. */
  readonly policy: string;
  /** The traffic, as a share of that quota. */
  readonly fill: number;
  /** If true, the first installation gets a token that may not read the policy. */
  readonly hasLeastToken?: boolean;
  /** If true, the act begins with a resync of `b`, before any consumer has visited that cluster. No seed draws this. */
  readonly makesFirstMirror?: boolean;
  /** If true, the operator first switches the application to `b`. */
  readonly isSwitched?: boolean;
  readonly second?: SecondPlan | undefined;
  /** The subscription leaves the file, or is deleted on the active cluster. */
  readonly change?: Deselection | 'deleted' | undefined;
  /** If true, the operator runs `end` after a deselection, as the manual says, and does not wait for the status. */
  readonly endsAtOnce?: boolean;
  /** Needs a deselection. */
  readonly job?: JobPlan | undefined;
  /** If true, the application processes none of the traffic. */
  readonly consumersRest?: boolean;
  /** If true, the standbys load the topics again before the traffic. */
  readonly reloads?: boolean;
}

export function drawLastAct(dice: Dice, { isReplicated, isOneWay, isPrepared, broker }: Mix): LastAct {
  // A job is most at risk on a mirror that isthmus has created.
  const likely = isPrepared ? (['second', 'end', 'end'] as const) : (['job', 'job', 'loss'] as const);
  const theme = dice.pick(['second', 'job', 'end', 'loss', ...likely] as const);
  const hasLeastToken = dice.chance(0.7) && broker.hasTokens === true;
  const deselection = dice.pick(['excluded', ...DESELECTIONS] as const);
  const changes = {
    second: dice.pick([undefined, undefined, 'deleted', deselection] as const),
    job: deselection,
    end: deselection,
    loss: 'deleted',
  } as const;
  const second = drawSecond(dice);
  const job = dice.pick(['before', 'meanwhile', 'advised'] as const);
  const fills = { second: [0.85, 1.2], job: [0.3, 0.85, 0.85, 1.2], end: [1.2], loss: [0.85, 1.2, 1.2] };
  const evicts = dice.chance(hasLeastToken ? 0.5 : 0.15);
  return {
    policy: evicts ? EVICTION : dice.pick(['producer_exception', 'producer_request_hold']),
    fill: dice.pick(fills[theme]),
    hasLeastToken,
    isSwitched: dice.chance(theme === 'end' ? 0.6 : 0.15) && !isOneWay,
    second: dice.chance(0.1) || theme === 'second' ? second : undefined,
    change: changes[theme],
    endsAtOnce: dice.chance(theme === 'end' ? 0.75 : 0.4),
    // Pulsar itself would take the backlog of a job on a replicated subscription.
    job: theme === 'job' && !isReplicated ? job : undefined,
    consumersRest: dice.chance(theme === 'second' ? 0.5 : 0.15),
    reloads: dice.chance(0.3),
  };
}

function drawSecond(dice: Dice): SecondPlan {
  const sharesState = dice.chance(0.5);
  // With its own state, an installation for other topics would see nothing of the first one.
  const work = dice.pick(['audit', 'names', sharesState ? 'topics' : 'names'] as const);
  // The other judges know only one audit, and demand that the first installation leads.
  const comesEarly = dice.chance(0.5) && !sharesState && work === 'names';
  return { work, sharesState, comesEarly, goesAt: dice.pick([undefined, dice.int(30, 80)]) };
}
