/** The requests of one member to the coordinator of its group, in Kafka's classic protocol for consumers. */
import { assign, type Member } from '../decide/assignment.js';
import type { Address } from '../decide/layout.js';
import type { BrokerConnections, Request } from './broker-connections.js';
import type { Client } from './client.js';
import { CODES, KafkaRefusal } from './codes.js';
import { GROUP_REQUESTS } from './requests.js';

/** A join can take so long. */
export const REBALANCE_MS = 10_000;
/**
 * A member that is silent for a session loses its partitions. A broker refuses a session outside its limits, and shows
 * them only to administrators. So a member tries these in turn.
 */
const SESSIONS_MS = [
  10_000, 15_000, 20_000, 30_000, 45_000, 60_000, 120_000, 300_000, 1_800_000, 6_000, 3_000,
] as const;
/** With this type, Kafka's tools show the members and their partitions. */
const PROTOCOL_TYPE = 'consumer';

export interface Commit {
  readonly partition: number;
  /** It is -1 if the group has none. */
  readonly offset: bigint;
  /** The source of the window that has reached the offset. Kafka keeps it as the metadata of the commit. */
  readonly source: string;
}

export class Coordinator {
  readonly #client: Client;
  #address: Address | undefined;
  #memberId = '';
  #generation = -1;
  #refusedSessions = 0;

  constructor(
    readonly groupId: string,
    private readonly topic: string,
    private readonly connections: BrokerConnections,
    private readonly find: () => Promise<Address>,
  ) {
    this.#client = connections.client;
  }

  /** Returns the partitions of this member. `count` is part of its subscription, so a new count makes the group rebalance. */
  async join(count: number): Promise<readonly number[]> {
    const { groupId, topic } = this;
    const client = this.#client;
    const metadata = client.encodeConsumerProtocolSubscription({
      version: 0,
      topics: [topic],
      userData: Buffer.from(`${count}`),
    });
    // The names `a.b` and `c` give the same group id as `a` and `b.c`. Kafka refuses a member with another assignor.
    const assignor = `isthmus:${topic}`;
    const protocols = [{ name: assignor, metadata }];
    const sessionMs = SESSIONS_MS[this.#refusedSessions % SESSIONS_MS.length] ?? SESSIONS_MS[0];
    const { api } = client[GROUP_REQUESTS.JoinGroup];
    const joined = await this.#send((to) =>
      api.async(to, groupId, sessionMs, REBALANCE_MS, this.#memberId, null, PROTOCOL_TYPE, protocols),
    );
    this.#memberId = joined.memberId || this.#memberId;
    this.#check(joined.errorCode);
    this.#generation = joined.generationId;

    // Only the leader of the group gets the members.
    const members = joined.members.map(
      ({ memberId, metadata }): Member => ({
        memberId,
        partitions: Number(client.decodeConsumerProtocolSubscription(metadata).userData.toString()),
      }),
    );
    const assignments = Array.from(assign(members), ([memberId, partitions]) => ({
      memberId,
      assignment: client.encodeConsumerProtocolAssignment({ version: 0, assignedPartitions: [{ topic, partitions }] }),
    }));
    const synced = await this.#send((to) =>
      client[GROUP_REQUESTS.SyncGroup].api.async(
        to,
        groupId,
        this.#generation,
        this.#memberId,
        null,
        PROTOCOL_TYPE,
        assignor,
        assignments,
      ),
    );
    this.#check(synced.errorCode);
    return client.decodeConsumerProtocolAssignment(synced.assignment).assignedPartitions[0]?.partitions ?? [];
  }

  async heartbeat(): Promise<void> {
    const { api } = this.#client[GROUP_REQUESTS.Heartbeat];
    const { errorCode } = await this.#send((to) => api.async(to, this.groupId, this.#generation, this.#memberId, null));
    this.#check(errorCode);
  }

  async commit(commits: readonly Commit[]): Promise<void> {
    const { api } = this.#client[GROUP_REQUESTS.OffsetCommit];
    const partitions = commits.map(({ partition, offset, source }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedMetadata: source,
      committedLeaderEpoch: -1,
    }));
    const request = [{ name: this.topic, partitions }];
    const { topics } = await this.#send((to) =>
      api.async(to, this.groupId, this.#generation, this.#memberId, null, request),
    );
    for (const { errorCode } of topics[0]?.partitions ?? []) this.#check(errorCode);
  }

  async committed(partitionIndexes: number[]): Promise<Commit[]> {
    const { api } = this.#client[GROUP_REQUESTS.OffsetFetch];
    const request = [{ groupId: this.groupId, topics: [{ name: this.topic, partitionIndexes }] }];
    const { topics } = await this.#send((to) => api.async(to, request, false));
    return (topics[0]?.partitions ?? []).map(({ errorCode, partitionIndex, committedOffset, metadata }) => {
      this.#check(errorCode);
      return { partition: partitionIndex, offset: committedOffset, source: metadata ?? '' };
    });
  }

  async leave(): Promise<void> {
    const memberId = this.#memberId;
    if (memberId !== '')
      await this.#send((to) => this.#client[GROUP_REQUESTS.LeaveGroup].api.async(to, this.groupId, [{ memberId }]));
  }

  async #send<Response>(request: Request<Response>): Promise<Response> {
    try {
      this.#address ??= await this.find();
      return await this.connections.send(this.#address, request);
    } catch (error) {
      this.#address = undefined;
      throw error;
    }
  }

  #check(errorCode: number): void {
    if (errorCode === CODES.none) return;
    if (errorCode === CODES.invalidSessionTimeout) this.#refusedSessions++;
    if (errorCode === CODES.unknownMember) this.#memberId = '';
    if (errorCode === CODES.notCoordinator || errorCode === CODES.coordinatorNotAvailable) this.#address = undefined;
    throw new KafkaRefusal(this.#client, errorCode);
  }
}
