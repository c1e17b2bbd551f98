/** The options that say whether topics and partitions may be created on the remote, as in Pulsar's proposal PIP-370. */
import { IsthmusError, show } from '../../../modules/errors.js';

/** All values of `OnPartitionMismatch`. */
export const ON_PARTITION_MISMATCH = Object.freeze(['stop', 'expand', 'replicateMatching'] as const);

/**
 * How to start if both topics have partitions, but not the same number.
 * - `stop`: replicates no partition until an operator has made the numbers equal.
 * - `expand`: phase 2 of PIP-370. Adds partitions to a remote that has fewer, which needs permission to create. If the remote has
 *   more, replicates all local partitions.
 * - `replicateMatching`: replicates the partitions that exist on both sides, and adds none.
 *
 * If the numbers differ, messages with the same key can arrive in another order than they were sent.
 *
 * @useDeclaredType
 */
export type OnPartitionMismatch = (typeof ON_PARTITION_MISMATCH)[number];

/** Whether topics and partitions may be created on the remote, as in Pulsar's proposal PIP-370. */
export interface CreationPolicy {
  /** True if isthmus may create topics and partitions on the remote. Otherwise, it sends no call that can do so. */
  readonly createTopicToRemoteCluster: boolean;
  readonly onPartitionMismatch: OnPartitionMismatch;
}

/** The two names of the option that allows topic creation: one from released Pulsar brokers, one from a draft of PIP-370. */
const NAMES = ['createTopicToRemoteClusterForReplication', 'replicationTriggerRemoteTopicCreation'] as const;

/** The default policy, as in Pulsar: create missing remote topics, and do not start replicating if partition counts differ. */
export const DEFAULT_POLICY: CreationPolicy = Object.freeze({
  createTopicToRemoteCluster: true,
  onPartitionMismatch: 'stop',
});

/**
 * Reads the policy from a configuration such as the entries of a broker.conf. Values can be text, and unknown entries are
 * ignored. By default, topics are created, and replication does not start if the numbers of partitions differ. Throws
 * `invalidArgument` for a wrong value, or if the two names of one option contradict each other.
 */
export function policyFromConfig(config: Readonly<Record<string, unknown>>): CreationPolicy {
  const [released, earlier] = NAMES.map((name) => booleanOf(config, name));
  if (released !== undefined && earlier !== undefined && released !== earlier) {
    throw new IsthmusError(
      'invalidArgument',
      `${NAMES[0]} is ${released} and ${NAMES[1]} is ${earlier}: these are two names of one option, so set only one`,
    );
  }
  return Object.freeze({
    createTopicToRemoteCluster: released ?? earlier ?? DEFAULT_POLICY.createTopicToRemoteCluster,
    onPartitionMismatch: mismatchOf(config.onPartitionMismatch),
  });
}

function booleanOf(config: Readonly<Record<string, unknown>>, name: string): boolean | undefined {
  const value = config[name];
  if (value === undefined || typeof value === 'boolean') return value;
  if (value === 'true' || value === 'false') return value === 'true';
  throw new IsthmusError('invalidArgument', `${name} is ${show(value)}: must be true or false`);
}

function mismatchOf(value: unknown): OnPartitionMismatch {
  if (value === undefined) return DEFAULT_POLICY.onPartitionMismatch;
  const known = ON_PARTITION_MISMATCH.find((name) => name === value);
  if (known !== undefined) return known;
  throw new IsthmusError(
    'invalidArgument',
    `onPartitionMismatch is ${show(value)}: must be one of ${ON_PARTITION_MISMATCH.join(', ')}`,
  );
}
