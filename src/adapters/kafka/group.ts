/**
 * Keeps a process in its consumer group. The group only spares work: two processes that copy one partition store each record once. So
 * a member keeps its partitions during a rebalance, and while it cannot reach the coordinator.
 */
import { messageOf } from '../../modules/errors.js';
import { sleepOrAbort, systemClock } from '../../platform/index.js';
import { CODES, Refusal } from './wire/codes.js';
import type { Coordinator } from './wire/coordinator.js';

const HEARTBEAT_MS = 1_000;
const RETRY_MS = 200;
/** A healthy cluster gives these codes while a group forms or moves. They are reported only if they last for so many attempts. */
const QUIET_ATTEMPTS = 50;
const USUAL: readonly number[] = [
  CODES.memberIdRequired,
  CODES.rebalanceInProgress,
  CODES.illegalGeneration,
  CODES.unknownMember,
  CODES.coordinatorLoading,
  CODES.coordinatorNotAvailable,
  CODES.notCoordinator,
];

export class Group {
  #partitions: readonly number[] | undefined;
  /** The number of partitions with which this member has joined. It is undefined if the member must join again. */
  #joinedWith: number | undefined;
  #confirmed: ReadonlyMap<number, bigint> = new Map();
  #committed: ReadonlyMap<number, bigint> = new Map();
  #running: Promise<void> | undefined;

  constructor(
    private readonly coordinator: Coordinator,
    private readonly countPartitions: () => number,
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

  /** Sets the offsets for the next commit. They are for lag monitors, and are never read. */
  confirm(offsets: ReadonlyMap<number, bigint>): void {
    this.#confirmed = offsets;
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
        if (error instanceof Refusal && USUAL.includes(error.errorCode) && failures < QUIET_ATTEMPTS)
          pauseMs = RETRY_MS;
        else this.onFailure(new Error(`group ${this.coordinator.groupId}: ${messageOf(error)}`));
      }
      await sleepOrAbort(systemClock, pauseMs, this.closed);
    }
  }

  async #stayMember(): Promise<void> {
    const count = this.countPartitions();
    const isMember = this.#joinedWith === count;
    this.#joinedWith = undefined;
    if (isMember) await this.coordinator.heartbeat();
    else {
      this.#partitions = await this.coordinator.join(count);
      this.#committed = new Map();
    }
    this.#joinedWith = count;
  }

  async #commit(): Promise<void> {
    const confirmed = this.#confirmed;
    const own = new Set(this.#partitions);
    const changed = [...confirmed].filter(
      ([partition, offset]) => own.has(partition) && this.#committed.get(partition) !== offset,
    );
    if (changed.length > 0) await this.coordinator.commit(changed);
    this.#committed = confirmed;
  }
}
