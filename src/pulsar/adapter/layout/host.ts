/**
 * Changes the layout of a topic on a Pulsar cluster. Each operation splits a segment, merges two segments, or changes the
 * number of buckets of a segment. After a failed operation, the caller must read the layout again, because it may have changed.
 */

import { RETRY, retry } from '../../../platform/index.js';
import type { Operation } from '../../../replication/layout-changes/index.js';
import type { LayoutReader, OperationResult, PlanningSegmentHost } from '../../../supervisor/ports/index.js';
import type { AdminResult, PulsarAdmin } from '../admin/index.js';
import type { PulsarLayouts } from './layouts.js';

/** The options of `pulsarHost`. */
export interface PulsarHostOptions {
  /** A client for the admin REST with the token of a tenant admin. With other tokens, operations fail with `unauthorized`. */
  readonly admin: PulsarAdmin;
  readonly layouts: PulsarLayouts;
  readonly topic: string;
  /** The most buckets that the broker allows in a segment, 1..1,024; default 1,024. */
  readonly maxBuckets?: number;
  /** Returns whether this process is still the leader. If it is not, no layout change is sent to the broker. */
  readonly isLeader?: () => boolean;
}

const MAX_BUCKETS = 1_024;

/** Lets a layout controller change a Pulsar topic, with one split, merge or change of buckets at a time. */
export function pulsarHost(options: PulsarHostOptions): {
  readonly store: LayoutReader;
  readonly segments: PlanningSegmentHost;
} {
  const { admin, layouts, topic, maxBuckets = MAX_BUCKETS, isLeader = () => true } = options;
  return {
    store: layouts,
    segments: {
      supports: { atomicLayoutChange: false, maxBuckets },
      async perform(operation): Promise<OperationResult> {
        if (!isLeader()) return { type: 'failed', reason: 'this process is no longer the leader of the cluster' };
        const done = await perform(admin, topic, operation);
        if (done.type !== 'ok') return { type: 'failed', reason: `${done.type}: ${done.reason}` };
        return layoutAfter(options, replacedIds(operation));
      },
    },
  };
}

/** Polls the layout until a completed layout change is visible, because some brokers may still return the old layout. */
async function layoutAfter(options: PulsarHostOptions, replaced: readonly number[]): Promise<OperationResult> {
  const { admin, layouts, topic } = options;
  const unknown = (reason: string) =>
    ({ type: 'failed', reason: `the operation was done, but the new layout is not known: ${reason}` }) as const;
  const attempt = async (): Promise<OperationResult> => {
    const read = await admin.scalableLayout(topic);
    if (read.type !== 'ok') return unknown(`${read.type}: ${read.reason}`);
    const layout = layouts.take(read.value.epoch, read.value.segments.values());
    if (!layout.active.some(({ segmentId }) => replaced.includes(segmentId))) return { type: 'performed', layout };
    return unknown(`segment ${replaced.join(' or ')} is still active in epoch ${layout.epoch}`);
  };
  return retry(attempt, RETRY.moment, { isFailure: ({ type }) => type === 'failed' });
}

function replacedIds(operation: Operation): readonly number[] {
  return operation.type === 'merge' ? [operation.leftId, operation.rightId] : [operation.segmentId];
}

function perform(admin: PulsarAdmin, topic: string, operation: Operation): Promise<AdminResult<void>> {
  switch (operation.type) {
    case 'split':
      return admin.split(topic, operation.segmentId);
    case 'merge':
      return admin.merge(topic, operation.leftId, operation.rightId);
    case 'rebucket':
      return admin.rebucket(topic, operation.segmentId, operation.buckets);
  }
}

/**
 * Stops the cluster from merging segments automatically while the topic is replicated, because the cluster would ignore the load
 * on the other clusters. Keeps the other settings of the topic. Returns true if a setting was changed.
 */
export async function stopAutomaticMerges(admin: PulsarAdmin, topic: string): Promise<AdminResult<boolean>> {
  const policy = await admin.autoScalePolicy(topic);
  if (policy.type !== 'ok') return policy;
  const present = policy.value ?? {};
  if (Object.entries(NO_MERGES).every(([name, value]) => present[name] === value)) return { type: 'ok', value: false };
  const set = await admin.setAutoScalePolicy(topic, { ...present, ...NO_MERGES });
  return set.type === 'ok' ? { type: 'ok', value: true } : set;
}

/** Lets the cluster merge segments automatically again, after replication has ended. Returns true if a setting was changed. */
export async function allowAutomaticMerges(admin: PulsarAdmin, topic: string): Promise<AdminResult<boolean>> {
  const policy = await admin.autoScalePolicy(topic);
  if (policy.type !== 'ok') return policy;
  const present = Object.entries(policy.value ?? {});
  const kept = present.filter(([name, value]) => !(name in NO_MERGES) || value !== 0);
  if (kept.length === present.length) return { type: 'ok', value: false };
  const set = await admin.setAutoScalePolicy(topic, kept.length === 0 ? undefined : Object.fromEntries(kept));
  return set.type === 'ok' ? { type: 'ok', value: true } : set;
}

/** Disables automatic segment merges: a merge requires a load below these thresholds, and a load is never below 0. */
export const NO_MERGES = {
  mergeMsgRateInThreshold: 0,
  mergeBytesRateInThreshold: 0,
  mergeMsgRateOutThreshold: 0,
  mergeBytesRateOutThreshold: 0,
};
