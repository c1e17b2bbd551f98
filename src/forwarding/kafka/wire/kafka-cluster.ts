/** The requests that any broker can serve. */
import { type Address, nameOf, type TopicLayout } from '../decide/layout.js';
import type { KafkaClientOptions } from '../types.js';
import type { BrokerConnections, Request } from './broker-connections.js';
import type { Client } from './client.js';
import { CODES, KafkaRefusal } from './codes.js';
import { firstResponse } from './first-response.js';
import { checkVersions, GROUP_REQUESTS, TOPIC_REQUESTS } from './requests.js';

const GROUP_KEY_TYPE = 0;
const TOPIC_RESOURCE_TYPE = 2;
const NO_TOPIC_ID = '00000000-0000-0000-0000-000000000000';

export class KafkaCluster {
  readonly #client: Client;
  readonly #bootstrap: readonly Address[];
  #discovered: readonly Address[] = [];
  #turn = 0;

  constructor(
    private readonly connections: BrokerConnections,
    options: KafkaClientOptions,
  ) {
    this.#client = connections.client;
    this.#bootstrap = options.bootstrapBrokers.map((broker) => this.#client.parseBroker(broker));
  }

  async checkVersions(hasGroup: boolean): Promise<void> {
    const { errorCode, apiKeys } = await this.#askAny((to) => this.#client.apiVersionsV0.api.async(to, '', ''));
    if (errorCode !== CODES.none) throw new KafkaRefusal(this.#client, errorCode);
    checkVersions(this.#client, apiKeys, hasGroup);
  }

  /** It never creates the topic. */
  async describe(topic: string): Promise<TopicLayout> {
    const { clusterId, brokers, topics } = await this.#askAny((to) =>
      this.#client[TOPIC_REQUESTS.Metadata].api.async(to, [topic], false, false),
    );
    const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    this.#discovered = [...addresses.values()];
    const [found] = topics;
    if (found?.errorCode !== CODES.none) throw new KafkaRefusal(this.#client, found?.errorCode ?? CODES.unknownTopic);
    const { topicId } = found;
    if (topicId === NO_TOPIC_ID)
      throw new Error('the topic has no id: the brokers need an inter.broker.protocol.version of 2.8 or later');
    const leaders = found.partitions
      .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
      .map(({ leaderId, leaderEpoch }) => ({ address: addresses.get(leaderId), epoch: leaderEpoch }));
    // If a service names no cluster, each new topic id counts as another cluster.
    return { clusterId: clusterId || topicId, topicId, leaders };
  }

  async isAbsent(topicId: string): Promise<boolean> {
    const { topics } = await this.#askAny((to) =>
      this.#client[TOPIC_REQUESTS.Metadata].api.async(to, [{ topicId }], false, false),
    );
    return topics[0]?.errorCode === CODES.unknownTopicId;
  }

  /** The copy does not depend on this request, so the opening checks neither its version nor its privilege. */
  async deleteRetentionMs(topic: string): Promise<number> {
    const setting = 'delete.retention.ms';
    const { results } = await this.#askAny((to) =>
      this.#client.describeConfigsV1.api.async(to, [
        { resourceType: TOPIC_RESOURCE_TYPE, resourceName: topic, configurationKeys: [setting] },
      ]),
    );
    const value = results[0]?.configs.find(({ name }) => name === setting)?.value;
    if (!value) throw new Error(`the broker does not show ${setting}`);
    return Number(value);
  }

  async coordinatorOf(groupId: string): Promise<Address> {
    const { coordinators } = await this.#askAny((to) =>
      this.#client[GROUP_REQUESTS.FindCoordinator].api.async(to, GROUP_KEY_TYPE, [groupId]),
    );
    const [found] = coordinators;
    if (found?.errorCode !== CODES.none)
      throw new KafkaRefusal(this.#client, found?.errorCode ?? CODES.coordinatorNotAvailable);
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
