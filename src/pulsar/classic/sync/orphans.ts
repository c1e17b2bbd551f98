/** Deletes a mirror whose original was deleted. That only tidies up: quota-relief.ts keeps it from blocking a producer meanwhile. */

import { allEnded } from '../../../platform/index.js';
import { judgeLoss, mirrorFactsOf } from '../../../supervisor/core/subscriptions/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { isDeletionDue, nextOriginal, type OriginalState, type TopicReading, UNEXPLAINED } from '../decide/index.js';
import { type Partitions, sideOf } from './cluster-view.js';
import type { StandbyDirection } from './direction.js';
import type { Roles } from './roles.js';

export interface OrphansOptions {
  readonly onDeleted: (subscription: string, from: string, to: string, entries: number) => void;
  readonly clock: Clock;
}

export class Orphans {
  private readonly originals = new Map<string, OriginalState>();

  constructor(
    private readonly direction: StandbyDirection,
    private readonly roles: Roles,
    private readonly options: OrphansOptions,
  ) {}

  willDelete(name: string): boolean {
    const { from, to } = this.direction;
    if (this.originals.get(name)?.state !== 'deleted') return false;
    return judgeLoss({ type: 'deletion', ...mirrorFactsOf(this.roles.signsOf(from, to, name)) }) === 'allowed';
  }

  forget(name: string): void {
    this.originals.delete(name);
  }

  /** Call this before each round, because the original can go while its mirror is created. It uses the readings that the follower has made anyway. */
  async follow(name: string): Promise<void> {
    const { from, to } = this.direction;
    const { clock, onDeleted } = this.options;
    if (to.of(name).exists && !to.of(name).role?.isCreated) return this.forget(name);
    if (from.partitions === undefined || (from.failure ?? from.omission) !== undefined) return;
    const reading = await readingOf(from.cluster, name, from.partitions);
    const original = nextOriginal(this.originals.get(name) ?? UNEXPLAINED, reading, clock.now());
    this.originals.set(name, original);
    if (!isDeletionDue(original, clock.now()) || !this.willDelete(name)) return;
    // Only the statistics show a consumer that has come since the last reading.
    await to.readStatistics();
    if (!this.willDelete(name)) return;
    const { backlog } = to.of(name);
    await to.topic.remove(name);
    this.forget(name);
    onDeleted(name, from.cluster, to.cluster, backlog);
  }
}

async function readingOf(cluster: string, name: string, partitions: Partitions): Promise<TopicReading> {
  const all = Array.from(partitions, async ([id, one]) => {
    const reading = {
      hasSubscription: one.acknowledged.has(name),
      createdAtMs: await one.createdAtMs(),
      newestLedger: one.newestLedgerBegan && `${one.newestLedger} ${one.newestLedgerBegan}`,
      ...sideOf(cluster, name, one),
    };
    return [id, reading] as const;
  });
  return new Map(await allEnded(all));
}
