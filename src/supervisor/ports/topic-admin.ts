/**
 * Looks up and creates the topics of one cluster. The look-ups are a separate object, for callers that must not create anything.
 * Failures are returned as values; a rejected promise counts as `unavailable`.
 */
import type { Creation, LookUp } from '../core/topic-creation/index.js';

/** The components of a topic name; `name` excludes the domain, tenant and namespace. */
export interface TopicName {
  readonly tenant: string;
  readonly namespace: string;
  readonly name: string;
}

/** An active segment in the layout of a scalable topic. */
export interface ListedSegment {
  readonly segmentId: number;
  /** The first hash of the segment's range, 0..0xFFFF. */
  readonly start: number;
}

/** A classic topic without or with partitions, or a scalable topic. */
export type TopicKind = 'plain' | 'partitioned' | 'scalable';

/** The properties, policies and subscriptions of a topic. */
export interface TopicAttributes {
  readonly properties: Readonly<Record<string, string>>;
  /** Policies by name, with values in the cluster's own format. Policies that concern only one cluster are left out. */
  readonly policies: Readonly<Record<string, unknown>>;
  /** The type of each durable subscription by name, excluding replicators. The type is empty if consumers choose it. */
  readonly subscriptions: Readonly<Record<string, string>>;
}

/**
 * Read-only look-ups. They return `missing` only if the cluster confirms that the item does not exist; other errors return
 * `failed`. If a request could auto-create something on this cluster, the look-up returns `failed` without sending it.
 */
export interface TopicLookUps {
  /** Checks that the namespace exists. Also returns `missing` if its tenant does not exist. */
  namespace(topic: TopicName, signal: AbortSignal): Promise<LookUp<true>>;
  /** The number of partitions with which a partitioned topic was created; 0 for a plain topic. */
  partitions(topic: TopicName, signal: AbortSignal): Promise<LookUp<number>>;
  /** The names of all classic topics of the namespace, loaded or not, with each partition as a topic. */
  names(topic: TopicName, signal: AbortSignal): Promise<LookUp<readonly string[]>>;
  /** The active segments of a scalable topic. Never called with the name of a classic topic. */
  segments(topic: TopicName, signal: AbortSignal): Promise<LookUp<readonly ListedSegment[]>>;
  /** Checks whether the backing topic of an active segment exists. */
  segment(topic: TopicName, segment: ListedSegment, signal: AbortSignal): Promise<LookUp<true>>;
  attributes(topic: TopicName, kind: TopicKind, signal: AbortSignal): Promise<LookUp<TopicAttributes>>;
}

/**
 * The result of creating a topic or partitions. The caller must look up the topic afterwards, because no result is conclusive:
 * for example, the topic may exist despite `failed`, or may be another client's topic despite `done`.
 */
export type CreationResult =
  | { readonly type: 'done' }
  /** A topic of this name already exists, or the requested partition count is incompatible with the existing topic. */
  | { readonly type: 'conflict'; readonly reason: string }
  /** The cluster refused the admin request: it is not permitted, or the topic name or partition count is not acceptable. */
  | { readonly type: 'refused'; readonly reason: string }
  /** The outcome is unknown, because the cluster's response was missing or inconclusive. */
  | { readonly type: 'failed'; readonly reason: string }
  /** The topic was created, but lacks some of the requested attributes. `reason` names them, and `missing` contains them. */
  | { readonly type: 'incomplete'; readonly reason: string; readonly missing?: TopicAttributes };

/** Looks up and creates the topics of one cluster. */
export interface TopicAdmin {
  readonly lookUps: TopicLookUps;
  /**
   * Creates a topic or partitions on this cluster only, and never replaces existing ones. A new topic gets the `attributes`; a
   * topic that exists keeps its own.
   */
  create(
    topic: TopicName,
    creation: Creation,
    signal: AbortSignal,
    attributes?: TopicAttributes,
  ): Promise<CreationResult>;
  /**
   * Gives a topic the attributes that `create` has reported as `missing`, or all of them if its outcome is unknown. The topic
   * creator calls it until the result is `done`. Without this method, they stay missing.
   */
  addAttributes?(
    topic: TopicName,
    kind: TopicKind,
    attributes: TopicAttributes,
    signal: AbortSignal,
  ): Promise<CreationResult>;
}
