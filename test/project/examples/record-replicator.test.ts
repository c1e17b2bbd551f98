/** The replicator for plain records, between two streams in memory that are split, merged and interrupted at random. */
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { contains } from 'isthmus/core';
import { expect, it } from 'vitest';
import { follow } from '../../../examples/guide/follow-shape.js';
import { replicate } from '../../../examples/guide/record-replicator.js';
import { cases } from '../../support/cases.js';
import { OrderStore } from '../../support/forwarding-store.js';

class Crash extends Error {}

function produce(stream: OrderStore, first: number, count: number): void {
  const orders = Array.from({ length: count }, (_, i) => ({ key: `c${((first + i) * 7) % 23}`, id: first + i }));
  for (const { range, batches } of stream.active) {
    const own = orders.filter((order) => contains(range, stream.hashOf(order)));
    if (own.length > 0) batches.push(own);
  }
}

/** The ids of each customer's orders, as a consumer gets them that reads parents first. */
function consumed({ shards }: OrderStore): Map<string, number[]> {
  const ids = new Map<string, number[]>();
  for (const { key, id } of shards.flatMap(({ batches }) => batches.flat()))
    ids.set(key, [...(ids.get(key) ?? []), id]);
  return ids;
}

function reshape(from: OrderStore, to: OrderStore): number[] {
  const shapeOf = ({ active }: OrderStore) => ({
    cells: active.map(({ range }) => ({ range, entryBucketSplits: [] })),
  });
  const boundaries = follow(shapeOf(from), shapeOf(to))
    .cells.slice(1)
    .map(({ range }) => range.start);
  to.change(boundaries);
  return boundaries;
}

const boundaries = fc.subarray([0x4000, 0x5555, 0x8000, 0xc000]);
const event = fc.oneof(
  { weight: 3, arbitrary: fc.constant('nothing') },
  fc.constantFrom('crash', 'crash', 'produce'),
  fc.record({ side: fc.constantFrom('east', 'west'), boundaries }),
);
const round = fc.record({
  events: fc.array(event, { maxLength: 24, size: 'max' }),
  forgets: fc.boolean(),
  follows: fc.boolean(),
});

it('each record arrives once, in its shard and in the order of its key, despite crashes and new layouts', async () => {
  const rounds = fc.array(round, { minLength: 4, maxLength: 10 });
  const property = fc.asyncProperty(boundaries, boundaries, rounds, async (first, second, all) => {
    const sides = { east: new OrderStore(first), west: new OrderStore(second) };
    const { east, west } = sides;
    const cursors = new Map<string, number>();
    let count = 0;
    for (const { events, forgets, follows } of all) {
      const coming = [...events];
      west.step = () => {
        const next = coming.shift();
        if (next === 'crash') throw new Crash();
        if (next === 'produce') produce(east, 10 * count++, 10);
        if (typeof next === 'object' && next.side === 'east') east.change(next.boundaries);
        if (typeof next === 'object' && next.side === 'west') void west.locked(() => west.change(next.boundaries));
        return undefined;
      };
      produce(east, 10 * count++, 10);
      if (forgets) cursors.clear();
      if (follows) reshape(east, west);
      await replicate(east.shards, west, cursors).catch((error: Error) => {
        if (!(error instanceof Crash)) expect(error.message).toMatch(/is sealed$/);
      });
    }
    west.step = () => undefined;
    await replicate(east.shards, west, cursors);
    expect(consumed(west)).toEqual(consumed(east));
    for (const { range, batches } of west.shards) {
      expect(batches.flat().filter((order) => !contains(range, west.hashOf(order)))).toEqual([]);
    }
  });
  await fc.assert(property, { numRuns: cases(200) });
});

it('the destination follows a split and a merge, and then gets each batch unopened', async () => {
  const [east, west] = [new OrderStore([0x4000, 0x8000]), new OrderStore([0x8000])];
  expect(reshape(east, west)).toEqual([0x4000, 0x8000]);
  produce(east, 0, 23);
  const hashOf = () => expect.unreachable('a batch was opened');
  await replicate(east.shards, { hashOf, layout: () => west.layout(), store: (offer) => west.store(offer) }, new Map());
  expect(west.active.map(({ batches }) => batches)).toEqual(east.active.map(({ batches }) => batches));
  east.change([0x8000]);
  expect(reshape(east, west)).toEqual([0x8000]);
});

const MODULES = ['dedup-keys', 'fit-checks', 'forwarding', 'join-lattice', 'merge-rule', 're-batcher'];

it.each([
  ['guide/record-replicator', ['forwarding']] as const,
  ...MODULES.map((name) => [`modules/${name}`, [name]] as const),
])('the example %s imports only %s', (example, modules) => {
  const code = readFileSync(new URL(`../../../examples/${example}.ts`, import.meta.url), 'utf8');
  expect(code.match(/(?<=from ')[^']+/g)).toEqual(modules.map((name) => `isthmus/${name}`));
});
