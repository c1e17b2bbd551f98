/** The routes of the subscriptions of classic topics. */
import { partitionNames } from './disk.js';
import { fromMessageId, type Position } from './position.js';
import { ofClassic } from './rest-classic.js';
import { type Call, DONE, failure, type Handler, ok, type Route, route } from './rest-route.js';
import type { Subscription } from './subscription.js';
import type { Topic } from './topic.js';

const PATH = 'persistent/TOPIC/subscription/*';
/** The broker keeps its own data in the properties with this prefix. */
const RESERVED = '#pulsar.internal.';

interface Start {
  readonly ledgerId: number;
  readonly entryId: number;
  readonly excluded?: boolean;
  readonly properties?: object;
}

const positionOf = ({ ledgerId, entryId }: Start): Position =>
  fromMessageId({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) });

function ofSubscription(
  handle: (call: Call, subscription: Subscription, topic: Topic) => ReturnType<Handler>,
): Handler {
  return ofClassic((call, topic) => {
    const subscription = topic.subscriptions.get(call.more[0] ?? '');
    return subscription ? handle(call, subscription, topic) : failure(404, 'Subscription not found');
  });
}

/** For a partitioned topic, acts on all partitions, also if one fails. The answer is that failure. */
function onEachPartition(handle: Handler): Handler {
  return (call) => {
    if (!call.broker.disk.partitions.has(call.name)) return handle(call);
    const names = partitionNames(call.broker.disk, call.name).map((one) => one.replace('persistent://', ''));
    return names.map((name) => handle({ ...call, name })).find((answer) => answer !== DONE) ?? DONE;
  };
}

function acting(act: (call: Call, subscription: Subscription, topic: Topic) => void): Handler {
  return ofSubscription((...given) => {
    act(...given);
    return DONE;
  });
}

function setProperties({ stored, broker, name: topic }: Topic, name: string, properties: object): void {
  broker.trace(() => `gives ${name} of ${topic} the properties ${JSON.stringify(properties)}`);
  const old = Object.entries(stored.subscriptionProperties?.get(name) ?? {});
  const kept = Object.fromEntries(old.filter(([key]) => key.startsWith(RESERVED)));
  stored.subscriptionProperties = new Map(stored.subscriptionProperties).set(name, { ...kept, ...properties });
}

export const SUBSCRIPTION_ROUTES: readonly Route[] = [
  // The entry at the given position is the first unacknowledged one.
  route(
    `PUT ${PATH}`,
    ofClassic(({ more: [name = ''], body }, topic) => {
      if (topic.subscriptions.has(name)) return failure(409, 'Subscription already exists for topic');
      const start = body as Start | undefined;
      topic.subscribe(name, 'latest');
      if (start !== undefined) topic.subscriptions.get(name)?.seek(positionOf(start));
      if (start?.properties) setProperties(topic, name, start.properties);
      return DONE;
    }),
  ),
  route(
    `DELETE ${PATH}`,
    onEachPartition(
      ofSubscription(({ query }, subscription, topic) => {
        if (query.get('force') === 'true') subscription.closeConsumers();
        return topic.unsubscribe(subscription.name)
          ? DONE
          : failure(412, 'Subscription has active connected consumers');
      }),
    ),
  ),
  route(
    `POST ${PATH}/skip_all`,
    acting((_, subscription) => subscription.clear()),
  ),
  route(
    `POST ${PATH}/skip/*`,
    acting(({ more: [, count] }, subscription) => subscription.skip(Number(count))),
  ),
  route(
    `POST ${PATH}/resetcursor`,
    acting(({ body }, subscription) => {
      const start = body as Start;
      subscription.seek(positionOf(start) + (start.excluded ? 1 : 0));
    }),
  ),
  route(
    `POST ${PATH}/resetcursor/(\\d+)`,
    acting(({ more: [, timeMs] }, subscription, { ledgers }) =>
      subscription.seek((ledgers.lastBefore(Number(timeMs), -1)?.position ?? -2) + 1),
    ),
  ),
  route(
    `POST ${PATH}/expireMessages/(\\d+)`,
    acting(({ broker, more: [, seconds] }, { name }, topic) =>
      topic.expireOf(name, broker.loop.nowMs - 1_000 * Number(seconds)),
    ),
  ),
  route(
    `POST ${PATH}/replicatedSubscriptionStatus`,
    acting((_, { name }, { replication }) => replication.subscriptions.add(name)),
  ),
  route(
    `GET ${PATH}/properties`,
    ofSubscription((_, { name }, { stored }) => ok(stored.subscriptionProperties?.get(name) ?? {})),
  ),
  route(
    `PUT ${PATH}/properties`,
    ofSubscription(({ body }, { name }, topic) => {
      if (Object.keys(body as object).some((key) => key.startsWith(RESERVED)))
        return failure(500, `The property key can't start with ${RESERVED}`);
      setProperties(topic, name, body as object);
      return DONE;
    }),
  ),
];
