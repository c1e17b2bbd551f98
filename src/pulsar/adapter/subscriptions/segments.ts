/** The segments of a scalable topic: their names and their ends. */
import type { SourcePosition } from '../../../modules/entry/index.js';
import type { PulsarAdmin, TopicSubscription } from '../admin/index.js';
import { plainName } from '../admin/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { boundAt, entryAt, lastEntryOf, lastPositionOf } from '../reading/index.js';
import { required, segmentTopic } from '../topic/index.js';

/** Names a scalable topic, and the clients of its cluster. */
export interface PulsarTopicOptions {
  readonly client: PulsarClient;
  readonly admin: PulsarAdmin;
  /** The name of the topic, `tenant/namespace/name`. A classic topic has `persistent://` before it. */
  readonly topic: string;
  /** If true, a lock leaves out the segments that lack the subscription. Otherwise, all their entries count as its backlog. */
  readonly staysPartial?: boolean;
}

/** Returns for each segment the name of the Pulsar topic that stores it. */
export async function segmentTopicsOf({ admin, topic }: PulsarTopicOptions): Promise<ReadonlyMap<number, string>> {
  const layout = await admin.layout(topic);
  if (layout.type !== 'ok') throw new Error(`the segments of ${topic} cannot be read: ${layout.reason}`);
  return new Map(
    Array.from(layout.value.segments, ([segmentId, segment]) => [segmentId, segmentTopic(plainName(topic), segment)]),
  );
}

/** Returns the last position of each segment that has entries. `name` is the name prefix of the temporary readers used for this. */
export function endsOf(options: PulsarTopicOptions, name: string): Promise<ReadonlyMap<number, SourcePosition>> {
  return lastPositionsOf(options, async (topic) => entryAt(await lastEntryOf(options.client, topic, name)));
}

/**
 * Like `endsOf`, but returns an upper bound for a segment whose newest ledger is empty, because older ones may have entries. With
 * `only`, it asks no other segments.
 */
export function boundsOf(
  options: PulsarTopicOptions,
  name: string,
  only?: ReadonlySet<number>,
): Promise<ReadonlyMap<number, SourcePosition>> {
  return lastPositionsOf(options, async (topic) => boundAt(await lastPositionOf(options.client, topic, name)), only);
}

async function lastPositionsOf(
  options: PulsarTopicOptions,
  endOf: (topic: string) => Promise<SourcePosition | undefined>,
  only?: ReadonlySet<number>,
) {
  const topics = [...(await segmentTopicsOf(options))].filter(([segmentId]) => only?.has(segmentId) ?? true);
  const reads = topics.map(async ([segmentId, topic]) => {
    try {
      const end = await endOf(topic);
      return end === undefined ? [] : [[segmentId, end] as const];
    } catch (error) {
      if ((await segmentTopicsOf(options)).has(segmentId)) throw error;
      return [];
    }
  });
  return new Map((await Promise.all(reads)).flat());
}

/** Returns the subscriptions of a topic. Rejects if the statistics lack a segment. */
export async function completeSubscriptions(
  admin: PulsarAdmin,
  topic: string,
): Promise<ReadonlyMap<string, TopicSubscription>> {
  const all = required(await admin.subscriptions(topic), `the subscriptions of ${topic}`);
  const [unavailable] = [...all.values()].flatMap((one) => one.unavailable);
  if (unavailable !== undefined) throw new Error(`the brokers do not report segment ${unavailable} of ${topic} now`);
  return all;
}
