/**
 * The table that decides whether a topic is replicated, created on the remote or neither. Exactly one rule applies to each
 * combination of local topic, remote topic, policy and phase. If the state of a topic is unknown, nothing changes. If the policy
 * forbids creation, nothing is created. If the numbers of partitions differ, replication does not start unless the policy allows
 * it, but a running replicator continues.
 */
import type { CreationCell, CreationPhase, LocalKind, RemoteKind } from './cells.js';
import type { OnPartitionMismatch } from './policy.js';
import type { CreationReason } from './reasons.js';

/** The outcomes of a topic creation decision. None is final: the topic is looked up and evaluated again later. */
export const CREATION_OUTCOMES = Object.freeze({
  replicate: 'The whole topic is replicated.',
  replicateMatching: 'The partitions that exist on both sides are replicated.',
  createPlain: 'A plain topic is created, by an explicit call.',
  createPartitioned:
    'A partitioned topic is created with the local count; existing partition topics become part of it.',
  completePartitions: 'The missing partitions of the remote topic are created.',
  expandPartitions: 'Partitions are added to the remote topic up to the local number.',
  createScalable: 'A scalable topic is created with the local segments.',
  wait: 'Nothing is replicated or created. Replication starts by itself when the topic exists.',
  stop: 'Nothing is replicated or created until an operator acts.',
  hold: 'Nothing changes: a running replicator continues, and a waiting one waits.',
});

/**
 * What a rule of topic creation decides.
 *
 * @useDeclaredType
 */
export type CreationOutcome = keyof typeof CREATION_OUTCOMES;

/** A rule of the decision table for topic creation. An omitted condition matches any value. */
export interface CreationRule {
  readonly local: readonly LocalKind[];
  readonly remote: readonly RemoteKind[];
  readonly create?: boolean;
  readonly mismatch?: readonly OnPartitionMismatch[];
  readonly phases?: readonly CreationPhase[];
  readonly outcome: CreationOutcome;
  readonly reason: CreationReason;
}

type Where = Pick<CreationRule, 'create' | 'mismatch' | 'phases'>;

const ALL: readonly LocalKind[] = ['nonPartitioned', 'partitionNamed', 'partitioned', 'scalable'];
const PLAIN: readonly LocalKind[] = ['nonPartitioned', 'partitionNamed'];
const CLASSIC: readonly LocalKind[] = ['nonPartitioned', 'partitionNamed', 'partitioned'];
const PARTITIONED: readonly LocalKind[] = ['partitioned'];
const SCALABLE: readonly LocalKind[] = ['scalable'];

const WAITING: Where = { phases: ['waiting'] };
const RUNNING: Where = { phases: ['running'] };
const MAY_CREATE: Where = { ...WAITING, create: true };
const MUST_WAIT: Where = { ...WAITING, create: false };
const FOLLOW: Where = { create: true, mismatch: ['stop', 'expand'] };
const KEEP: Where = { create: true, mismatch: ['replicateMatching'] };

function rule(
  local: readonly LocalKind[],
  remote: readonly RemoteKind[],
  where: Where,
  outcome: CreationOutcome,
  reason: CreationReason,
): CreationRule {
  return Object.freeze({ local, remote, ...where, outcome, reason });
}

export const CREATION_TABLE: readonly CreationRule[] = Object.freeze([
  // The local topic is unusable or its state is unknown, so the remote topic does not affect the decision.
  rule(['unknown'], ['any'], {}, 'hold', 'localUnknown'),
  rule(['missing'], ['any'], {}, 'wait', 'localMissing'),
  rule(['irregular'], ['any'], {}, 'stop', 'localIrregular'),

  // In these states of the remote topic, replication cannot start, regardless of the local topic.
  rule(ALL, ['unknown'], {}, 'hold', 'remoteUnknown'),
  rule(ALL, ['namespaceMissing'], {}, 'wait', 'namespaceMissing'),
  rule(ALL, ['mixed'], {}, 'stop', 'mixed'),
  rule(ALL, ['both'], {}, 'stop', 'both'),
  rule(ALL, ['scalablePartial'], {}, 'stop', 'scalablePartial'),

  // The remote topic is missing. A running replicator must stop before the topic can be recreated.
  rule(ALL, ['missing'], RUNNING, 'wait', 'topicLost'),
  rule(['nonPartitioned'], ['missing'], MAY_CREATE, 'createPlain', 'topicMissing'),
  rule(PARTITIONED, ['missing'], MAY_CREATE, 'createPartitioned', 'topicMissing'),
  rule(SCALABLE, ['missing'], MAY_CREATE, 'createScalable', 'topicMissing'),
  rule(['nonPartitioned', 'partitioned', 'scalable'], ['missing'], MUST_WAIT, 'wait', 'topicMissing'),
  rule(['partitionNamed'], ['missing'], WAITING, 'wait', 'partitionNamed'),

  // The local topic has no partitions.
  rule(PLAIN, ['nonPartitioned'], {}, 'replicate', 'sameShape'),
  rule(PLAIN, ['partitioned'], {}, 'stop', 'typeMismatch'),
  rule(PLAIN, ['orphans'], {}, 'stop', 'orphansWithoutRecord'),
  rule(CLASSIC, ['scalable'], {}, 'stop', 'kindMismatch'),

  // Rules for a partitioned local topic whose remote topic is non-partitioned or has the same partition count.
  rule(PARTITIONED, ['nonPartitioned'], {}, 'stop', 'typeMismatch'),
  rule(PARTITIONED, ['equal'], {}, 'replicate', 'sameShape'),
  rule(PARTITIONED, ['equalBeyond'], {}, 'replicate', 'orphansBeyond'),
  rule(PARTITIONED, ['equalAbsent'], RUNNING, 'wait', 'topicLost'),
  rule(PARTITIONED, ['equalAbsent'], MAY_CREATE, 'completePartitions', 'partitionsAbsent'),
  rule(PARTITIONED, ['equalAbsent'], MUST_WAIT, 'wait', 'partitionsAbsent'),

  // Rules for orphaned partitions: the remote has topics such as `t-partition-0`, but no partitioned topic `t`.
  rule(PARTITIONED, ['orphansAbove'], {}, 'stop', 'orphansAboveCount'),
  rule(PARTITIONED, ['orphansBelow'], RUNNING, 'wait', 'topicLost'),
  rule(PARTITIONED, ['orphansBelow'], MAY_CREATE, 'createPartitioned', 'orphansWithoutRecord'),
  rule(PARTITIONED, ['orphansBelow'], MUST_WAIT, 'wait', 'orphansWithoutRecord'),

  // The local and remote partition counts differ before replication starts. Partitions may be added, but are never removed.
  rule(PARTITIONED, ['smaller', 'larger'], { ...WAITING, mismatch: ['stop'] }, 'stop', 'partitionMismatch'),
  rule(PARTITIONED, ['smaller'], { ...MAY_CREATE, mismatch: ['expand'] }, 'expandPartitions', 'partitionMismatch'),
  rule(PARTITIONED, ['smaller'], { ...MUST_WAIT, mismatch: ['expand'] }, 'stop', 'partitionMismatch'),
  rule(PARTITIONED, ['larger'], { ...WAITING, mismatch: ['expand'] }, 'replicateMatching', 'partitionMismatch'),
  rule(PARTITIONED, ['smallerBeyond'], { ...WAITING, mismatch: ['stop', 'expand'] }, 'stop', 'orphansBeyond'),
  rule(
    PARTITIONED,
    ['smaller', 'smallerBeyond', 'larger'],
    { ...WAITING, mismatch: ['replicateMatching'] },
    'replicateMatching',
    'partitionMismatch',
  ),

  // The local and remote partition counts diverged during replication. Expand a smaller remote topic if the policy allows it.
  rule(PARTITIONED, ['smaller'], { ...RUNNING, ...FOLLOW }, 'expandPartitions', 'partitionMismatch'),
  rule(PARTITIONED, ['smaller'], { ...RUNNING, ...KEEP }, 'replicateMatching', 'partitionMismatch'),
  rule(PARTITIONED, ['smaller'], { ...RUNNING, create: false }, 'replicateMatching', 'partitionMismatch'),
  rule(PARTITIONED, ['smallerBeyond', 'larger'], RUNNING, 'replicateMatching', 'partitionMismatch'),

  // The local topic is scalable.
  rule(SCALABLE, ['nonPartitioned', 'partitioned', 'orphans'], {}, 'stop', 'kindMismatch'),
  rule(SCALABLE, ['sameSegments'], {}, 'replicate', 'sameShape'),
  rule(SCALABLE, ['otherSegments'], {}, 'replicate', 'layoutsDiffer'),
]);

export function appliesTo(rule: CreationRule, cell: CreationCell): boolean {
  const { local, remote, create, mismatch, phases } = rule;
  return (
    local.includes(cell.local) &&
    remote.includes(cell.remote) &&
    (create === undefined || create === cell.create) &&
    (mismatch === undefined || mismatch.includes(cell.mismatch)) &&
    (phases === undefined || phases.includes(cell.phase))
  );
}
