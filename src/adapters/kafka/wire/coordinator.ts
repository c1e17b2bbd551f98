/** The requests of one member to the coordinator of its group, in Kafka's classic protocol for consumers. */
import { assign, type Member } from '../decide/assignment.js';
import type { Address } from '../decide/layout.js';
import type { Client } from './client.js';
import { CODES, Refusal } from './codes.js';
import type { Connections, Request } from './connections.js';

/** A member that is silent for so long loses its partitions. A join can take as long. */
export const SESSION_MS = 10_000;
/** With this type, Kafka's tools show the members and their partitions. */
const PROTOCOL_TYPE = 'consumer';

export class Coordinator {
  readonly #client: Client;
  #address: Address | undefined;
  #memberId = '';
  #generation = -1;

  constructor(
    readonly groupId: string,
    private readonly topic: string,
    private readonly connections: Connections,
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
    const joined = await this.#send((to) =>
      client.joinGroupV7.api.async(to, groupId, SESSION_MS, SESSION_MS, this.#memberId, null, PROTOCOL_TYPE, protocols),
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
      client.syncGroupV5.api.async(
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
    const { api } = this.#client.heartbeatV4;
    const { errorCode } = await this.#send((to) => api.async(to, this.groupId, this.#generation, this.#memberId, null));
    this.#check(errorCode);
  }

  async commit(offsets: readonly (readonly [partition: number, offset: bigint])[]): Promise<void> {
    const { api } = this.#client.offsetCommitV8;
    const partitions = offsets.map(([partitionIndex, committedOffset]) => ({
      partitionIndex,
      committedOffset,
      committedLeaderEpoch: -1,
    }));
    const request = [{ name: this.topic, partitions }];
    const { topics } = await this.#send((to) =>
      api.async(to, this.groupId, this.#generation, this.#memberId, null, request),
    );
    for (const { errorCode } of topics[0]?.partitions ?? []) this.#check(errorCode);
  }

  async leave(): Promise<void> {
    const memberId = this.#memberId;
    if (memberId !== '')
      await this.#send((to) => this.#client.leaveGroupV4.api.async(to, this.groupId, [{ memberId }]));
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
    if (errorCode === CODES.unknownMember) this.#memberId = '';
    if (errorCode === CODES.notCoordinator || errorCode === CODES.coordinatorNotAvailable) this.#address = undefined;
    throw new Refusal(this.#client, errorCode);
  }
}
