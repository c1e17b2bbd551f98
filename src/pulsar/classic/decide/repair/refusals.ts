/** The cases in which a repair would harm the destination, or store a message twice. Each function returns its reason for an operator. */

import type { Codecs, Entry } from '../../../../modules/entry/index.js';
import type { Segment } from '../../../../modules/layout/index.js';
import { type BacklogSize, GIVE_WAY_AT } from '../../../../supervisor/core/comparison/index.js';
import type { PositionRanges } from '../../../../supervisor/core/subscriptions/index.js';
import { mayHaveKey } from './missing-messages.js';

/** One partition on both clusters. */
export interface RepairFacts {
  /** True if either cluster compacts it. Undefined if neither has done so yet, and the role may not read the destination's policy. */
  readonly isCompacted: boolean | undefined;
  /** True if the destination has shadow topics. */
  readonly hasShadows: boolean;
  /** The quota, the largest backlog and the time to live on the destination. A limit of 0 means none. */
  readonly quota: BacklogSize;
  readonly backlogBytes: number;
  /** Undefined if the role may not read it. */
  readonly ttlMs: number | undefined;
  /** For each subscription of an application that both clusters have: what it has acknowledged on the source. */
  readonly acknowledged: ReadonlyMap<string, PositionRanges>;
  /** Those of them whose consumers run on the destination. */
  readonly consumed: readonly string[];
}

/**
 * How a schema of the source relates to those of the destination.
 * - `known`: the destination has it.
 * - `older`: the destination lacks it, and has a later version of the source.
 * - `next`: the destination has no schema, or its latest one is an earlier version of the source.
 * - `unrelated`: the source does not have the destination's latest schema.
 */
export type SchemaStanding = 'known' | 'older' | 'next' | 'unrelated';

/** Pulsar's replicator of one partition. */
export interface ReplicatorQueue {
  readonly isConnected: boolean;
  /** In entries. */
  readonly backlog: number;
  /** An upper bound on the age of its oldest unanswered send. */
  readonly oldestMs: number;
}

/**
 * A cleared backlog or an expiry moves the cursor past entries that the replicator has already read, and it still sends those.
 * `waitedMs` is the time since the cursor was seen after the missing entries. Pulsar 5 disconnects an idle replicator. One that
 * has only lost its connection keeps its unanswered sends, and brokers report their age all the same.
 */
export function whyStillExpected(queue: ReplicatorQueue | undefined, waitedMs: number): string | undefined {
  if (queue === undefined) return 'Pulsar does not replicate the topic in this direction. Switch that on first';
  if ((queue.isConnected || queue.backlog === 0) && queue.oldestMs < waitedMs) return undefined;
  const state = queue.isConnected ? 'waits for answers' : 'is not connected';
  return `Pulsar's replicator ${state}, and may still send them. Repeat the command when it works again`;
}

/** Takes a partition of the source, and the one with its number on the destination. */
export function whyUnlike(partition: Segment, there: Segment | undefined): string | undefined {
  if (there?.legacyTopicName === partition.legacyTopicName) return undefined;
  return `the topic has other partitions on the destination, so no consumer would read ${partition.legacyTopicName} there. Give it those of the source first`;
}

export function whyNoRoom({ quota, backlogBytes }: RepairFacts, bytes: number): string | undefined {
  const needed = Math.ceil((backlogBytes + bytes) / GIVE_WAY_AT);
  if (quota.bytes === 0 || needed <= quota.bytes) return undefined;
  return `they could fill the destination's backlog quota of ${quota.bytes} bytes. Raise it to at least ${needed}`;
}

/** A registry appends a schema that it does not have, and checks later ones against the last. */
export function whyOutdated(schema: SchemaStanding | undefined): string | undefined {
  if (schema !== 'older') return undefined;
  return "their schema is older than one on the destination, and would become its latest. That can stop Pulsar's replicator at the next schema. Publish them again; --json names them";
}

export function whyHarmful(entry: Entry, facts: RepairFacts, nowMs: number, codecs: Codecs): string | undefined {
  const { isCompacted, ttlMs = 0, quota } = facts;
  const ageMs = nowMs - entry.metadata.publishTimeMs;
  if (facts.hasShadows)
    return 'the destination has shadow topics, which would stop for good at the marker of a repair. Publish the messages again; --json names them';
  // No look at the later values would be enough, because the replicator can bring one just before the old one is stored.
  if (isCompacted && mayHaveKey(entry, codecs))
    return 'the topic is compacted, so an old value could replace a newer one. Publish the current values of their keys again; --json names them';
  // Brokers search for the last expired entry by its publish time, and expire all before it.
  if (ttlMs > 0 && ageMs >= ttlMs * GIVE_WAY_AT)
    return `they are near or past the destination's time to live of ${ttlMs / 1_000} s, and newer messages could expire with them. Raise it first`;
  if (quota.ageMs > 0 && ageMs >= quota.ageMs * GIVE_WAY_AT)
    return `they are near or past the age of ${quota.ageMs / 1_000} s that the destination's backlog quota allows. Raise it first`;
  return undefined;
}
