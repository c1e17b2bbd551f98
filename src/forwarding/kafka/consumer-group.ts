/**
 * Keeps a process in its consumer group. The group only spares work: two processes that copy one partition store each record once. So
 * a member keeps its partitions during a rebalance, and while it cannot reach the coordinator.
 */
import { messageOf } from '../../modules/errors.js';
import { sleepOrAbort, systemClock } from '../../platform/index.js';
import type { ShardStatus } from '../core/index.js';
import { offsetOf, parseSource } from './decide/positions.js';
import { CODES, KafkaRefusal } from './wire/codes.js';
import type { Commit, Coordinator } from './wire/coordinator.js';
import type { Leaders } from './wire/leaders.js';

const HEARTBEAT_MS = 1_000;
const RETRY_MS = 200;
/** A healthy cluster gives these codes while a group forms or moves. They are reported only if they last for so many attempts. */
const QUIET_ATTEMPTS = 50;
const USUAL: readonly number[] = [
  CODES.memberIdRequired,
  CODES.invalidSessionTimeout,
  CODES.rebalanceInProgress,
  CODES.illegalGeneration,
  CODES.unknownMember,
  CODES.coordinatorLoading,
  CODES.coordinatorNotAvailable,
  CODES.notCoordinator,
];

export class ConsumerGroup {
  #partitions: readonly number[] | undefined;
  /** The number of partitions with which this member has joined. It is undefined if the member must join again. */
  #joinedWith: number | undefined;
  #confirmed: readonly ShardStatus[] = [];
  /** The committed positions, by source. It is undefined after a join. */
  #committed: ReadonlyMap<string, bigint | undefined> | undefined;
  #running: Promise<void> | undefined;

  constructor(
    private readonly coordinator: Coordinator,
    private readonly leaders: Pick<Leaders, 'layout' | 'refresh'>,
    private readonly onFailure: (error: Error) => void,
    private readonly closed: AbortSignal,
  ) {}

  /** It is undefined until the first assignment. */
  get partitions(): readonly number[] | undefined {
    return this.#partitions;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  /** Sets the offsets for the next commit. No copy ever starts from them. */
  confirm(shards: readonly ShardStatus[]): void {
    this.#confirmed = shards;
  }

  async leave(): Promise<void> {
    await this.#commit().finally(() => this.coordinator.leave());
  }

  async #run(): Promise<void> {
    let failures = 0;
    while (!this.closed.aborted) {
      let pauseMs = HEARTBEAT_MS;
      try {
        await this.#stayMember();
        await this.#commit();
        failures = 0;
      } catch (error) {
        failures++;
        if (error instanceof KafkaRefusal && USUAL.includes(error.errorCode) && failures < QUIET_ATTEMPTS)
          pauseMs = RETRY_MS;
        else this.onFailure(new Error(`group ${this.coordinator.groupId}: ${messageOf(error)}`));
      }
      await sleepOrAbort(systemClock, pauseMs, this.closed);
    }
  }

  async #stayMember(): Promise<void> {
    const count = this.leaders.layout.leaders.length;
    const isMember = this.#joinedWith === count;
    this.#joinedWith = undefined;
    if (isMember) await this.coordinator.heartbeat();
    else {
      this.#partitions = await this.coordinator.join(count);
      this.#committed = undefined;
    }
    this.#joinedWith = count;
  }

  async #commit(): Promise<void> {
    // A join can have reached another cluster, whose group has the offsets that the user needs for `restartAt`.
    if (this.#committed === undefined && this.#partitions !== undefined) await this.leaders.refresh();
    const shards = this.#confirmed;
    const own = new Set(this.#partitions);
    const changed = shards.flatMap(({ source, confirmed }): Commit[] => {
      if (confirmed === undefined || confirmed === this.#committed?.get(source)) return [];
      const id = parseSource(source);
      if (id?.topicId !== this.leaders.layout.topicId || !own.has(id.partition)) return [];
      return [{ partition: id.partition, offset: offsetOf(confirmed) + 1n, source }];
    });
    if (changed.length > 0) await this.coordinator.commit(changed);
    this.#committed = new Map(shards.map(({ source, confirmed }) => [source, confirmed]));
  }
}
