/** Creates a scalable topic on all clusters at once, as the first release did. */

import {
  type CreationDecision,
  decideCreation,
  MAX_INITIAL_SEGMENTS,
  policyFromConfig,
  RING_END,
  splitPartitionName,
  type TopicShape,
} from '../core/index.js';
import { checkInteger, IsthmusError, show } from '../modules/errors.js';
import { detached, systemClock } from '../platform/index.js';
import type { Clock, TopicAdmin, TopicName } from '../ports/index.js';
import { answerOf, ClusterAdmin, type ConnectAdmin } from '../runtime/index.js';

/** @deprecated Use `TopicCreatorPorts` of `isthmus`. */
export interface CreationFanOutPorts {
  readonly clusters: ReadonlyMap<string, ConnectAdmin<TopicAdmin>>;
  readonly clock?: Clock;
}

/** @deprecated Use `TopicCreatorOptions` of `isthmus`. */
export interface CreationFanOutOptions {
  readonly topic: TopicName;
  /** The number of segments, a power of two, if no cluster has the topic. By default, such a topic is not created. */
  readonly segments?: number;
  /** The clusters on which the topic may be created. Default: all. */
  readonly createOn?: ReadonlySet<string>;
  readonly callLimitMs?: number;
  readonly signal?: AbortSignal;
}

/** @deprecated Use `TopicCreatorStatus` of `isthmus`. */
export interface FanOutResult {
  readonly decision: CreationDecision;
  /** The answer to the request that creates the topic, if one was sent. */
  readonly answer?: string;
}

/** @deprecated Use `createTopicCreator` of `isthmus` for each destination. */
export async function creationFanOut(
  { clusters, clock = systemClock }: CreationFanOutPorts,
  options: CreationFanOutOptions,
): Promise<ReadonlyMap<string, FanOutResult>> {
  const { topic, segments, callLimitMs = 30_000, signal = new AbortController().signal } = options;
  const createOn = detached(options.createOn);
  const wanted: TopicShape = segments === undefined ? { type: 'missing' } : equalSegments(segments);
  if (splitPartitionName(topic.name) !== undefined) {
    throw new IsthmusError('invalidArgument', `topic ${show(topic.name)}: a scalable topic has no partition suffix`);
  }
  const found = await Promise.all(
    Array.from(clusters, async ([cluster, connect]) => {
      const admin = new ClusterAdmin(connect, clock, callLimitMs);
      return { cluster, admin, shape: await admin.shape(topic, signal) };
    }),
  );
  // The first cluster by name is the model, so that processes which run at the same time choose the same one.
  const byName = found.toSorted((a, b) => (a.cluster < b.cluster ? -1 : 1));
  const local = byName.find(({ shape }) => shape.type === 'scalable')?.shape ?? wanted;
  const decide = (remote: TopicShape, createTopicToRemoteCluster: boolean) =>
    decideCreation({
      local,
      remote,
      policy: { ...policyFromConfig({}), createTopicToRemoteCluster },
      phase: 'waiting',
    });
  const results = found.map(async ({ cluster, admin, shape }): Promise<[string, FanOutResult]> => {
    const decision = decide(shape, createOn?.has(cluster) ?? true);
    if (decision.type !== 'create') return [cluster, { decision }];
    const answer = await admin.use(
      signal,
      async (client, limited) => answerOf(await client.create(topic, decision.creation, limited)),
      ({ failure, reason }) => `${failure}: ${reason}`,
    );
    return [cluster, { decision: decide(await admin.shape(topic, signal), true), answer }];
  });
  return new Map(await Promise.all(results));
}

function equalSegments(segments: number): TopicShape {
  if (!Number.isInteger(Math.log2(checkInteger('segments', segments, 1, MAX_INITIAL_SEGMENTS)))) {
    throw new IsthmusError('invalidArgument', `segments is ${segments}: must be a power of two`);
  }
  return { type: 'scalable', starts: Array.from({ length: segments }, (_, i) => (i * (RING_END + 1)) / segments) };
}
