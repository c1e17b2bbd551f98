/**
 * The inputs of the decision table for topic creation. To keep the table finite, the remote topic is described relative to the
 * local one, for example as "has more partitions" instead of by its exact partition count.
 */
import type { CreationPolicy, OnPartitionMismatch } from './policy.js';
import { partitionsOf, type TopicShape } from './shapes.js';

/**
 * The replicator's state when the topic creator decides whether to create or replicate a topic.
 * - `waiting`: no replicator runs.
 * - `running`: a replicator runs. The topic is looked up on both clusters periodically, and before a producer is opened.
 */
export const CREATION_PHASES = Object.freeze(['waiting', 'running'] as const);

/**
 * Whether a replicator runs while the topic creator decides.
 *
 * @useDeclaredType
 */
export type CreationPhase = (typeof CREATION_PHASES)[number];

const IRREGULAR = ['unknown', 'namespaceMissing', 'mixed', 'both', 'scalablePartial', 'missing'] as const;

/** For each kind of local topic, the remote topic states that the topic creation rules distinguish. `any` is a wildcard. */
export const REMOTE_KINDS = Object.freeze({
  nonPartitioned: [...IRREGULAR, 'nonPartitioned', 'partitioned', 'orphans', 'scalable'],
  partitionNamed: [...IRREGULAR, 'nonPartitioned', 'partitioned', 'orphans', 'scalable'],
  partitioned: [
    ...IRREGULAR,
    'nonPartitioned',
    'equal',
    'equalAbsent',
    'equalBeyond',
    'smaller',
    'smallerBeyond',
    'larger',
    'orphansBelow',
    'orphansAbove',
    'scalable',
  ],
  scalable: [...IRREGULAR, 'nonPartitioned', 'partitioned', 'orphans', 'sameSegments', 'otherSegments'],
  irregular: ['any'],
  missing: ['any'],
  unknown: ['any'],
} as const);

export type LocalKind = keyof typeof REMOTE_KINDS;
export type RemoteKind = (typeof REMOTE_KINDS)[LocalKind][number];

/** One input of the topic creation rules: the local and remote topic states, the policy, and whether a replicator runs. */
export interface CreationCell {
  readonly local: LocalKind;
  readonly remote: RemoteKind;
  readonly create: boolean;
  readonly mismatch: OnPartitionMismatch;
  readonly phase: CreationPhase;
}

/** What `decideCreation` knows: the topic on both clusters, the policy, and the phase. */
export interface CreationInput {
  readonly local: TopicShape;
  readonly remote: TopicShape;
  readonly policy: CreationPolicy;
  readonly phase: CreationPhase;
}

export function cellOf({ local, remote, policy, phase }: CreationInput): CreationCell {
  return {
    local: localKind(local),
    remote: remoteKind(local, remote),
    create: policy.createTopicToRemoteCluster,
    mismatch: policy.onPartitionMismatch,
    phase,
  };
}

function localKind(local: TopicShape): LocalKind {
  switch (local.type) {
    case 'nonPartitioned':
      return local.partitionNamed ? 'partitionNamed' : 'nonPartitioned';
    case 'partitioned':
    case 'scalable':
    case 'unknown':
      return local.type;
    case 'missing':
    case 'namespaceMissing':
      return 'missing';
    case 'orphans':
    case 'mixed':
    case 'scalablePartial':
    case 'both':
      return 'irregular';
  }
}

function remoteKind(local: TopicShape, remote: TopicShape): RemoteKind {
  const kind = localKind(local);
  if (kind === 'irregular' || kind === 'missing' || kind === 'unknown') return 'any';
  switch (remote.type) {
    case 'partitioned':
      return kind === 'partitioned' ? comparedCounts(partitionsOf(local), remote) : 'partitioned';
    case 'orphans':
      if (kind !== 'partitioned') return 'orphans';
      return Math.max(...remote.indices) < partitionsOf(local) ? 'orphansBelow' : 'orphansAbove';
    case 'scalable':
      if (local.type !== 'scalable') return 'scalable';
      return equalLists(local.starts, remote.starts) ? 'sameSegments' : 'otherSegments';
    default:
      return remote.type;
  }
}

function comparedCounts(
  local: number,
  { partitions, absent, beyond }: Extract<TopicShape, { readonly type: 'partitioned' }>,
): RemoteKind {
  if (partitions > local) return 'larger';
  if (partitions < local) return beyond === undefined ? 'smaller' : 'smallerBeyond';
  if (absent.length > 0) return 'equalAbsent';
  return beyond === undefined ? 'equal' : 'equalBeyond';
}

function equalLists(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((value, i) => value === b[i]);
}
