/** The replicator for plain records, between two streams in memory that are split, merged and interrupted at random. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { cutRange, FULL_RANGE } from 'isthmus/core';
import { DedupWindow, type Offer } from 'isthmus/dedup-keys';
import { type Cell, equalShapes, formatShape, type Shape } from 'isthmus/join-lattice';
import { expect, it } from 'vitest';
import { follow, replicate, type Shard, type Stream } from '../../../examples/guide/record-replicator.js';
import { cases } from '../../support/cases.js';

interface Order {
  readonly customer: string;
  readonly number: number;
}

interface OwnShard extends Shard<Order> {
  isSealed: boolean;
  readonly batches: (readonly Order[])[];
}

class Crash extends Error {}

function shapeOf(boundaries: readonly number[], entryBucketSplits: readonly number[] = []): Shape {
  return { cells: cutRange(FULL_RANGE, boundaries).map((range) => ({ range, entryBucketSplits })) };
}

class Orders implements Stream<Order> {
  readonly shards: OwnShard[] = [];
  /** Runs before and after each write. */
  interrupt: () => void = () => undefined;

  constructor(
    readonly cluster: string,
    shape: Shape,
  ) {
    this.change(shape);
  }

  get active(): OwnShard[] {
    return this.shards.filter(({ isSealed }) => !isSealed).sort((a, b) => a.range.start - b.range.start);
  }

  hashesOf({ customer }: Order) {
    const digest = createHash('md5').update(customer).digest();
    return { segmentHash: digest.readUint16BE(0), bucketHash: digest.readUint16BE(2) };
  }

  belongsTo({ range }: Cell, order: Order): boolean {
    const { segmentHash } = this.hashesOf(order);
    return range.start <= segmentHash && segmentHash <= range.end;
  }

  produce(orders: readonly Order[]): void {
    for (const shard of this.active) {
      const own = orders.filter((order) => this.belongsTo(shard, order));
      if (own.length > 0) shard.batches.push(own);
    }
  }

  async store(segmentId: number, producer: string, offer: Offer, orders: readonly Order[]): Promise<string> {
    this.interrupt();
    const shard = this.shards[segmentId];
    if (shard?.isSealed !== false) return 'sealed';
    const answer = shard.window.offer(producer, offer);
    if (answer.type === 'accept') {
      shard.batches.push(orders);
      answer.commit();
    }
    this.interrupt();
    return answer.type;
  }

  async reshape(shape: Shape): Promise<void> {
    this.change(shape);
  }

  change({ cells }: Shape): void {
    const isSame = (a: Cell, b: Cell) => equalShapes({ cells: [a] }, { cells: [b] });
    const before = this.active;
    for (const shard of before) shard.isSealed = !cells.some((cell) => isSame(cell, shard));
    for (const { range, entryBucketSplits } of cells.filter((cell) => !before.some((shard) => isSame(cell, shard)))) {
      const parents = before.filter((shard) => shard.range.start <= range.end && range.start <= shard.range.end);
      const state = { isSealed: false, batches: [], window: DedupWindow.inherit(parents) };
      this.shards.push({ segmentId: this.shards.length, createdAtMs: 1, range, entryBucketSplits, ...state });
    }
  }
}

/** The numbers of each customer's orders, as a consumer gets them that reads parents first. */
function consumed({ shards }: Orders): Map<string, number[]> {
  const numbers = new Map<string, number[]>();
  for (const { customer, number } of shards.flatMap(({ batches }) => batches.flat())) {
    numbers.set(customer, [...(numbers.get(customer) ?? []), number]);
  }
  return numbers;
}

const ordersFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, i) => ({ customer: `c${((first + i) * 7) % 23}`, number: first + i }));

const boundaries = fc.subarray([0x4000, 0x5555, 0x8000, 0xc000]);
const shapes = fc.tuple(boundaries, boundaries).map(([segments, buckets]) => shapeOf(segments, buckets));
const event = fc.oneof(
  { weight: 6, arbitrary: fc.constant('nothing') },
  fc.constantFrom('crash', 'produce'),
  fc.record({ side: fc.constantFrom('east', 'west'), shape: shapes }),
);
const round = fc.record({ events: fc.array(event, { maxLength: 12 }), forgets: fc.boolean(), follows: fc.boolean() });

it('each record arrives once, in its shard and bucket and in the order of its key, despite crashes and new layouts', async () => {
  const rounds = fc.array(round, { minLength: 4, maxLength: 10 });
  const property = fc.asyncProperty(shapes, shapes, rounds, async (first, second, all) => {
    const sides = { east: new Orders('east', first), west: new Orders('west', second) };
    const { east, west } = sides;
    const cursors = new Map<number, number>();
    let count = 0;
    const produce = () => east.produce(ordersFrom(10 * count++, 10));
    for (const { events, forgets, follows } of all) {
      const coming = [...events];
      west.interrupt = () => {
        const next = coming.shift();
        if (next === 'crash') throw new Crash();
        if (next === 'produce') produce();
        if (typeof next === 'object') sides[next.side].change(next.shape);
      };
      produce();
      if (forgets) cursors.clear();
      if (follows) await follow(east, west);
      await replicate(east, west, cursors).catch((error: Error) => {
        if (!(error instanceof Crash)) expect(error.message).toMatch(/answers sealed$/);
      });
    }
    west.interrupt = () => undefined;
    await replicate(east, west, cursors);
    expect(consumed(west)).toEqual(consumed(east));
    for (const shard of west.shards) {
      const bucketOf = (order: Order) =>
        shard.entryBucketSplits.filter((at) => at <= west.hashesOf(order).bucketHash).length;
      expect(shard.batches.flat().filter((order) => !west.belongsTo(shard, order))).toEqual([]);
      expect(shard.batches.filter((batch) => new Set(batch.map(bucketOf)).size !== 1)).toEqual([]);
    }
  });
  await fc.assert(property, { numRuns: cases(200) });
});

it('the destination follows a split and a merge, and then gets each batch unopened', async () => {
  const [east, west] = [new Orders('east', shapeOf([0x4000, 0x8000])), new Orders('west', shapeOf([0x8000]))];
  await follow(east, west);
  expect(formatShape({ cells: west.active })).toBe('0/1 4000/1 8000/1');
  east.produce(ordersFrom(0, 23));
  await replicate(east, west, new Map());
  for (const [i, { batches }] of west.active.entries())
    expect(batches[0]).toBe(east.active[i]?.batches[0] ?? 'a batch');
  east.change(shapeOf([0x8000]));
  await follow(east, west);
  expect(formatShape({ cells: west.active })).toBe('0/1 8000/1');
});

const MODULES = ['dedup-keys', 'fit-checks', 'join-lattice', 'merge-rule', 're-batcher'];

it.each([
  ['guide/record-replicator', MODULES] as const,
  ...MODULES.map((name) => [`modules/${name}`, [name]] as const),
])('the example %s imports only %s', (example, modules) => {
  const code = readFileSync(new URL(`../../../examples/${example}.ts`, import.meta.url), 'utf8');
  expect(code.match(/(?<=from ')[^']+/g)).toEqual(modules.map((name) => `isthmus/${name}`));
});
