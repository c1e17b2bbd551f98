/** The cases in which a repair would harm the destination, or store a message twice. Each function returns its reason for an operator. */
import { type BacklogSize, GIVE_WAY_AT } from '../../../core/comparison/index.js';
import type { Codecs, Entry } from '../../../core/entry/index.js';
import type { PositionRanges } from '../../../core/subscriptions/index.js';
import { mayHaveKey } from './missing-messages.js';

/** One partition on both clusters. */
export interface RepairFacts {
  /** True if either cluster compacts it. */
  readonly isCompacted: boolean;
  /** The quota, the largest backlog and the time to live on the destination. A limit of 0 means none. */
  readonly quota: BacklogSize;
  readonly backlogBytes: number;
  /** Undefined if the role may not read it. */
  readonly ttlMs: number | undefined;
  /** For each subscription of an application that both clusters have: what it has acknowledged on the source. */
  readonly acknowledged: ReadonlyMap<string, PositionRanges>;
}

/** Pulsar's replicator of one partition. */
export interface ReplicatorQueue {
  readonly isConnected: boolean;
  /** An upper bound on the age of its oldest unanswered send. */
  readonly oldestMs: number;
}

/**
 * A cleared backlog or an expiry moves the cursor past entries that the replicator has already read, and it still sends those.
 * `waitedMs` is the time since the cursor was seen after the missing entries.
 */
export function whyStillExpected(queue: ReplicatorQueue | undefined, waitedMs: number): string | undefined {
  if (queue === undefined) return 'Pulsar does not replicate the topic in this direction. Switch that on first';
  if (queue.isConnected && queue.oldestMs < waitedMs) return undefined;
  const state = queue.isConnected ? 'waits for answers' : 'is not connected';
  return `Pulsar's replicator ${state}, and may still send them. Repeat the command when it works again`;
}

export function whyNoRoom({ quota, backlogBytes }: RepairFacts, bytes: number): string | undefined {
  const needed = Math.ceil((backlogBytes + bytes) / GIVE_WAY_AT);
  if (quota.bytes === 0 || needed <= quota.bytes) return undefined;
  return `they could fill the destination's backlog quota of ${quota.bytes} bytes. Raise it to at least ${needed}`;
}

export function whyHarmful(entry: Entry, facts: RepairFacts, nowMs: number, codecs: Codecs): string | undefined {
  const { isCompacted, ttlMs = 0, quota } = facts;
  const ageMs = nowMs - entry.metadata.publishTimeMs;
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
