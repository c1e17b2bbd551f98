/**
 * A client for the admin API of one cluster. It connects on first use, and applies a timeout to each call. All failures,
 * including connection failures, are returned as values.
 */

import { messageOf } from '../../modules/errors.js';
import { ConcurrencyLimit, systemClock, within } from '../../platform/index.js';
import { type LookUp, type LookUpFailure, shapeFromAnswers, type TopicShape } from '../core/topic-creation/index.js';
import type { Clock, CreationResult, TopicAdmin, TopicLookUps, TopicName } from '../ports/index.js';

/** Connects to a cluster. If connecting throws, rejects or hangs, the next admin call tries again. */
export type ConnectAdmin<Client> = (signal: AbortSignal) => Client | Promise<Client>;

interface Failed {
  readonly failure: LookUpFailure;
  readonly reason: string;
}

/** The number of segment topics that are looked up at the same time. Node warns if more than 10 requests listen to one signal. */
const SEGMENTS_AT_ONCE = 8;

export class ClusterAdmin<Client extends Pick<TopicAdmin, 'lookUps'>> {
  private client: Client | undefined;

  constructor(
    private readonly connect: ConnectAdmin<Client>,
    private readonly clock: Clock,
    /** The time limit of each call, in milliseconds. It includes the connection and all requests of the call. */
    private readonly limitMs: number,
  ) {}

  /** Looks up whether and in which form a topic exists. Changes nothing. Rejects only when the signal aborts. */
  async shape(topic: TopicName, signal: AbortSignal): Promise<TopicShape> {
    const shape = await this.use<TopicShape>(
      signal,
      ({ lookUps }, limited) => askShape(lookUps, topic, limited),
      (failed) => ({ type: 'unknown', ...failed }),
    );
    // Create a new connection for the next call, because the credentials may have been renewed.
    if (shape.type === 'unknown' && shape.failure === 'unauthorized') this.client = undefined;
    return shape;
  }

  /** Calls `work` with a connected client and a time limit. Rejects only when the signal aborts. */
  async use<Result>(
    signal: AbortSignal,
    work: (client: Client, signal: AbortSignal) => Promise<Result>,
    failed: (failed: Failed) => Result,
  ): Promise<Result> {
    let failure: LookUpFailure = 'noClient';
    const attempt = async (limited: AbortSignal): Promise<Result> => {
      try {
        const client = this.client ?? (await this.connect(limited));
        this.client = client;
        failure = 'unavailable';
        return await work(client, limited);
      } catch (error) {
        signal.throwIfAborted();
        return failed({ failure, reason: messageOf(error) });
      }
    };
    signal.throwIfAborted();
    const result = await within(this.clock, this.limitMs, attempt, signal);
    if (result !== 'late') return result;
    return failed({
      failure: failure === 'noClient' ? failure : 'timedOut',
      reason: `no answer in ${this.limitMs} ms`,
    });
  }
}

/**
 * Finds out whether a topic exists on one cluster, its kind, and its partitions or segments. Changes nothing. Pass the results of
 * both clusters to `decideCreation` to see what a topic creator would do.
 */
export function topicShape(
  admin: Pick<TopicAdmin, 'lookUps'>,
  topic: TopicName,
  callLimitMs = 30_000,
): Promise<TopicShape> {
  return new ClusterAdmin(() => admin, systemClock, callLimitMs).shape(topic, new AbortController().signal);
}

export function answerOf(result: CreationResult): string {
  return result.type === 'done' ? result.type : `${result.type}: ${result.reason}`;
}

/** Looks up the namespace first, because the answers about a topic mean nothing if its namespace is missing. */
async function askShape(lookUps: TopicLookUps, topic: TopicName, signal: AbortSignal): Promise<TopicShape> {
  const { name } = topic;
  const namespace = await lookUps.namespace(topic, signal);
  const missing: LookUp<never> = { type: 'missing' };
  if (namespace.type !== 'found') {
    return shapeFromAnswers({ name, namespace, partitions: missing, names: missing, scalable: missing });
  }
  const [partitions, names, segments] = await Promise.all([
    lookUps.partitions(topic, signal),
    lookUps.names(topic, signal),
    lookUps.segments(topic, signal),
  ]);
  if (segments.type !== 'found') return shapeFromAnswers({ name, namespace, partitions, names, scalable: segments });
  const listed = segments.value;
  const limit = new ConcurrencyLimit(SEGMENTS_AT_ONCE);
  const existing = await Promise.all(
    listed.map((segment) => limit.run(() => lookUps.segment(topic, segment, signal), signal)),
  );
  const failed = existing.find((answer) => answer.type === 'failed');
  const value = listed.map((segment, i) => ({ ...segment, exists: existing[i]?.type === 'found' }));
  return shapeFromAnswers({ name, namespace, partitions, names, scalable: failed ?? { type: 'found', value } });
}
