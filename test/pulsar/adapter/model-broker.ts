/**
 * The model of a broker from `test/world`, for tests that give a `PulsarClient` to a part of the adapter. The model's clock stands
 * still, so it expires, trims and compacts nothing by itself.
 */
import type { EntryPosition, PulsarClient, Refusal } from '../../../src/pulsar/adapter/protocol/index.js';
import { Broker } from '../../world/broker/broker.js';
import { type Entry, type Policies, partsOf } from '../../world/broker/disk.js';
import { readEntry } from '../../world/broker/entries.js';
import { toMessageId } from '../../world/broker/position.js';
import type { Topic } from '../../world/broker/topic.js';
import { Loop } from '../../world/machine/loop.js';
import { type Later, modelClient } from './model-client.js';

const SETTINGS = { entriesPerLedger: 50_000, checkMs: 60_000, workMs: 1, hasSuperUser: true };

export class ModelBroker {
  readonly model = new Broker(new Loop(1), 'a', SETTINGS);
  /** The errors that clients get for their next subscribe requests, which then do not reach the broker. */
  readonly refusals: Refusal[] = [];
  /** The deliveries to clients that wait for the end of a silence. */
  private withheld: (() => void)[] | undefined;
  /** For each consumer that the broker has forgotten, the function that tells it of the end. */
  private readonly forgotten: (() => void)[] = [];

  /** On a virtual clock, pass `queueMicrotask`, so that answers take no time. */
  constructor(private readonly later: Later = (task) => setImmediate(task)) {
    this.model.soon = (run) => void later(run);
  }

  /** While this is true, the broker works, but nothing that it sends arrives. */
  set isSilent(isSilent: boolean) {
    const { withheld = [] } = this;
    this.withheld = isSilent ? withheld : undefined;
    if (!isSilent) for (const task of withheld) this.later(task);
  }

  client(now?: () => number): PulsarClient {
    const client = modelClient(this.model, (task) => this.withheld?.push(task) ?? this.later(task), now);
    return {
      ...client,
      subscribe: async (options, events) => this.refusals.shift() ?? client.subscribe(options, events),
    };
  }

  /** Cuts the connection of a client. It can connect again. */
  cut(client: PulsarClient): void {
    void client.close();
  }

  create(topic: string): void {
    this.model.createTopic(topic);
  }

  /** Loads a topic if necessary. An unload ends the returned object. */
  topic(name: string): Topic {
    const topic = this.model.topic(name);
    if (topic === undefined) throw new Error(`no topic ${name}`);
    return topic;
  }

  /** Changes policies of the namespace of a topic. */
  setPolicies(topic: string, policies: Policies): void {
    const { namespaces } = this.model.disk;
    const { namespace } = partsOf(topic);
    namespaces.set(namespace, { ...namespaces.get(namespace), ...policies });
  }

  /** Lets the namespace of a topic keep acknowledged entries for ever, or not at all. */
  retain(topic: string, retains = true): void {
    const limit = retains ? -1 : 0;
    this.setPolicies(topic, { retention: { retentionTimeInMinutes: limit, retentionSizeInMB: limit } });
  }

  append(topic: string, bytes: Uint8Array): EntryPosition {
    return toMessageId(this.topic(topic).append(readEntry(bytes)).position);
  }

  /** As on a real broker, `append` can still add the entries whose writes were in flight. */
  seal(topic: string, tellsForgottenConsumers = false): void {
    this.topic(topic).terminate();
    if (tellsForgottenConsumers) for (const tellEnd of this.forgotten.splice(0)) tellEnd();
  }

  compact(topic: string): void {
    this.topic(topic).compact();
  }

  /** Closes the clients of a topic, and loads it again with a new ledger. */
  unload(topic: string): void {
    this.model.unload(topic);
    this.topic(topic);
  }

  /** Acknowledges all entries: for the subscriptions, as an operator does, or also for the readers, as a time to live does. */
  discard(topic: string, by: 'operator' | 'timeToLive'): void {
    const { subscriptions, ledgers } = this.topic(topic);
    for (const one of subscriptions.values())
      if (one.isDurable || by === 'timeToLive') one.acknowledgeUpTo(ledgers.last, by);
  }

  /** Stops serving the consumers that are open now, as Pulsar sometimes does. */
  forgetConsumers(topic: string): void {
    for (const subscription of this.topic(topic).subscriptions.values()) {
      for (const consumer of subscription.consumers) {
        Object.defineProperty(consumer, 'permits', { get: () => 0, set: () => undefined });
        this.forgotten.push(consumer.onEndOfTopic);
        consumer.onEndOfTopic = () => undefined;
      }
    }
  }

  keys(topic: string): (string | undefined)[] {
    return this.compacted(topic).map(({ key }) => key);
  }

  entries(topic: string): Uint8Array[] {
    return this.compacted(topic).map(({ bytes }) => bytes);
  }

  subscribe(topic: string, subscription: string): void {
    this.topic(topic).subscribe(subscription, 'earliest');
  }

  has(topic: string, subscription: string): boolean {
    return this.topic(topic).subscriptions.has(subscription);
  }

  unsubscribe(topic: string, subscription: string): void {
    this.topic(topic).unsubscribe(subscription);
  }

  /** All entries count for a subscription that does not exist. */
  backlog(topic: string, subscription: string): number {
    const { subscriptions, ledgers } = this.topic(topic);
    return subscriptions.get(subscription)?.backlog ?? ledgers.entries.length;
  }

  /** What a reader of the compacted view gets. */
  private compacted(topic: string): Entry[] {
    const { stored, ledgers } = this.topic(topic);
    const { horizon = 0, entries = [] } = stored.compacted ?? {};
    return [...entries, ...ledgers.entries.filter(({ position }) => position > horizon)];
  }
}
