/** Reads what the replicators to the active cluster have done, for the messages whose copies that cluster may have deleted. */
import { isAfter } from '../../../modules/entry/index.js';
import { allEnded, orUndefined } from '../../../platform/index.js';
import {
  type ClassicPlan,
  endOfCount,
  type Receipts,
  type SendCount,
  type Sender,
  sendCountOf,
} from '../decide/index.js';
import type { ClusterView, Partitions } from './cluster-view.js';

interface Ends {
  readonly from: ClusterView;
  readonly to: ClusterView;
}

/** See `Snapshot`. */
interface Origins {
  readonly earlier: ReadonlyMap<string, Partitions | undefined>;
  readonly silent: ReadonlySet<string>;
}

type Progress = Pick<ClassicPlan, 'lastOwn' | 'firstUndecided'> & { readonly name: string; readonly partition: number };

/** Returns the `sinceMs` of `Receipts`. A third cluster that does not answer must not stop the syncing of the others. */
export async function replicatorsTo(
  { from, to }: Ends,
  partition: number,
  origins: Iterable<string>,
  { earlier, silent }: Origins,
): Promise<Receipts['sinceMs']> {
  const sinceMs = new Map<string, number>();
  for (const origin of origins) {
    const there = earlier.get(origin)?.get(partition);
    if (there === undefined || silent.has(origin)) continue;
    const read = async () =>
      there.replicated.has(from.cluster) ? there.replicatingSinceMs(from.cluster) : Number.POSITIVE_INFINITY;
    const atMs = await (origin === to.cluster ? read() : orUndefined(read));
    if (atMs !== undefined) sinceMs.set(origin, atMs);
  }
  return sinceMs;
}

export async function receiptsOf(
  { from, to }: Ends,
  { name, partition, origins }: { name: string; partition: number; origins: ReadonlySet<string> },
  snapshot: Origins,
): Promise<Receipts> {
  const sinceMs = await replicatorsTo({ from, to }, partition, origins, snapshot);
  const senders = origins.has(to.cluster) ? await sendersOf({ from, to }, [partition]) : undefined;
  return { sinceMs, sender: senders?.get(partition), earlier: to.of(name).statistics.get(partition)?.sendCount };
}

/** Leaves out a partition whose broker does not count sends. */
async function sendersOf({ from, to }: Ends, ids: readonly number[]): Promise<ReadonlyMap<number, Sender>> {
  const counts = await allEnded(ids.map(async (id) => [id, await to.topic.sendsTo(id, from.cluster)] as const));
  const partitions = await to.topic.partitions(() => undefined);
  const senders = new Map<number, Sender>();
  for (const [id, sends] of counts) {
    const partition = partitions.get(id);
    if (sends !== undefined && partition !== undefined) senders.set(id, { ...partition, sends });
  }
  return senders;
}

/**
 * Keeps a recent count of sends with each mirror, so that the next process can check the sends since then.
 * A count replaces the stored one only when all messages before it are judged, because it says nothing about them.
 */
export class SendCounts {
  /** By subscription and partition: the counts that wait for that. */
  private waiting: ReadonlyMap<string, ReadonlyMap<number, SendCount>> = new Map();

  constructor(private readonly ends: Ends) {}

  /** Call this after the plans were applied, and their marks were stored. */
  async advance(all: ReadonlyMap<string, readonly Progress[]>): Promise<void> {
    const { from, to } = this.ends;
    const waiting = new Map<string, Map<number, SendCount>>();
    for (const [name, plans] of all) waiting.set(name, await this.storeJudged(name, plans));
    const due = [...all.values()]
      .flat()
      .filter((plan) => this.isOutdated(plan) && !waiting.get(plan.name)?.has(plan.partition));
    this.waiting = waiting;
    if (due.length === 0 || !to.sendsTo(from)) return;
    const senders = await sendersOf(this.ends, [...new Set(due.map(({ partition }) => partition))]);
    for (const { name, partition } of due) {
      const sender = senders.get(partition);
      if (sender !== undefined) waiting.get(name)?.set(partition, sendCountOf(from.cluster, sender));
    }
  }

  /**
   * Only the ledger of a count shows for sure whether the topic was loaded again, so a new ledger needs a new count. A count of 0 stays
   * right after a load.
   */
  private isOutdated({ name, partition, lastOwn }: Progress): boolean {
    const { from, to } = this.ends;
    const stored = to.of(name).statistics.get(partition)?.sendCount;
    if (stored?.to !== from.cluster) return true;
    const hasNewLedger = stored.ledgerId !== to.partitions?.get(partition)?.newestLedger;
    return isAfter(lastOwn, endOfCount(stored)) || (hasNewLedger && stored.sends > 0);
  }

  /** Returns the counts that go on waiting. */
  private async storeJudged(name: string, plans: readonly Progress[]): Promise<Map<number, SendCount>> {
    const waiting = new Map(this.waiting.get(name));
    const changes = new Map<number, { readonly sendCount: SendCount }>();
    for (const { partition, firstUndecided } of plans) {
      const sendCount = waiting.get(partition);
      if (sendCount === undefined || (firstUndecided && !isAfter(firstUndecided, endOfCount(sendCount)))) continue;
      changes.set(partition, { sendCount });
      waiting.delete(partition);
    }
    await this.ends.to.store(name, () => changes, this.ends.from);
    return waiting;
  }
}
