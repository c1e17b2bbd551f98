/** The reasons why a topic is or is not replicated, each with an explanation and advice for operators. */

export const CREATION_REASONS = Object.freeze({
  sameShape: 'Both topics have the same partitions or segments.',
  layoutsDiffer: 'The two scalable topics have different segments. The clusters agree on the same ones over time.',
  topicMissing: 'The topic does not exist on the destination. If isthmus may not create it, create it there.',
  topicLost:
    'The topic, or a part of it, was deleted on the destination during replication. Replication waits until the topic exists again.',
  orphansWithoutRecord:
    'Partition topics exist on the destination without a partitioned topic. Create the partitioned topic with the local number of partitions. If the local topic has no partitions, delete them.',
  orphansAboveCount:
    'Partition topics exist on the destination with an index at or above the local number of partitions. Delete them, or add partitions to the local topic.',
  orphansBeyond:
    'The destination has more partition topics than its partitioned topic declares, so isthmus adds no partitions. Delete the extra ones, or update the partitioned topic.',
  startFailed: 'Both topics exist, but the replicator could not be started. The message has the reason.',
  partitionsAbsent:
    'Some partitions of the destination topic do not exist. Create them there (create-missed-partitions).',
  partitionMismatch:
    'The numbers of partitions differ. Expand the smaller side, or choose another onPartitionMismatch.',
  partitionNamed:
    'The name ends in a partition suffix, so the topic cannot be created alone. Create the partitioned topic that it belongs to.',
  typeMismatch: 'One side is partitioned and the other is not. Delete the wrong one.',
  kindMismatch: 'One side is scalable and the other is classic. Delete the wrong one.',
  mixed: 'The destination has a partitioned and a plain topic of this name. Delete one of them.',
  both: 'The destination has a scalable and a classic topic of this name. Delete one of them.',
  scalablePartial: 'The scalable topic on the destination lacks some segments. Delete it there, or complete it.',
  namespaceMissing:
    'The namespace does not exist on the destination. Create it there, because isthmus never creates namespaces.',
  localMissing: 'The topic does not exist on the local cluster.',
  localIrregular:
    'The local topic is inconsistent, for example partitions without a partitioned topic. Repair it first.',
  localUnknown: 'The local topic could not be read. Nothing changes until it can be read.',
  remoteUnknown: 'The destination topic could not be read. Nothing changes until it can be read.',
});

/**
 * Why a topic is or is not replicated. `docs/reference/reasons.md` describes each.
 *
 * @useDeclaredType
 */
export type CreationReason = keyof typeof CREATION_REASONS;
