/** The requests to one broker about the partitions that it leads. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { PartitionRequest } from '../decide/fetch-session.js';
import type { Address } from '../decide/layout.js';
import type { BrokerConnections } from './broker-connections.js';
import { CODES, KafkaRefusal } from './codes.js';
import { fetchFrom, type PartitionResponse, READ_UNCOMMITTED } from './fetch.js';
import { FetchPoller } from './fetch-poller.js';
import { TOPIC_REQUESTS } from './requests.js';

/** The replica id of a consumer. */
const CONSUMER = -1;

/** A broker refuses a request with another epoch than its own, so no response comes from a former leader. */
export interface Led {
  readonly partitionIndex: number;
  readonly currentLeaderEpoch: number;
}

type Offsets = ReadonlyMap<number, { readonly errorCode: number; readonly offset: bigint }>;

export class Broker {
  readonly #poller: FetchPoller;
  /** By timestamp and isolation level, the lookups of this turn. They share a request. */
  readonly #lookups = new Map<string, { readonly partitions: Map<number, Led>; readonly offsets: Promise<Offsets> }>();

  constructor(
    private readonly address: Address,
    private readonly topic: { readonly name: string; readonly id: string },
    private readonly connections: BrokerConnections,
    forFetches: BrokerConnections,
  ) {
    this.#poller = new FetchPoller(fetchFrom(forFetches, address, topic.id), forFetches.requestTimeoutMs);
  }

  /** Returns undefined if no record has come for a few seconds. */
  async fetch(request: PartitionRequest): Promise<PartitionResponse | 'outOfRange' | undefined> {
    const response = await this.#poller.read(request);
    if (response?.errorCode === CODES.offsetOutOfRange) return 'outOfRange';
    return response && this.#checked(response);
  }

  async offsetAt(partition: Led, timestamp: bigint, isolation = READ_UNCOMMITTED): Promise<bigint> {
    const key = `${timestamp} ${isolation}`;
    let lookup = this.#lookups.get(key);
    if (lookup === undefined) {
      const partitions = new Map<number, Led>();
      const offsets = nextTurn().then(() => {
        this.#lookups.delete(key);
        return this.#listOffsets(partitions, timestamp, isolation);
      });
      lookup = { partitions, offsets };
      this.#lookups.set(key, lookup);
    }
    lookup.partitions.set(partition.partitionIndex, partition);
    return this.#checked((await lookup.offsets).get(partition.partitionIndex)).offset;
  }

  /** The offset at which the first epoch after this one begins. */
  async endOfEpoch(partition: Led, leaderEpoch: number): Promise<bigint> {
    const { api } = this.connections.client[TOPIC_REQUESTS.OffsetForLeaderEpoch];
    const request = [{ name: this.topic.name, partitions: [{ ...partition, leaderEpoch }] }];
    const { topics } = await this.connections.send(this.address, (to) => api.async(to, CONSUMER, request));
    return this.#checked(topics[0]?.partitions[0]).endOffset;
  }

  async #listOffsets(partitions: ReadonlyMap<number, Led>, timestamp: bigint, isolation: number): Promise<Offsets> {
    const { api } = this.connections.client[TOPIC_REQUESTS.ListOffsets];
    const request = [
      { name: this.topic.name, partitions: Array.from(partitions.values(), (one) => ({ ...one, timestamp })) },
    ];
    const { topics } = await this.connections.send(this.address, (to) => api.async(to, CONSUMER, isolation, request));
    return new Map(topics[0]?.partitions.map((one) => [one.partitionIndex, one]));
  }

  #checked<Response extends { readonly errorCode: number }>(response: Response | undefined): Response {
    if (response?.errorCode === CODES.none) return response;
    throw new KafkaRefusal(this.connections.client, response?.errorCode ?? CODES.unknownTopic);
  }
}
