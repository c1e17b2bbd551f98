/** Describes what brokers store as a set of lines. They have no times and no random ids, so that two runs can be compared. */
import type { Broker } from '../world/broker/broker.js';
import type { StoredTopic } from '../world/broker/disk.js';

const STATE_NAMESPACE = 'public/isthmus';
/** Marks the facts that are isthmus's own records and locks. An unfinished command may leave other ones than a finished one. */
export const OWN = '(own)';

export function factsOf(brokers: readonly Broker[]): Set<string> {
  const lines = brokers.flatMap((broker) => Array.from(brokerFacts(broker), (fact) => `${broker.name}: ${fact}`));
  return new Set(lines.map(withoutTimes));
}

export function withoutTimes(text: string): string {
  return text.replace(/[\da-f]{8}-[\da-f-]{27}|\b\d{13}(\.\d+)?|\d{4}-[\d-]+T[\d:.]+Z/g, '_');
}

function* brokerFacts(broker: Broker): Iterable<string> {
  const { disk } = broker;
  for (const table of ['namespaces', 'topicPolicies', 'properties', 'rights', 'schemas'] as const) {
    for (const [name, values] of disk[table]) {
      if (name.startsWith(STATE_NAMESPACE)) continue;
      for (const [key, value] of Object.entries(values))
        if (value !== undefined) yield `${table} of ${name}: ${key} is ${JSON.stringify(value)}`;
    }
  }
  for (const [name, { autoScalePolicy, subscriptions }] of disk.scalables) {
    for (const [key, value] of Object.entries(autoScalePolicy ?? {})) yield `${name} scales with ${key} ${value}`;
    for (const subscription of subscriptions.keys()) yield* subscriptionFact(name, subscription);
  }
  for (const [name, stored] of disk.topics)
    yield* name.includes(STATE_NAMESPACE) ? recordFacts(stored) : topicFacts(broker, name, stored);
}

function* topicFacts(broker: Broker, name: string, stored: StoredTopic): Iterable<string> {
  const loaded = broker.loaded.get(name);
  yield `${name} exists`;
  if (stored.terminatedAt !== undefined) yield `${name} is terminated`;
  if (loaded?.producers.isLocked) yield `${OWN} ${name} is fenced`;
  const messages = new Map<string, number>();
  for (const { position, payloads, isMarker } of stored.ledgers.flatMap(({ entries }) => entries)) {
    if (isMarker) continue;
    let text = payloads.join().slice(0, 20);
    while (messages.has(text)) text += ' again';
    messages.set(text, position);
    yield `${name} stores ${text}`;
  }
  for (const [subscription, cursor] of stored.cursors) {
    if (subscription.startsWith('pulsar.repl')) continue;
    yield* subscriptionFact(name, subscription);
    for (const value of Object.values(stored.subscriptionProperties?.get(subscription) ?? {}))
      yield `${OWN} ${subscription} of ${name}: ${decisionsIn(value)}`;
    if (subscription.startsWith('isthmus')) continue;
    const { markDelete, later } = loaded?.subscriptions.get(subscription)?.cursor ?? cursor;
    for (const [text, position] of messages)
      if (position <= markDelete || later.get(position) === 0n)
        yield `${subscription} of ${name} has acknowledged ${text}`;
  }
}

/** A replicator releases and renews its pin by itself. */
function subscriptionFact(topic: string, name: string): string[] {
  if (name.startsWith('isthmus.pin')) return [];
  return [`${name.startsWith('isthmus') ? `${OWN} ` : ''}${topic} has the subscription ${name}`];
}

function* recordFacts({ compacted, ledgers }: StoredTopic): Iterable<string> {
  const entries = [...(compacted?.entries ?? []), ...ledgers.flatMap((ledger) => ledger.entries)];
  for (const [key, value] of new Map(entries.map(({ key = '', payloads }) => [key, payloads[0]])))
    if (value && /^(roles|pause|audit)\||\|(begun|cutover)$/.test(key))
      yield `${OWN} record ${key}: ${decisionsIn(value)}`;
}

/** The roles and the stage in a stored record, without its positions and counters. */
function decisionsIn(json: string): string {
  return json.match(/"(active|stage)":"\w+"|"mirrors":\[[^\]]*\]|"(mirror|isCreated)"/g)?.join() ?? '';
}
