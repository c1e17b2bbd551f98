/** The requests that any broker can serve. */
import { type Address, nameOf, type TopicLayout } from '../decide/layout.js';
import type { KafkaClientOptions } from '../types.js';
import type { Client } from './client.js';
import { CODES, Refusal } from './codes.js';
import type { Connections, Request } from './connections.js';
import { firstResponse } from './first-response.js';

const GROUP_KEY_TYPE = 0;

export class Cluster {
  readonly #client: Client;
  readonly #bootstrap: readonly Address[];
  #discovered: readonly Address[] = [];
  #turn = 0;

  constructor(
    private readonly connections: Connections,
    options: KafkaClientOptions,
  ) {
    this.#client = connections.client;
    this.#bootstrap = options.bootstrapBrokers.map((broker) => this.#client.parseBroker(broker));
  }

  /** Throws unless the brokers fetch by topic id. That is the newest request of the adapter. */
  async checkVersion(): Promise<void> {
    const { apiVersionsV1, fetchV13 } = this.#client;
    const { apiKeys } = await this.#askAny((to) => apiVersionsV1.api.async(to, '', ''));
    const highest = apiKeys.find(({ apiKey }) => apiKey === fetchV13.api.key)?.maxVersion ?? 0;
    if (highest < fetchV13.api.version)
      throw new Error(`the broker has Fetch up to version ${highest}: it needs version 13, as in Kafka 3.1 or later`);
  }

  /** It never creates the topic. */
  async describe(topic: string): Promise<TopicLayout> {
    const { brokers, topics } = await this.#askAny((to) =>
      this.#client.metadataV12.api.async(to, [topic], false, false),
    );
    const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    this.#discovered = [...addresses.values()];
    const [found] = topics;
    if (found?.errorCode !== CODES.none) throw new Refusal(this.#client, found?.errorCode ?? CODES.unknownTopic);
    const leaders = found.partitions
      .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId, leaderEpoch }) => ({ address: addresses.get(leaderId), epoch: leaderEpoch }));
    return { topicId: found.topicId, leaders };
  }

  async isDeleted(topicId: string): Promise<boolean> {
    const { topics } = await this.#askAny((to) => this.#client.metadataV12.api.async(to, [{ topicId }], false, false));
    return topics[0]?.errorCode === CODES.unknownTopicId;
  }

  async coordinatorOf(groupId: string): Promise<Address> {
    const { coordinators } = await this.#askAny((to) =>
      this.#client.findCoordinatorV4.api.async(to, GROUP_KEY_TYPE, [groupId]),
    );
    const [found] = coordinators;
    if (found?.errorCode !== CODES.none)
      throw new Refusal(this.#client, found?.errorCode ?? CODES.coordinatorNotAvailable);
    return { host: found.host, port: found.port };
  }

  /** Begins with another broker each time, so that a broker with old metadata cannot hide a change. */
  #askAny<Response>(request: Request<Response>): Promise<Response> {
    const first = this.#turn++ % Math.max(1, this.#discovered.length);
    const all = [...this.#discovered.slice(first), ...this.#discovered, ...this.#bootstrap];
    const distinct = new Map(all.map((address) => [nameOf(address), address]));
    return firstResponse(Array.from(distinct.values(), (address) => () => this.connections.send(address, request)));
  }
}
