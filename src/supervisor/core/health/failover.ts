/** Judges what a failover would do to a subscription, and chooses the remedy that fits its kind of topic. */
import type { SubscriptionFacts, TopicFacts } from './facts.js';
import type { Condition, DirectionLag, FailoverEffect } from './types.js';

type Place = Pick<SubscriptionFacts, 'subscription' | 'from' | 'to'> & { readonly topic: string };

/** A split or an unload fails a read for some seconds. The wait is short, because a quota can fill while it is not read. */
const UNREAD_MS = 30_000;

export function messagesText(count: number, isEstimate = false): string {
  return `${isEstimate && count > 0 ? 'about ' : ''}${count.toLocaleString('en-US')} ${count === 1 ? 'message' : 'messages'}`;
}

interface Measured {
  readonly topic: string;
  readonly isClassic?: boolean;
  readonly subscriptions: readonly (FailoverEffect & Pick<Place, 'from' | 'to'>)[];
}

/** Completes the figures of scalable topics. No missed message is older than the lag, and no backlog counts a lost one. */
export function withRecoveryPoints<Topic extends Measured>(
  topics: readonly Topic[],
  lags: readonly DirectionLag[],
): Topic[] {
  const needs = ({ isClassic, subscriptions }: Topic) => !isClassic && subscriptions.length > 0;
  const keyOf = ({ topic, from, to }: Omit<Place, 'subscription'>) => JSON.stringify([topic, from, to]);
  const byDirection = new Map(topics.some(needs) ? lags.map((lag) => [keyOf(lag), lag]) : []);
  const completed = ({ topic, subscriptions }: Topic) =>
    subscriptions.map((line) => {
      const { misses, recoveryPointMs: _, ...rest } = line;
      const { lagMs, loss, backlog, elsewhere } = byDirection.get(keyOf({ ...line, topic })) ?? {};
      if (misses === undefined || loss !== undefined) return rest;
      // Moved messages are no backlog of the replicator, and are older than its lag.
      if (line.movedMisses) return { ...rest, misses };
      // The source learns only some seconds later what is replicated.
      const isEmpty = misses === 0 || (backlog === 0 && elsewhere?.length === 0);
      return { ...rest, misses: isEmpty ? 0 : misses, recoveryPointMs: isEmpty ? 0 : lagMs };
    });
  return topics.map((one) => (needs(one) ? { ...one, subscriptions: completed(one) } : one));
}

export function* failoverConditions({ topic, isClassic = false, subscriptions }: TopicFacts): Iterable<Condition> {
  for (const { subscription, from, to, failure, skips = 0, isEstimate, ...standby } of subscriptions) {
    const place = { topic, from, to, subscription };
    const { state = 'mirror', advice, surplus, isNearQuota, readFailure } = standby;
    const kept = surplus && `${to} keeps ${messagesText(surplus, true)} that consumers on ${from} will not get`;
    const nearQuota = isNearQuota ? `the backlog on ${to} is near a quota: ` : '';
    if (state === 'mirror' && kept) {
      const code = isNearQuota ? 'standbyNearQuota' : 'standbyKeepsMessages';
      yield { code, place, cause: nearQuota + kept, remedy: surplusRemedy(place) };
    } else if (state === 'mirror' && isNearQuota) {
      const cause = `${nearQuota}if the mirror fills it, the replication from ${from} stops`;
      const remedy = `let the consumers on ${from} catch up, or raise the backlog quota on ${to}`;
      yield { code: 'standbyNearQuota', place, cause, remedy };
    }
    if (state !== 'mirror' && failure !== undefined) {
      const code = isNearQuota ? 'standbyNearQuota' : state === 'stopped' ? 'syncingStopped' : 'failoverAtRisk';
      const causes = [failure, kept, readFailure].filter(Boolean);
      yield { code, place, cause: nearQuota + causes.join('; '), ...advice };
    } else if (standby.movedMisses) {
      yield movedCondition(place, standby.movedMisses, true);
    } else if (skips > 0) {
      const cause = `a failover would skip ${messagesText(skips, isEstimate)}: unacknowledged on ${from}, but acknowledged on ${to}`;
      const remedy = `let the consumers on ${from} process its backlog before a failover, or rewind the subscription on ${to}`;
      const command = ['resync', topic, subscription, '--from', from, '--to', to];
      yield { code: 'failoverAtRisk', place, cause, remedy, command };
    } else if (failure !== undefined) {
      yield { code: 'failoverAtRisk', place, cause: failure, ...(isClassic ? classicRemedy(place) : SCALABLE_REMEDY) };
    } else if (readFailure !== undefined) {
      const remedy = 'check that the brokers answer requests for the statistics and the policies of the topic';
      yield { code: 'failoverAtRisk', place, cause: readFailure, remedy, afterMs: UNREAD_MS };
    }
  }
}

export function movedCondition(place: Place, messages: number, isEstimate: boolean): Condition {
  const cause = `a failover would miss ${messagesText(messages, isEstimate)}: ${place.to} lacks the backlog of a move, and no replicator sends that on`;
  return {
    code: 'failoverAtRisk',
    place,
    cause,
    remedy: `let the consumers on ${place.from} process it before a failover`,
  };
}

function surplusRemedy({ subscription, from, to }: Place): string {
  const save = `they may be the only copies. To process them, run consumers of ${subscription} on ${to}, and then resync`;
  const giveUp = `To give them up, clear its backlog on ${to} when the consumers on ${from} have caught up`;
  return `${save}. ${giveUp}. If ${from} has lost the subscription in a partition, delete it there on ${to} too`;
}

const SCALABLE_REMEDY = {
  remedy: 'remove the cause. All clusters of the topic must answer, and it must be replicated in both directions',
};

function classicRemedy({ topic, subscription, from, to }: Place): Pick<Condition, 'remedy' | 'command'> {
  return {
    remedy: 'remove the cause. To count what a failover would miss, repeat and skip',
    command: ['switch', topic, subscription, '--from', from, '--to', to, '--dry-run'],
  };
}
