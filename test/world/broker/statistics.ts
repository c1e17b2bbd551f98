/** The statistics of the admin REST API, with the members that the product reads. Asking for them loads the topics. */
import type { Broker } from './broker.js';
import { type Scalable, segmentName } from './disk.js';
import { bucketsOf } from './layouts.js';
import { showPosition } from './position.js';
import { isReplicator, remoteOf } from './replicator.js';
import type { Subscription } from './subscription.js';
import type { Topic } from './topic.js';

const ACCESS_NAMES = ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'];

/** The defaults of Pulsar. The model never splits or merges by itself. */
const AUTO_SCALE_POLICY = {
  ...{ enabled: true, maxSegments: 64, minSegments: 1, maxDagDepth: 10, splitVsRebucketMinMsgRateInThreshold: 1e3 },
  ...{ splitCooldownSeconds: 60, mergeCooldownSeconds: 300, rebucketCooldownSeconds: 60, mergeWindowSeconds: 300 },
  ...{ splitMsgRateInThreshold: 1e4, splitBytesRateInThreshold: 5e7 },
  ...{ splitMsgRateOutThreshold: 5e4, splitBytesRateOutThreshold: 25e7 },
  ...{ mergeMsgRateInThreshold: 1e3, mergeBytesRateInThreshold: 5e6 },
  ...{ mergeMsgRateOutThreshold: 5e3, mergeBytesRateOutThreshold: 25e6 },
};

export function scalableStatistics(broker: Broker, name: string, layout: Scalable): object {
  const all = [...layout.segments.values()].map((segment) => ({
    segment,
    topic: broker.topic(segmentName(name, segment)),
  }));
  const segments = all.map(({ segment, topic }) => [
    segment.segmentId,
    {
      state: segment.state,
      createdAt: new Date(segment.createdAtMs).toISOString(),
      entryBuckets: bucketsOf(segment),
      ...(topic && { terminated: topic.isTerminated, ownerBroker: broker.name }),
    },
  ]);
  const names = [
    ...layout.subscriptions.keys(),
    ...all.flatMap(({ topic }) => [...(topic?.subscriptions.keys() ?? [])]),
  ];
  const subscriptionOf = (key: string) => {
    const found = all.flatMap(({ segment, topic }) => {
      const subscription = topic?.subscriptions.get(key);
      return subscription === undefined ? [] : { segmentId: segment.segmentId, subscription };
    });
    const lacking = all.filter(
      ({ segment, topic }) => segment.state === 'ACTIVE' && topic?.subscriptions.has(key) === false,
    );
    return {
      type: layout.subscriptions.get(key) ?? 'QUEUE',
      uncoveredSegmentIds: lacking.map(({ segment }) => segment.segmentId),
      segments: Object.fromEntries(found.map((one) => [one.segmentId, { msgBacklog: one.subscription.backlog }])),
      consumers: found.flatMap(({ subscription }) => consumersOf(subscription)),
    };
  };
  return {
    controllerBroker: broker.name,
    autoScale: { policy: { ...AUTO_SCALE_POLICY, ...layout.autoScalePolicy } },
    layout: { epoch: layout.epoch, segments: Object.fromEntries(segments) },
    subscriptions: Object.fromEntries([...new Set(names)].map((key) => [key, subscriptionOf(key)])),
  };
}

export function topicStatistics(topic: Topic, query = new URLSearchParams()): object {
  const { ledgers, quotas, added } = topic;
  const ofClients = [...topic.subscriptions].filter(([name]) => !isReplicator(name));
  const subscriptions = ofClients.map(([name, one]) => [
    name,
    {
      type: one.type ?? 'None',
      durable: one.isDurable,
      isDurable: one.isDurable,
      msgBacklog: one.backlog,
      backlogSize: query.get('subscriptionBacklogSize') === 'false' ? -1 : ledgers.bytesAfter(one.cursor.markDelete),
      earliestMsgPublishTimeInBacklog:
        query.get('getEarliestTimeInBacklog') === 'true'
          ? (ledgers.after(one.cursor.markDelete)?.publishedAtMs ?? -1)
          : 0,
      lastMarkDeleteAdvancedTimestamp: one.advancedAtMs,
      lastAckedTimestamp: Math.max(0, ...[...one.accounts.values()].map(({ acknowledgedAtMs }) => acknowledgedAtMs)),
      lastConsumedFlowTimestamp: one.flowAtMs,
      consumers: consumersOf(one),
      subscriptionProperties: topic.stored.subscriptionProperties?.get(name) ?? {},
      ...{ msgOutCounter: one.counted.messagesOut, replicated: topic.stored.replicated?.has(name) === true },
      ...{ totalMsgExpired: one.counted.expired, lastExpireTimestamp: one.counted.expiredAtMs },
    },
  ]);
  return {
    ownerBroker: topic.broker.name,
    publishers: topic.producers.all
      .filter(({ name }) => !isReplicator(name))
      .map(({ name, access, clientVersion }) => ({
        producerName: name,
        clientVersion,
        accessMode: ACCESS_NAMES[access],
      })),
    terminated: topic.isTerminated,
    deduplicationStatus: topic.policies.deduplication ? 'Enabled' : 'Disabled',
    ...(topic.name.startsWith('persistent:') && {
      backlogQuotaLimitSize: topic.policies.backlogQuota?.limitSize ?? -1,
      backlogQuotaLimitTime: topic.policies.ageQuota?.limitTime ?? -1,
      oldestBacklogMessageAgeSeconds: quotas.backlogSeconds,
    }),
    ...{ msgInCount: added.messages, msgInCounter: added.messages, bytesInCounter: added.bytes },
    ...topic.inflow.rates(topic.broker.loop.nowMs),
    backlogSize: quotas.backlogBytes,
    storageSize: ledgers.bytesAfter(0),
    subscriptions: Object.fromEntries(subscriptions),
    replication: replicationStatistics(topic),
  };
}

/** Those of a segment lack the counters and timestamps of a classic topic. */
export function segmentStatistics(topic: Topic): object {
  const isClassic = (key: string) => /(Counter|Timestamp|^totalMsgExpired|^replicated)$/.test(key);
  return JSON.parse(JSON.stringify(topicStatistics(topic), (key, value) => (isClassic(key) ? undefined : value)));
}

/** The backlog counts copies and markers too, until the replicator has passed them. */
function replicationStatistics({ subscriptions, replication, ownInflow, broker }: Topic): object {
  const ofReplicators = [...subscriptions.values()].filter(({ name }) => isReplicator(name));
  return Object.fromEntries(
    ofReplicators.map(({ name, backlog }) => [
      remoteOf(name),
      {
        replicationBacklog: backlog,
        msgOutCount: replication.replicators.get(remoteOf(name))?.sent.length ?? 0,
        msgThroughputOut: ownInflow.rates(broker.loop.nowMs).msgThroughputIn,
        replicationDelayInSeconds: replication.replicators.get(remoteOf(name))?.delaySeconds ?? 0,
        connected: replication.replicators.get(remoteOf(name))?.isConnected === true,
      },
    ]),
  );
}

/** The open ledger is listed without entries. A batch that is acknowledged in part is in no range. */
export function internalStatistics({ stored, ledgers, subscriptions, added }: Topic): object {
  const cursorOf = ({ cursor: { markDelete }, ranges: pairs, readPosition, openedAtMs }: Subscription) => {
    const ranges = pairs.map(([after, upTo]) => `(${showPosition(after)}..${showPosition(upTo)}]`);
    return {
      markDeletePosition: showPosition(markDelete),
      readPosition: showPosition(readPosition),
      lastLedgerSwitchTimestamp: new Date(openedAtMs).toISOString(),
      individuallyDeletedMessages: `[${ranges.join(',')}]`,
    };
  };
  return {
    entriesAddedCounter: added.entries,
    lastLedgerCreatedTimestamp: new Date(ledgers.current.begunAtMs ?? 0).toISOString(),
    ...{ totalSize: ledgers.bytesAfter(0), numberOfEntries: ledgers.entries.length },
    compactedLedger: { entries: stored.compacted?.entries.length ?? -1 },
    lastConfirmedEntry: showPosition(ledgers.last),
    ledgers: stored.ledgers.map((one) => ({
      ledgerId: one.id,
      entries: one === ledgers.current ? 0 : one.entries.length,
    })),
    cursors: Object.fromEntries([...subscriptions].map(([name, one]) => [formEncoded(name), cursorOf(one)])),
  };
}

export const formEncoded = (name: string) => new URLSearchParams({ '': name }).toString().slice(1);

function consumersOf({ accounts }: Subscription): object[] {
  return [...accounts].map(([{ clientVersion, address }, { messagesOut, acknowledgedAtMs }]) => {
    return {
      consumerName: '',
      connected: true,
      clientVersion,
      address,
      connectedSince: address,
      msgOutCounter: messagesOut,
      lastAckedTimestamp: acknowledgedAtMs,
      lastAckedTime: acknowledgedAtMs > 0 ? new Date(acknowledgedAtMs).toISOString() : undefined,
    };
  });
}
