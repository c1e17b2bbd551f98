/**
 * Combines several look-ups of a topic on one cluster to find out whether it exists, its kind, and its partitions or segments. No
 * single look-up is enough: for example, the look-up of classic topics does not find a scalable topic with the same name.
 */
import { type LookUpFailure, splitPartitionName, type TopicShape } from './shapes.js';

/** The result of one look-up. It is `missing` only if the cluster has answered that exactly this name does not exist. */
export type LookUp<T> =
  | { readonly type: 'found'; readonly value: T }
  | { readonly type: 'missing' }
  | { readonly type: 'failed'; readonly failure: LookUpFailure; readonly reason: string };

/** An active segment of a scalable topic. `exists` is true if the topic that stores the segment's entries exists. */
export interface LookedUpSegment {
  readonly segmentId: number;
  /** The first hash of the segment's range, 0..0xFFFF. */
  readonly start: number;
  readonly exists: boolean;
}

/** The results of all look-ups for one topic on one cluster. */
export interface TopicAnswers {
  /** The topic's name without tenant and namespace. */
  readonly name: string;
  readonly namespace: LookUp<true>;
  /** The partition count in the topic's metadata; 0 for a non-partitioned topic. */
  readonly partitions: LookUp<number>;
  /** The names of all classic topics of the namespace, including partition topics. */
  readonly names: LookUp<readonly string[]>;
  readonly scalable: LookUp<readonly LookedUpSegment[]>;
}

/** Returns the kind of a topic with its partitions or segments, or `unknown` if one of the necessary look-ups has failed. */
export function shapeFromAnswers({ name, namespace, partitions, names, scalable }: TopicAnswers): TopicShape {
  if (namespace.type === 'missing') return { type: 'namespaceMissing' };
  if (namespace.type === 'failed') return unknown(namespace);
  if (names.type === 'missing') return unclear('the namespace exists, but the list of its topics was not found');
  for (const answer of [partitions, names, scalable]) if (answer.type === 'failed') return unknown(answer);
  const classic = classicShape(name, partitions, names.type === 'found' ? names.value : []);
  if (scalable.type !== 'found' || classic.type === 'unknown') return classic;
  return classic.type === 'missing' ? scalableShape(scalable.value) : { type: 'both' };
}

function classicShape(name: string, partitions: LookUp<number>, names: readonly string[]): TopicShape {
  const isListed = names.includes(name);
  const indices = names
    .map(splitPartitionName)
    .flatMap((parts) => (parts?.base === name ? [parts.index] : []))
    .sort((a, b) => a - b);
  if (partitions.type !== 'found') {
    // The namespace lists the topic, but a direct look-up did not find it: it was created or deleted between the two requests.
    if (isListed) return unclear('the topic is listed, but was not found');
    return indices.length > 0 ? { type: 'orphans', indices } : { type: 'missing' };
  }
  const count = partitions.value;
  if (count === 0) return { type: 'nonPartitioned', partitionNamed: splitPartitionName(name) !== undefined };
  if (isListed) return { type: 'mixed', partitions: count };
  const present = new Set(indices);
  const absent = Array.from({ length: count }, (_, index) => index).filter((index) => !present.has(index));
  const beyond = indices.filter((index) => index >= count);
  return { type: 'partitioned', partitions: count, absent, ...(beyond.length > 0 && { beyond }) };
}

function scalableShape(segments: readonly LookedUpSegment[]): TopicShape {
  const starts = segments.map(({ start }) => start).sort((a, b) => a - b);
  if (starts[0] !== 0) return unclear('no active segment starts at hash 0');
  const absent = segments.filter(({ exists }) => !exists).map(({ segmentId }) => segmentId);
  return absent.length > 0 ? { type: 'scalablePartial', starts, absent } : { type: 'scalable', starts };
}

function unknown({ failure, reason }: { readonly failure: LookUpFailure; readonly reason: string }): TopicShape {
  return { type: 'unknown', failure, reason };
}

function unclear(reason: string): TopicShape {
  return { type: 'unknown', failure: 'unclear', reason };
}
