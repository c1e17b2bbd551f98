/** Decides whether a topic is replicated, created on the remote or neither, from what exists on both clusters. */
import { type CreationCell, type CreationInput, cellOf } from './cells.js';
import type { CreationReason } from './reasons.js';
import { describeShape, type LookUpFailure, partitionsOf, type TopicShape } from './shapes.js';
import { appliesTo, CREATION_TABLE, type CreationOutcome, type CreationRule } from './table.js';

/** Which parts of a topic are replicated. */
export type ReplicationScope =
  | { readonly type: 'nonPartitioned' }
  /** The replicated partitions of the local topic, in ascending order. */
  | { readonly type: 'partitioned'; readonly partitions: readonly number[] }
  | { readonly type: 'scalable' };

/** An admin request that creates a topic or partitions on the remote. */
export type Creation =
  | { readonly type: 'createPlain' }
  /** Creates a partitioned topic. Partitions that exist become part of it. `partitions` is at least 1. */
  | { readonly type: 'createPartitioned'; readonly partitions: number }
  /** Creates the missing partitions of a partitioned topic. */
  | { readonly type: 'completePartitions' }
  /** Adds partitions to a partitioned topic, until it has as many as `partitions` says. */
  | { readonly type: 'expandPartitions'; readonly partitions: number }
  /** Creates a scalable topic with the boundaries `starts`, or with `segments` segments if the cluster cannot set boundaries. */
  | { readonly type: 'createScalable'; readonly starts: readonly number[]; readonly segments: number };

/** Explains to an operator why a topic is or is not replicated or created on the remote. */
export interface Reasoning {
  readonly outcome: CreationOutcome;
  readonly reason: CreationReason;
  /** Describes the local and the remote topic, with their numbers of partitions or segments. */
  readonly message: string;
}

/** Whether a topic is replicated, created on the remote or neither, and why. */
export type CreationDecision = Reasoning &
  (
    | { readonly type: 'replicate'; readonly scope: ReplicationScope }
    /** Create a topic or partitions on the remote. Meanwhile, a running replicator may keep copying the partitions in `scope`. */
    | { readonly type: 'create'; readonly creation: Creation; readonly scope?: ReplicationScope }
    | { readonly type: 'wait' | 'stop' }
    | { readonly type: 'hold'; readonly failure?: LookUpFailure | undefined }
  );

/** Decides whether to replicate a topic, create it on the remote, wait or stop. Every possible input has a decision. */
export function decideCreation(input: CreationInput): CreationDecision {
  const { outcome, reason } = creationRuleOf(cellOf(input));
  const { local, remote } = input;
  const message = `local: ${describeShape(local)}; remote: ${describeShape(remote)}`;
  const reasoning: Reasoning = { outcome, reason, message };
  switch (outcome) {
    case 'wait':
    case 'stop':
      return { ...reasoning, type: outcome };
    case 'hold':
      return { ...reasoning, type: outcome, failure: [local, remote].find((one) => one.type === 'unknown')?.failure };
    case 'replicate':
    case 'replicateMatching':
      return { ...reasoning, type: 'replicate', scope: scopeOf(local, remote) };
    case 'createPlain':
    case 'completePartitions':
      return { ...reasoning, type: 'create', creation: { type: outcome } };
    case 'createPartitioned':
      return { ...reasoning, type: 'create', creation: { type: outcome, partitions: partitionsOf(local) } };
    case 'expandPartitions': {
      const creation: Creation = { type: outcome, partitions: partitionsOf(local) };
      return { ...reasoning, type: 'create', creation, scope: scopeOf(local, remote) };
    }
    case 'createScalable': {
      const starts = local.type === 'scalable' ? local.starts : [0];
      return {
        ...reasoning,
        type: 'create',
        creation: { type: outcome, starts, segments: nearestSegmentCount(starts) },
      };
    }
  }
}

/** Returns the one topic creation rule that matches the given topic states, policy and replicator state. */
export function creationRuleOf(cell: CreationCell): CreationRule {
  const rule = CREATION_TABLE.find((each) => appliesTo(each, cell));
  if (rule === undefined) throw new Error(`no rule covers the cell ${JSON.stringify(cell)}`);
  return rule;
}

/** Selects what to replicate: the partitions that exist on both clusters, or the whole topic if it is not partitioned. */
function scopeOf(local: TopicShape, remote: TopicShape): ReplicationScope {
  if (local.type === 'scalable' || local.type === 'nonPartitioned') return { type: local.type };
  const absent = new Set('partitions' in remote && 'absent' in remote ? remote.absent : []);
  const common = Math.min(partitionsOf(local), partitionsOf(remote));
  const partitions = Array.from({ length: common }, (_, index) => index).filter((index) => !absent.has(index));
  return { type: 'partitioned', partitions };
}

/** The maximum number of segments of a new topic. Creating a topic with more segments can stall the broker. */
export const MAX_INITIAL_SEGMENTS = 1_024;

const RING_SIZE = 0x1_0000;

/**
 * Chooses how many equal-width segments a new topic gets, given the desired segment start hashes. Returns the largest power of
 * two, at most 1024, that creates no unwanted boundary. Example: [0, 0x4000, 0x8000] gives 2, because 4 would add 0xc000.
 */
export function nearestSegmentCount(starts: readonly number[]): number {
  const wanted = new Set(starts);
  const fits = (count: number) =>
    Array.from({ length: count }, (_, i) => i * (RING_SIZE / count)).every((start) => wanted.has(start));
  let count = 1;
  while (count < MAX_INITIAL_SEGMENTS && fits(count * 2)) count *= 2;
  return count;
}
