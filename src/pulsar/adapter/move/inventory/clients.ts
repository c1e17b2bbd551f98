/** The fates of what the clients of a source depend on: subscriptions, schemas, retry topics and sequence ids. */
import { retryTopicText } from '../../../../supervisor/core/health/index.js';
import { isRetryTopic } from '../../../../supervisor/core/selection/index.js';
import type { Finding } from '../../../../supervisor/ports/index.js';
import { policyNamed, RANGES_SETTING, storedRanges, valuesOf } from '../../admin/index.js';
import { newerSchemas, placesOf } from '../../topic/index.js';
import { type Entry, type Facts, left, type SubscriptionFacts } from './facts.js';
import { levelsOf } from './policies.js';

const SUBSCRIPTION_TYPES = ['None', 'Exclusive', 'Failover', 'Shared', 'Key_Shared', 'QUEUE', 'STREAM', 'CHECKPOINT'];
const ACCESS_MODES = ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'];
const NOT_KNOWN = 'this version of isthmus does not know that kind of client';
const TRY_IT = 'try such a client on the destination';

/** True if each partition has one of its own on the destination. Only then can a subscription be limited to the same messages. */
export function keepsPartitions(source: number | undefined, destination: number | undefined): boolean {
  return source !== undefined && destination !== undefined && Math.max(1, source) === Math.max(1, destination);
}

export function* subscriptionEntries(facts: Facts): Iterable<Entry> {
  const { source, destination } = facts;
  for (const subscription of source.subscriptions) {
    const { name, isDurable, type, properties, ranges } = subscription;
    if (!SUBSCRIPTION_TYPES.includes(type)) {
      yield { ...left('unknown', `the type ${type} of the subscription ${name}`, NOT_KNOWN, TRY_IT, true), name };
    }
    if (!isDurable) continue;
    const isPartial = ranges.size < (source.partitions ?? 0);
    const where = isPartial ? ` on the partitions ${[...ranges.keys()].join(', ')}` : '';
    const kept = isPartial && keepsPartitions(source.partitions, destination.partitions);
    const isThere = destination.subscriptions.some((one) => one.name === name);
    const what = `the subscription ${name}${kept ? where : ''}`;
    yield { kind: 'subscriptions', what, fate: 'carried', ...(!isThere && { due: 'cutover' }) };
    if (isPartial && !kept) {
      const why = 'the destination has other partitions, so the subscription gets the messages of all';
      yield left(
        'subscriptions',
        `the limit of the subscription ${name}${where}`,
        why,
        'keep the number of partitions',
      );
    }
    if (Object.keys(properties).length > 0 && destination.partitions === undefined) {
      const why = 'the subscriptions of a scalable topic have none';
      yield left('properties', `the properties of the subscription ${name}`, why, 'use a classic destination');
    }
    yield* acknowledgementEntries(subscription, facts);
  }
  if (source.subscriptions.some(({ isDurable }) => !isDurable)) {
    const why = 'a reader keeps a message id itself, and each copy has a new id';
    yield left('readers', 'the positions of readers', why, 'start readers at the first message, or at a time');
  }
  for (const mode of source.accessModes.filter((one) => !ACCESS_MODES.includes(one))) {
    yield { ...left('unknown', `producers with the access mode ${mode}`, NOT_KNOWN, TRY_IT, true), name: mode };
  }
}

/** Until the subscription is on the destination, the ranges of the source give an estimate. Merged partitions can have more. */
function* acknowledgementEntries({ name, ranges }: SubscriptionFacts, { move, destination }: Facts): Iterable<Entry> {
  const count = Math.max(1, destination.partitions ?? ranges.size);
  const sums = new Map<number, number>();
  for (const [partition, some] of ranges) sums.set(partition % count, (sums.get(partition % count) ?? 0) + some);
  const moved = destination.subscriptions.find((one) => one.name === name)?.ranges.values() ?? [];
  const [most, limit] = [Math.max(0, ...sums.values(), ...moved), storedRanges(destination.broker)];
  if (most <= limit) return;
  const entry = left(
    'acknowledgements',
    `some acknowledgements of the subscription ${name}`,
    `one partition of the destination gets ${most} separate ranges of them, and its broker stores ${limit}. The other messages are redelivered after an unload`,
    `let the consumers acknowledge the messages in between, or raise ${RANGES_SETTING} on ${move.to}`,
    true,
  );
  yield { ...entry, name };
}

export function* schemaEntries({ source, destination }: Facts): Iterable<Entry> {
  const { length } = source.schemas;
  if (length === 0) return;
  const what = length === 1 ? 'the schema' : `the ${length} versions of the schema`;
  const schemas = newerSchemas(source.schemas, destination.schemas);
  const places = placesOf(source.schemas.slice(0, length - schemas.length), destination.schemas);
  const isInOrder = places.every((place, i) => place >= (places[i - 1] ?? 0));
  if (schemas.length > 0) yield { kind: 'schemas', what, fate: 'carried', due: 'start', schemas };
  else if (isInOrder) yield { kind: 'schemas', what, fate: 'carried' };
  if (isInOrder) return;
  const why = 'the destination had a later version first, and a registry can only add versions at its end';
  yield left('schemas', `the order of ${what}`, why, 'begin again with a destination that has no schema');
}

export function* retryEntries({ move, retryTopics }: Facts): Iterable<Entry> {
  for (const { topic, as, state } of retryTopics) {
    const what = retryTopicText(topic);
    if (state === 'moved') yield { kind: 'retryTopics', what: `${what}, as ${as}`, fate: 'carried' };
    else if (state === 'notBegun') {
      yield left(
        'retryTopics',
        what,
        'its own move has not begun',
        'wait for it; isthmus check says if it is refused',
        true,
      );
    } else {
      const remedy = `give moves the entry ${topic}: { from: ${move.from}, to: ${move.to}, as: ${as} }`;
      yield left(
        'retryTopics',
        what,
        `clients look for its messages in ${as}, and no move takes them there`,
        remedy,
        true,
      );
    }
  }
}

const NAMED_PRODUCERS = 5;
/** The producers with which a consumer sends retries and dead letters. They never ask for their last id. */
const isOfConsumer = (producer: string) => producer.startsWith('persistent://') && isRetryTopic(producer);

export function* producerEntries(facts: Facts): Iterable<Entry> {
  if (facts.source.openTransactions > 0) {
    yield left(
      'transactions',
      'the messages of open transactions',
      'only the coordinator of the source can end a transaction, and until then the broker hides them and all later messages',
      'stop the producers that use transactions, and wait until each is committed or aborted',
      true,
    );
  }
  const named = namedProducers(facts);
  if (named === undefined) return;
  yield left(
    'sequenceIds',
    `the last sequence ids of named producers (${named})`,
    'no request sets them, because a broker learns them only from the sends of the producer itself. A producer that asks for its last id gets -1, and sends its messages again',
    'let each producer continue after the last id that it had on the source',
    true,
  );
}

/**
 * A broker that loads a topic takes the sequence ids of the copies for those of their producers. An effectively-once function derives
 * its ids from the positions of its input, which begin again on the destination. Switching deduplication off discards those ids.
 */
export function deduplicationFault(facts: Facts): Pick<Finding, 'what' | 'remedy'> | undefined {
  const { move, destination } = facts;
  const named = namedProducers(facts);
  const isOn =
    destination.deduplicating.length > 0 || levelsOf(policyNamed('deduplication'), destination).applied === true;
  if (named === undefined || !isOn) return undefined;
  const owner = destination.partitions === undefined ? `the namespace of ${move.as}` : move.as;
  return {
    what: `the destination deduplicates, so it would drop new messages of named producers whose sequence ids begin again, as those of a function do (${named})`,
    remedy: `switch deduplication off for ${owner} on ${move.to}, and on again after the cut-over`,
  };
}

/** Lists the producers that the source deduplicates, and that will have the same name on the destination. */
function namedProducers({ move, source, sequenceIds }: Facts): string | undefined {
  // A broker gives a producer without a name one like `CLUSTER-0-7`. The destination gives it another one.
  const clusters = [move.from, source.broker?.clusterName, valuesOf(source.namespace).replication_clusters].flat();
  const named = [...sequenceIds]
    .filter(([name]) => !clusters.includes(/^(.*)-\d+-\d+$/.exec(name)?.[1] ?? ''))
    .filter(([name]) => !isOfConsumer(name))
    .map(([name, id]) => `${name} is at ${id}`)
    .sort();
  if (named.length === 0) return undefined;
  const more = named.length > NAMED_PRODUCERS ? `, and ${named.length - NAMED_PRODUCERS} more` : '';
  return named.slice(0, NAMED_PRODUCERS).join(', ') + more;
}
