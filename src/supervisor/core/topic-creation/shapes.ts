/**
 * The shape of a topic on one cluster: whether it exists, its kind, and its partitions or segments. If the look-ups of a topic
 * have failed, its shape is `unknown`, and never `missing`.
 */

/** Why a topic look-up failed. */
export type LookUpFailure =
  /** HTTP 401 or 403. Without permission, the answer does not show whether the topic exists. */
  | 'unauthorized'
  /** The topic look-up failed with an unclassified error, such as HTTP 412 or a 404 that does not name the topic. */
  | 'refused'
  /** The cluster's version is so old that looking up the topic could create it as a side effect. */
  | 'unsupported'
  /** The cluster cannot be reached, or answers with HTTP 5xx. */
  | 'unavailable'
  /** The look-up took longer than its time limit. */
  | 'timedOut'
  /** The client for the cluster could not be created. */
  | 'noClient'
  /** The answers of several look-ups contradict each other, because the topic changed between them. */
  | 'unclear';

/** Whether a topic exists on a cluster, its kind, and its partitions or segments. Partition indexes are 0-based and sorted. */
export type TopicShape =
  | { readonly type: 'missing' }
  /**
   * A topic without partitions. `partitionNamed` is true if its name ends like that of a partition, such as `-partition-0`. A
   * topic with such a name can never get partitions.
   */
  | { readonly type: 'nonPartitioned'; readonly partitionNamed: boolean }
  /**
   * A partitioned topic. `partitions` is its declared partition count, `absent` lists declared partitions that do not exist, and
   * `beyond` lists existing partitions whose index is outside the declared count.
   */
  | {
      readonly type: 'partitioned';
      readonly partitions: number;
      readonly absent: readonly number[];
      readonly beyond?: readonly number[];
    }
  /** Topics that are named like partitions, although no partitioned topic exists. */
  | { readonly type: 'orphans'; readonly indices: readonly number[] }
  /** A partitioned topic and a plain topic with the same name. */
  | { readonly type: 'mixed'; readonly partitions: number }
  /** A scalable topic. `starts` are the first hashes of its active segments, ascending from 0. */
  | { readonly type: 'scalable'; readonly starts: readonly number[] }
  /** A scalable topic whose layout lists active segments that are missing on the broker. `absent` has their ids. */
  | { readonly type: 'scalablePartial'; readonly starts: readonly number[]; readonly absent: readonly number[] }
  /** A name conflict: the cluster has both a scalable and a classic topic with this name. */
  | { readonly type: 'both' }
  | { readonly type: 'namespaceMissing' }
  | { readonly type: 'unknown'; readonly failure: LookUpFailure; readonly reason: string };

/** The topic's declared partition count; 0 if it is not partitioned. */
export function partitionsOf(shape: TopicShape): number {
  return 'partitions' in shape ? shape.partitions : 0;
}

/** The highest partition index that Pulsar recognises in a topic name. With a higher number, the topic is a plain one. */
const MAX_PARTITION = 0x7fff_ffff;

/** Splits the name of a partition topic into topic and index. Undefined for any other name. */
export function splitPartitionName(name: string): { readonly base: string; readonly index: number } | undefined {
  const match = /^(.+)-partition-(0|[1-9]\d*)$/.exec(name);
  const [, base, digits] = match ?? [];
  const index = Number(digits);
  return base === undefined || index > MAX_PARTITION ? undefined : { base, index };
}

/** Describes a topic's state on one cluster as text, including its partition or segment count. */
export function describeShape(shape: TopicShape): string {
  switch (shape.type) {
    case 'missing':
      return 'no topic';
    case 'nonPartitioned':
      return shape.partitionNamed ? 'a plain topic named like a partition' : 'a plain topic';
    case 'partitioned':
      return `${counted(shape.partitions, 'partition')}${listed(', missing', shape.absent)}${listed(', in excess', shape.beyond)}`;
    case 'orphans':
      return `no partitioned topic${listed(', but partitions', shape.indices)}`;
    case 'mixed':
      return `${counted(shape.partitions, 'partition')} and a plain topic`;
    case 'scalable':
      return shape.starts.length === 0
        ? 'a scalable topic'
        : `a scalable topic of ${counted(shape.starts.length, 'segment')}`;
    case 'scalablePartial':
      return `a scalable topic of ${counted(shape.starts.length, 'segment')}${listed(', missing', shape.absent)}`;
    case 'both':
      return 'a scalable and a classic topic';
    case 'namespaceMissing':
      return 'no namespace';
    case 'unknown':
      return `unknown (${shape.failure}: ${shape.reason})`;
  }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

function listed(word: string, numbers: readonly number[] = []): string {
  if (numbers.length === 0) return '';
  return `${word} ${numbers.slice(0, 10).join(', ')}${numbers.length > 10 ? ' and more' : ''}`;
}
