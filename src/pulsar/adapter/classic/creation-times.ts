/**
 * When a partition and its subscriptions were created. That request opens a ledger of each cursor, so its answer is kept while the
 * internal statistics show that it still holds.
 */
import type { ClassicPartition } from '../../classic/ports/index.js';
import { objectOf, type PulsarAdmin } from '../admin/index.js';
import { REPLICATOR, subscriptionOfCursor } from '../subscriptions/index.js';
import { required } from '../topic/index.js';

interface Known {
  /** A topic that was created again begins with another ledger. */
  readonly oldestLedger: bigint;
  /** By subscription: the broker's text of the time at which it has created or loaded the cursor, or has begun its present ledger. */
  readonly opened: ReadonlyMap<string, unknown>;
  readonly atMs: number;
  readonly subscribedAtMs: ReadonlyMap<string, number>;
}

export class CreationTimes {
  /** By the name of a partition. */
  private readonly known = new Map<string, Known>();

  constructor(
    private readonly admin: PulsarAdmin,
    private readonly cluster: string,
  ) {}

  /** `statistics` are the internal ones of the partition. */
  of(
    partition: string,
    oldestLedger: bigint,
    statistics: unknown,
  ): Pick<ClassicPartition, 'createdAtMs' | 'subscribedAtMs' | 'replicatingSinceMs'> {
    const cursors = Object.entries(objectOf(objectOf(statistics).cursors));
    const opened = new Map(
      cursors.map(([name, one]) => [subscriptionOfCursor(name), objectOf(one).lastLedgerSwitchTimestamp]),
    );
    const current = async (holds: (known: Known) => boolean) => {
      const before = this.known.get(partition);
      if (before !== undefined && holds(before)) return before;
      const known = { oldestLedger, opened, ...(await this.read(partition)) };
      this.known.set(partition, known);
      return known;
    };
    const subscribedAtMs = async (name: string) =>
      (await current((known) => known.opened.get(name) === opened.get(name))).subscribedAtMs.get(name);
    return {
      createdAtMs: async () => (await current((known) => known.oldestLedger === oldestLedger)).atMs,
      subscribedAtMs,
      replicatingSinceMs: (cluster) => subscribedAtMs(REPLICATOR + cluster),
    };
  }

  private async read(partition: string): Promise<Pick<Known, 'atMs' | 'subscribedAtMs'>> {
    const { atMs, cursors } = required(await this.admin.classic.creationTimes(partition), this.cluster);
    if (atMs === 0) throw new Error(`${this.cluster} no longer has ${partition}`);
    return { atMs, subscribedAtMs: new Map(Array.from(cursors, ([name, one]) => [subscriptionOfCursor(name), one])) };
  }
}
