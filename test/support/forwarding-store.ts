/** A store for `isthmus/forwarding` in memory. Each statement can be delayed or failed, and each duty can be broken. */
import { cutRange, equalRanges, FULL_RANGE, overlaps } from 'isthmus/core';
import {
  admitOffer,
  type BatchOffer,
  type Destination,
  type HashRange,
  hashKey,
  inheritWindows,
  type SourceWindow,
} from 'isthmus/forwarding';
import type { ForwardingStoreSetup } from 'isthmus/testing';

export interface Order {
  readonly key: string;
  readonly id: number;
}

export type StoreFault =
  | 'writes no window'
  | 'writes the window only with records'
  | 'stores the whole offer'
  | 'always answers stored'
  | 'ignores the case of a source'
  | 'keeps 128 sources'
  | 'has no lock'
  | 'has no transaction'
  | 'hides a failure'
  | 'ignores a seal'
  | 'splits without the lock'
  | 'inherits nothing'
  | 'inherits from the first parent'
  | 'forgets by prefix'
  | 'reverses a batch';

export interface StoredShard {
  readonly segmentId: number;
  readonly name: string;
  readonly range: HashRange;
  readonly batches: (readonly Order[])[];
  readonly windows: Map<string, SourceWindow>;
  isSealed: boolean;
}

export class OrderStore implements Destination<Order> {
  readonly shards: StoredShard[] = [];
  /** Runs before each statement, and after the commit. */
  step: () => Promise<void> | undefined = () => undefined;
  private lock: Promise<unknown> = Promise.resolve();

  /** `cut` has the boundaries of the shards, or is a number of partitions. */
  constructor(
    private readonly cut: readonly number[] | number,
    private readonly fault?: StoreFault,
  ) {
    if (typeof cut !== 'number') this.change(cut);
    else for (let at = 0; at < cut; at++) this.add({ start: at, end: at }, []);
  }

  readonly hashOf = ({ key }: Order) => hashKey(key) >>> 16;

  get active(): StoredShard[] {
    return this.shards.filter(({ isSealed }) => !isSealed).sort((a, b) => a.range.start - b.range.start);
  }

  async layout() {
    return typeof this.cut === 'number' ? { partitions: this.cut } : this.active;
  }

  store(offer: BatchOffer<Order>, step = () => this.step()) {
    const stored = this.fault === 'has no lock' ? this.write(offer, step) : this.locked(() => this.write(offer, step));
    return this.fault === 'hides a failure' ? stored.catch(() => 'stored' as const) : stored;
  }

  private async write(offer: BatchOffer<Order>, step: OrderStore['step']) {
    const { fault } = this;
    await step();
    const shard = this.shards[offer.segmentId];
    if (shard === undefined || (shard.isSealed && fault !== 'ignores a seal')) return 'sealed';
    const name = fault === 'ignores the case of a source' ? offer.source.toLowerCase() : offer.source;
    const known = shard.windows.get(name);
    const host = { hashOf: this.hashOf, nowMs: Date.now() };
    const { records, window, answer } = admitOffer(offer, known && { ...known, source: offer.source }, host);
    await step();
    if (records !== undefined) {
      const chosen = fault === 'stores the whole offer' ? offer.records : records;
      shard.batches.push(fault === 'reverses a batch' ? chosen.toReversed() : chosen);
    }
    if (fault === 'has no transaction') await step();
    const skips = fault === 'writes no window' || (fault === 'writes the window only with records' && !records);
    if (!skips) shard.windows.set(name, window);
    if (fault === 'keeps 128 sources' && shard.windows.size > 128) shard.windows.clear();
    await step();
    return fault === 'always answers stored' ? 'stored' : answer;
  }

  /** Seals the shards that these boundaries lack, and creates the others. */
  change(boundaries: readonly number[]): void {
    const [before, ranges] = [this.active, cutRange(FULL_RANGE, boundaries)];
    for (const shard of before) shard.isSealed = !ranges.some((range) => equalRanges(range, shard.range));
    for (const range of ranges.filter((one) => !before.some((shard) => equalRanges(one, shard.range)))) {
      const count = this.fault === 'inherits nothing' ? 0 : this.fault === 'inherits from the first parent' ? 1 : 99;
      const parents = before.filter((shard) => overlaps(shard.range, range)).slice(0, count);
      this.add(
        range,
        inheritWindows(
          parents.flatMap(({ windows }) => [...windows.values()]),
          range,
        ),
      );
    }
  }

  private add(range: HashRange, inherited: readonly SourceWindow[]): void {
    const [segmentId, windows] = [this.shards.length, new Map(inherited.map((window) => [window.source, window]))];
    this.shards.push({ segmentId, name: `shard ${segmentId}`, range, batches: [], windows, isSealed: false });
  }

  locked<Result>(work: () => Promise<Result> | Result): Promise<Result> {
    const result = this.lock.then(work);
    this.lock = result.catch(() => undefined);
    return result;
  }

  setup(): ForwardingStoreSetup<Order> {
    const rangeOf = (segmentId: number) => this.shards[segmentId]?.range ?? FULL_RANGE;
    const starts = () => this.active.slice(1).map(({ range }) => range.start);
    const forget = async (isGone: (window: SourceWindow) => boolean) => {
      for (const { windows } of this.shards)
        for (const [name, window] of windows) if (isGone(window)) windows.delete(name);
    };
    const split = async (segmentId: number) => {
      const { start, end } = rangeOf(segmentId);
      this.change([...starts(), (start + end + 1) >> 1].sort((a, b) => a - b));
    };
    return {
      destination: this,
      recordOf: (key, id) => ({ key, id }),
      idsIn: async (segmentId) => (this.shards[segmentId]?.batches ?? []).flat().map(({ id }) => id),
      reopen: () => ({
        hashOf: this.hashOf,
        layout: () => this.layout(),
        store: (offer) => this.store(offer, () => undefined),
      }),
      forget: (source) =>
        forget((one) => (this.fault === 'forgets by prefix' ? one.source.startsWith(source) : one.source === source)),
      forgetBefore: (timeMs) => forget(({ seenAtMs }) => seenAtMs < timeMs),
      intercept: (step) => {
        this.step = step;
      },
      ...(typeof this.cut !== 'number' && {
        split: this.fault === 'splits without the lock' ? split : (segmentId) => this.locked(() => split(segmentId)),
        merge: async (_, upperId) => this.change(starts().filter((start) => start !== rangeOf(upperId).start)),
        prune: async (segmentId) => this.shards[segmentId]?.windows.clear(),
      }),
    };
  }
}
