/** Draws the plan of a world whose classic topics Pulsar replicates itself: its mix, and the schedule of its happenings. */
import type { BrokerSettings } from '../broker/broker.js';
import type { Policies } from '../broker/disk.js';
import type { SubscriptionType } from '../broker/subscription.js';
import { Dice } from '../machine/dice.js';
import type { Happening } from '../plan/happening.js';
import { NAMESPACE } from '../plan/mix.js';
import { isShrinking } from '../plan/shrinking.js';
import { type AuditAct, drawAuditAct } from './audit-act/plan.js';
import { KINDS, SETBACKS } from './kinds.js';
import { DESELECTIONS, type Deselection, drawLastAct, type LastAct } from './last-act/plan.js';
import { drawLimit } from './policies.js';

export interface Mix {
  readonly clusters: readonly string[];
  /** If true, only `a` replicates. */
  readonly isOneWay: boolean;
  readonly topics: readonly string[];
  readonly partitions: number;
  readonly processes: readonly string[];
  /** The settings under `classicTopics`. */
  readonly follows: boolean;
  readonly audit: boolean | 'positions';
  /** The application begins on `a`, so another value is wrong. */
  readonly active: string | undefined;
  /** If true, a pattern selects the subscription. */
  readonly isByPattern?: boolean;
  /** If true, the subscription on `b` begins as the mirror of a cluster from which the topic was moved to `a`. */
  readonly hasOldRole?: boolean;
  /** If true, the operator reads the status during an outage too. */
  readonly isOnCall?: boolean;
  /** If true, Pulsar replicates the followed subscription too. */
  readonly isReplicated?: boolean;
  /** With this choice, the subscription is deleted at the end while the standbys have a quota. */
  readonly lastDeletion?: number | undefined;
  /** Otherwise, the operator may take the subscription or its topics out of the file at the end. */
  readonly lastDeselection?: Deselection | undefined;
  /** Only a world that has none of the other endings gets one. */
  readonly lastAct?: LastAct | undefined;
  /** It takes the place of the other endings. */
  readonly auditAct?: AuditAct | undefined;
  readonly type: SubscriptionType;
  readonly isCumulative: boolean;
  /** How many messages a consumer gets before it processes them. */
  readonly receiverQueue: number;
  /** If false, only `a` has the subscription at first. */
  readonly isPrepared: boolean;
  /** If true, a second subscription is replicated by Pulsar, so the topics have markers. */
  readonly hasMarkers: boolean;
  /** If false, producers write where the consumers are. */
  readonly writesEverywhere: boolean;
  /** How long the application waits until it leaves a dead cluster, and until it returns to `a`, if it does. */
  readonly failsOverMs: number;
  readonly comesBackMs: number | undefined;
  readonly retentionMinutes: number;
  /** By cluster: a quota, a time to live, or an expiry of subscriptions. */
  readonly limits: Readonly<Record<string, Policies | undefined>>;
  readonly deduplication: boolean;
  readonly olderVersions: Readonly<Record<string, BrokerSettings['olderVersion']>>;
  readonly broker: BrokerSettings;
  readonly latencyMs: number;
  /** The fault that hits the standby `b` when all is calm, before the application comes there. Earlier, a fault often hides it. */
  readonly lastTrap: string | undefined;
  /** If true, isthmus loses `b` at the very end, while `a` has traffic, a quota, and no backlog of the application. */
  readonly hasLastOutage: boolean;
}

export interface Plan {
  readonly seed: number;
  readonly mix: Mix;
  readonly happenings: readonly Happening[];
}

const TRIGGERS = ['subscribe', 'ack', 'rest'] as const;

/** Each kind has its own dice. Half of the seeds have few disturbances, so that the judges of calm times have work. */
export function drawPlan(seed: number): Plan {
  const drawn = drawMix(new Dice(seed, 'standby mix'));
  const file = new Dice(seed, 'standby file');
  const active = drawn.follows && file.chance(0.35) ? file.pick(['a', 'a', 'b']) : drawn.active;
  const audit = drawn.audit && new Dice(seed, 'standby audit').pick([true, 'positions'] as const);
  const roles = new Dice(seed, 'standby roles');
  const usual = {
    ...drawn,
    active,
    audit,
    isByPattern: roles.chance(0.25),
    isOnCall: roles.chance(0.5),
    hasOldRole: roles.chance(0.15) && drawn.isPrepared,
    isReplicated: roles.chance(0.15),
    lastDeletion: roles.chance(0.2) ? roles.int(0, 3) : undefined,
    lastDeselection: roles.chance(0.25) ? roles.pick(DESELECTIONS) : undefined,
  };
  const hasEnding = (usual.lastDeletion ?? usual.lastDeselection) !== undefined || (audit && usual.hasLastOutage);
  const lastAct = usual.follows && !hasEnding ? drawLastAct(new Dice(seed, 'standby last act'), usual) : undefined;
  const ofAudit = new Dice(seed, 'standby audit act');
  const auditAct = audit && ofAudit.chance(0.5) ? drawAuditAct(ofAudit) : undefined;
  const mix = { ...usual, lastAct, auditAct };
  const manner = new Dice(seed, 'standby manner');
  const [lengthMs, unrest] = [manner.span(40_000, 240_000), manner.pick([0.25, 1])];
  const happenings = Object.entries(KINDS).flatMap(([kind, { share, most = 3, ms, disturbs, isSudden, fits }]) => {
    // With shrunk thresholds, a lag needs as many passes as millions of entries, for which the judges' times do not hold.
    if (kind === 'lag' && isShrinking(seed)) return [];
    const dice = new Dice(seed, `standby ${kind}`);
    if (!dice.chance(disturbs ? share * unrest : share) || fits?.(mix) === false) return [];
    return Array.from({ length: dice.int(Math.ceil(most / 3), most) }, () => ({
      ...{ atMs: dice.int(0, lengthMs), kind, ms: ms === undefined ? 0 : dice.span(...ms) },
      ...{ cluster: dice.pick(mix.clusters), topic: dice.pick(mix.topics), process: dice.pick(mix.processes) },
      choice: dice.int(0, 99_999),
      ...(isSudden && dice.chance(0.4) && { trigger: dice.pick(TRIGGERS) }),
    }));
  });
  happenings.sort((a, b) => a.atMs - b.atMs);
  // The fault model has one restore at a time.
  const [, ...chained] = happenings.filter(({ kind }) => Object.hasOwn(SETBACKS, kind));
  return { seed, mix, happenings: happenings.filter((one) => !chained.includes(one)) };
}

function drawMix(dice: Dice): Mix {
  const clusters = dice.chance(0.25) ? ['a', 'b', 'c'] : ['a', 'b'];
  const type = dice.pick(['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const);
  const versionOf = () => (dice.chance(0.06) ? '3.0.7' : dice.pick([undefined, '4.0.8'] as const));
  const partitions = dice.pick([0, 0, 0, 1, 2]);
  // The cost of a world rises with the product of its directions, topics and partitions.
  const hasTwoTopics = dice.chance(0.15) && clusters.length === 2 && partitions < 2;
  const follows = dice.chance(0.85);
  const usualLimit = dice.chance(0.35) ? drawLimit(dice) : undefined;
  return {
    clusters,
    isOneWay: dice.chance(0.2),
    topics: ['orders', 'refunds'].slice(0, hasTwoTopics ? 2 : 1).map((name) => `${NAMESPACE}/${name}`),
    partitions,
    processes: ['p1', 'p2'].slice(0, dice.pick([1, 1, 2])),
    follows,
    audit: dice.chance(0.35),
    active: follows && dice.chance(0.25) ? 'a' : undefined,
    type,
    isCumulative: !type.endsWith('Shared') && dice.chance(0.6),
    receiverQueue: dice.pick([5, 1_000, 1_000]),
    isPrepared: dice.chance(0.5),
    hasMarkers: dice.chance(0.2),
    writesEverywhere: dice.chance(0.4),
    failsOverMs: dice.span(500, 10_000),
    comesBackMs: dice.chance(0.6) ? dice.span(1_000, 150_000) : undefined,
    retentionMinutes: dice.pick([0, 0, 2, -1, -1]),
    limits: Object.fromEntries(clusters.map((name) => [name, dice.chance(0.15) ? drawLimit(dice) : usualLimit])),
    deduplication: dice.chance(0.2),
    olderVersions: Object.fromEntries(clusters.map((name) => [name, versionOf()])),
    broker: {
      entriesPerLedger: dice.pick([3, 20, 500, 50_000]),
      checkMs: dice.pick([5_000, 20_000, 60_000]),
      workMs: dice.pick([2, 10, 40]),
      hasSuperUser: dice.chance(0.7),
      hasTokens: dice.chance(0.3),
      maxStoredRanges: dice.pick([undefined, undefined, 3]),
    },
    latencyMs: dice.pick([1, 5, 40]),
    lastTrap: dice.pick([undefined, 'clearBacklog', 'subscribeAtEnd', 'clearReplicator']),
    hasLastOutage: dice.chance(0.4),
  };
}
