/** Compares the subscriptions of a classic topic on two clusters, for the follower and for a switch. */

import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { allEnded } from '../../../platform/index.js';
import { type ClusterFacts, prefixOf } from '../../../supervisor/core/subscriptions/index.js';
import {
  type ClassicPlan,
  ClassicTransfer,
  entriesIn,
  isProcessed,
  laterMarks,
  type Marks,
  openOn,
  UNUSED,
} from '../decide/index.js';
import type { ClassicPartition } from '../ports/index.js';
import { type ClusterView, type Partitions, sideOf, type ViewOptions } from './cluster-view.js';
import { runReadings } from './reads.js';
import { receiptsOf } from './receipts.js';

export type Planned = ClassicPlan & { readonly name: string; readonly partition: number };

/** The partitions of the source, and by cluster those of the others, which were read before. */
export interface Snapshot {
  readonly sources: Partitions;
  readonly earlier: ReadonlyMap<string, Partitions | undefined>;
  /** The third clusters whose last request has failed. Their partitions are from before that. */
  readonly silent: ReadonlySet<string>;
  /** See `ClassicSide`. */
  readonly oldClusters: ReadonlySet<string>;
}

export class NotReplicated extends IsthmusError {}

export function sumOf<Name extends string>(all: readonly Record<Name, number>[], name: Name): number {
  return all.reduce((sum, one) => sum + one[name], 0);
}

export class StandbyDirection {
  /** By partition and subscription. */
  private transfers = new Map<number, ReadonlyMap<string, ClassicTransfer>>();

  constructor(
    readonly from: ClusterView,
    readonly to: ClusterView,
    readonly options: Pick<ViewOptions, 'signal' | 'isImpatient' | 'turns'>,
  ) {}

  /** Reads the destination first. The source then knows the original of every copy, unless it has deleted or forgotten it. */
  async snapshot(
    refresh: (view: ClusterView) => Promise<Partitions>,
    others: readonly ClusterView[],
  ): Promise<Snapshot> {
    const { from, to } = this;
    await refresh(to);
    const earlier = new Map([to, ...others].map(({ cluster, partitions }) => [cluster, partitions]));
    const sources = await refresh(from);
    const oldClusters = new Set([from, to, ...others].flatMap((one) => (one.lacksPositions ? one.cluster : [])));
    const silent = new Set(others.flatMap(({ cluster, failure }) => (failure === undefined ? [] : cluster)));
    if (from.sendsTo(to) || to.sendsTo(from)) return { sources, earlier, silent, oldClusters };
    const what = `Pulsar does not replicate the topic between clusters with the names ${from.cluster} and ${to.cluster}`;
    throw new NotReplicated('invalidOperation', what);
  }

  /** Changes nothing, and leaves out a partition that a cluster does not report. It costs only what is new since the last call. */
  async survey(names: readonly string[], snapshot: Snapshot, mayLackUpToMs?: number): Promise<void> {
    const { sources, earlier, oldClusters } = snapshot;
    const { from, to, options, transfers: before } = this;
    // A transfer that fails halfway cannot continue.
    this.transfers = new Map();
    const surveyPartition = async (id: number, here: ClassicPartition) => {
      const there = earlier.get(to.cluster)?.get(id);
      const sent = new Map<string, SourcePosition | undefined>();
      for (const [origin, partitions] of earlier) {
        const passed = partitions?.get(id)?.replicated.get(from.cluster);
        if (passed !== undefined) sent.set(origin, prefixOf(passed));
      }
      const replicated = prefixOf(here.replicated.get(to.cluster) ?? []);
      const { oldestLedger, newestLedgerBegan } = here;
      const receivers = [...here.replicated.keys()];
      const facts = {
        sent,
        receivers,
        replicated,
        oldestLedger,
        newestLedgerBegan,
        createdAtMs: await here.createdAtMs(),
      };
      const transfers = new Map<string, ClassicTransfer>();
      for (const name of names.filter((one) => there !== undefined && here.acknowledged.has(one))) {
        const { marks = {}, role } = to.of(name).statistics.get(id) ?? {};
        // The spreads come last, because V8 creates a new hidden class each time that a literal begins with one and adds to it.
        const source = { oldClusters, ...facts, ...sideOf(from.cluster, name, here) };
        const destination = {
          marks,
          oldClusters,
          isIncomplete: role?.isIncomplete,
          mayLackUpToMs,
          ...sideOf(to.cluster, name, there),
        };
        const originalAtMs = await here.subscribedAtMs(name);
        if (originalAtMs !== undefined) to.of(name).noteOriginal(id, source, originalAtMs);
        transfers.set(
          name,
          before.get(id)?.get(name)?.with(source, destination) ?? new ClassicTransfer(source, destination),
        );
      }
      await runReadings(
        [from.topic, to.topic],
        id,
        Array.from(transfers.values(), (one) => one.survey()),
        options,
      );
      for (const [name, transfer] of transfers) transfers.set(name, await this.confirmed(transfer, name, id, snapshot));
      this.transfers.set(id, transfers);
    };
    await allEnded(Array.from(sources, (one) => options.turns.run(() => surveyPartition(...one))));
  }

  /** Returns a transfer whose plan has no message that the source may never have got. */
  private async confirmed(surveyed: ClassicTransfer, name: string, partition: number, snapshot: Snapshot) {
    const { from, to, options } = this;
    let transfer = surveyed;
    while (transfer.unconfirmed.size > 0) {
      const receipts = await receiptsOf(this, { name, partition, origins: transfer.unconfirmed }, snapshot);
      [transfer = surveyed] = await runReadings(
        [from.topic, to.topic],
        partition,
        [transfer.confirm(receipts)],
        options,
      );
    }
    return transfer;
  }

  /** The plans of the last survey. */
  plan(name: string): readonly Planned[] {
    return [...this.transfers].flatMap(([partition, transfers]) => {
      const plan = transfers.get(name)?.plan();
      return plan === undefined ? [] : { name, partition, ...plan };
    });
  }

  /** The backlog of the destination in the partitions where the source lacks the subscription, in entries. */
  orphanedEntries(name: string): number {
    const { from, to } = this;
    if (from.partitions === undefined || from.omission !== undefined) return 0;
    let entries = 0;
    for (const [id, there] of to.partitions ?? []) {
      if (!there.acknowledged.has(name) || from.partitions.get(id)?.acknowledged.has(name)) continue;
      const side = sideOf(to.cluster, name, there);
      entries += entriesIn(side, openOn(side));
    }
    return entries;
  }

  /** Judges some plans by the counters of the source, which must be newer. `unsynced` is the number of messages that they decide on. */
  differenceOf(
    name: string,
    plans: readonly Planned[],
  ): Pick<ClusterFacts, 'difference'> & { readonly unsynced: number } {
    const { statistics } = this.from.of(name);
    const unsynced = plans.reduce((sum, one) => sum + one.unsynced.messages, 0);
    const isProven = plans.every((one) => isProcessed(one.unsynced, statistics.get(one.partition)?.usage ?? UNUSED));
    return { difference: unsynced === 0 ? 'none' : isProven ? 'processed' : 'unproven', unsynced };
  }

  /** Stores the marks of the partitions in which one of `kinds` has advanced. */
  storeMarks(name: string, plans: readonly Planned[], kinds: readonly (keyof Marks)[]): Promise<void> {
    const changesOf = () =>
      plans.flatMap(({ partition, marks }) => {
        const stored = this.to.of(name).statistics.get(partition)?.marks;
        const isNew = stored !== undefined && kinds.some((kind) => isAfter(marks[kind], stored[kind]));
        return isNew ? [[partition, { marks: laterMarks(stored, marks) }] as const] : [];
      });
    return this.to.store(name, () => new Map(changesOf()), this.from);
  }

  /** Stores with a mirror in which partitions a failover would skip messages. */
  storeCompleteness(name: string, plans: readonly Planned[]): Promise<void> {
    const changesOf = () =>
      plans.flatMap(({ partition, skips, isCompared }) => {
        const { role } = this.to.of(name).statistics.get(partition) ?? {};
        if (role?.mirror === undefined || role.active !== this.from.cluster) return [];
        const isNews = role.isIncomplete ? isCompared && !skips : skips;
        return isNews ? [[partition, { role: { ...role, isIncomplete: skips || undefined } }] as const] : [];
      });
    return this.to.store(name, () => new Map(changesOf()), this.from);
  }

  /** Forgets what the surveys have read. */
  reset(): void {
    this.transfers.clear();
  }
}
