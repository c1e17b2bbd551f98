/** How much a cut-over reads for its subscriptions, and when it trusts its preparation. The simulator checks it under faults. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { entryKey } from '../../../../src/modules/entry/index.js';
import { sharedAbortController } from '../../../../src/platform/index.js';
import { SourceCursor } from '../../../../src/supervisor/core/subscriptions/cutover/source-cursor.js';
import {
  rangeAt,
  runsIn,
  unionOf,
  withoutRanges,
} from '../../../../src/supervisor/core/subscriptions/position-ranges.js';
import { Stretches } from '../../../../src/supervisor/core/subscriptions/stretches.js';
import type { CutoverRun } from '../../../../src/supervisor/runtime/cutover/run.js';
import { cases } from '../../../support/cases.js';
import type { Stored } from '../audit/stage.js';

import { Move } from './moved-subscriptions.js';

describe('the stop of a cut-over', () => {
  it.each([
    [2, 2],
    [2, 3],
  ])('from %i to %i partitions reads no more with ten times the history', async (...segments) => {
    const readWith = async (history: number) => {
      const move = await new Move({ segments }).send(history);
      const consume = (more: number) => {
        move.consume('idle', () => false);
        move.consume('lagging', (i) => i < history / 2 + more);
        move.consume('gap', (i) => i !== 3);
        move.consume('current', () => true);
      };
      consume(0);
      const run = await move.prepare();
      // Once for the comparison, and once for all subscriptions.
      expect(move.destination.entries).toBe(2 * move.copies().length);
      await move.send(10);
      consume(10);
      return move.cut(run);
    };
    expect(await readWith(1_000)).toBeLessThanOrEqual(1.2 * (await readWith(100)));
  });

  it('is exact for any acknowledgements before and after the preparation, also after a seek', async () => {
    const consumed = fc.tuple(fc.nat(40), fc.array(fc.nat(40), { maxLength: 4 }));
    const segments = fc.integer({ min: 1, max: 3 });
    const property = fc.asyncProperty(
      fc.tuple(segments, segments),
      fc.array(consumed, { minLength: 2, maxLength: 3 }),
      fc.constantFrom('', 'a', 'b', 'ab'),
      fc.constantFrom(2_000, 30_000),
      async (segments, states, scalable, sliceEntries) => {
        const move = new Move({ segments }).withScalable(scalable);
        let run: CutoverRun | undefined;
        for (const [upTo, flipped] of states) {
          run = await move.prepare({ sliceEntries });
          await move.send(15);
          move.consume('app', (i) => i < upTo !== flipped.includes(i));
        }
        await move.cut(run as CutoverRun);
      },
    );
    await fc.assert(property, { numRuns: cases(200) });
  });

  it('reads little for a subscription that is new, or was moved back', async () => {
    const move = await new Move({ segments: [2, 3] }).send(2_000);
    move.consume('back', () => true);
    const run = await move.prepare();
    move.consume('back', (i) => i < 1_000);
    move.consume('new', (i) => i < 1_900);
    expect(await move.cut(run)).toBeLessThan(100);
  });

  it('does not read again where the copies of a lagging and a current partition are mixed', async () => {
    const move = await new Move({ segments: [2, 1] }).send(2_000);
    move.consume('app', (i) => i % 2 === 0);
    const run = await move.prepare({ sliceEntries: 100_000 });
    await move.send(10);
    move.consume('app', (i) => i % 2 === 0);
    expect(await move.cut(run)).toBeLessThan(30);
  });

  it.each(['', 'b'])(
    'refuses a subscription that has acknowledged an open message on the destination (scalable: %s)',
    async (scalable) => {
      const move = await new Move().withScalable(scalable).send(100);
      move.consume('app', (i) => i < 10);
      const run = await move.prepare();
      move.acknowledged.b.get('app')?.add(entryKey((move.copies()[80] as Stored).position));
      await expect(move.cut(run)).rejects.toThrow('app would not get 2 of its messages');
      expect(move.acknowledged.b.get('app')?.size).toBe(1);
    },
  );

  it('refuses a destination that has deleted its messages since the preparation', async () => {
    const move = await new Move().send(10);
    move.consume('app', () => false);
    const run = await move.prepare();
    move.trim(move.b, 0);
    await expect(move.cut(run)).rejects.toThrow('has deleted messages since they were compared');
    await expect(move.prepare()).rejects.toThrow('20 messages not compared (deleted)');
  });
});

describe('the stop of a cut-over with a scalable topic', () => {
  it('reads no more with ten times the backlog', async () => {
    const readWith = async (history: number) => {
      const move = await new Move({ segments: [1, 2] }).withScalable('ab').send(history);
      const consume = (more: number) => {
        move.consume('idle', () => false);
        move.consume('lagging', (i) => i < history / 2 + more && i !== history / 2 + more - 3);
        move.consume('current', (i) => i !== history + more - 20);
      };
      consume(0);
      const run = await move.prepare({ sliceEntries: 50_000 });
      expect(move.delivered).toBe(0);
      await move.send(10);
      consume(10);
      return move.cut(run);
    };
    expect(await readWith(11_000)).toBeLessThanOrEqual(1.2 * (await readWith(1_100)));
  });

  it('acknowledges nothing on a guess, and reads only the stretch of an old gap', async () => {
    const move = await new Move({ segments: [2, 1] }).withScalable('a').send(3_000);
    move.consume('gap', (i) => i !== 3);
    move.consume('half', (i) => i % 2 === 0 && i !== 4);
    await move.prepare();
    expect([...move.acknowledged.b.values()].map(({ size }) => size)).toEqual([0, 0]);
    move.acknowledged.a.delete('half');
    expect(await move.cut(await move.prepare())).toBeLessThan(150);
  });

  it('finds a far acknowledgement under the fence, which a new entry has hidden in the count', async () => {
    const move = await new Move().withScalable('a').send(1_000);
    move.consume('app', (i) => i === 900);
    const run = await move.prepare();
    move.onCount = () => move.sent.push(move.write([1, 2]));
    await move.cut(run);
  });

  it.each([5, 99])('does not take entry %i for consumed while a transaction withholds it', async (index) => {
    const move = await new Move().withScalable('a').send(100);
    move.consume('app', (i) => i === 50);
    move.withheld = new Set(move.sent.slice(index, index + 1).map(entryKey));
    await expect(move.cut(await move.prepare())).rejects.toThrow('A transaction may be open');
    expect(move.acknowledged.b.get('app')?.size).toBe(0);
    move.withheld.clear();
    await move.cut(await move.prepare());
  });

  it('does not let new entries make up for one that a transaction withholds', async () => {
    const move = await new Move().withScalable('a').send(101);
    move.consume('app', (i) => i === 50);
    move.withheld = new Set(move.sent.slice(0, 1).map(entryKey));
    const run = await move.prepare();
    move.onCount = () => move.sent.push(move.write([1, 2]));
    await expect(move.cut(run)).rejects.toThrow('A transaction may be open');
    expect(move.acknowledged.b.get('app')?.size).toBe(0);
  });
});

it.each([
  ['all', true],
  ['none', false],
] as const)('with the rule %s, the entries of a deleted segment count as consumed: %s', (rule, expected) => {
  const position = { ledgerId: 1n, entryId: 5n };
  const cursor = new SourceCursor(new Map([[1, { ledgers: [], acknowledged: new Map() }]]), new Map(), rule);
  const originals = new Map([[0, [position, position] as const]]);
  expect(cursor.isConsumed({ position, partition: undefined })).toBe(expected);
  expect(cursor.covers({ through: position, entries: 1, messages: 1, unproven: 0, originals })).toBe(expected);
  expect(cursor.includes(new Map([[0, [[undefined, position]]]]))).toBe(expected);
});

it('the stretches of a partition stay within their limit, and have all entries and originals', () => {
  const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });
  const stretches = new Stretches([], { entries: 10, bounds: 400 });
  for (let i = 0; i < 100_000; i++) stretches.add(at(i), 3, { partition: i % 2, position: at(i >> 1) });
  expect(stretches.all.length).toBeLessThanOrEqual(101);
  let first = 0;
  for (const { through, entries, messages, originals } of stretches.all) {
    expect([through, messages]).toEqual([at(first + entries - 1), 3 * entries]);
    expect(originals.get(1)).toEqual([at(first / 2), at((first + entries) / 2 - 1)]);
    expect(entries).toBeLessThanOrEqual(Math.max(10, 0.15 * (100_000 - first)));
    first += entries;
  }
  expect(first).toBe(100_000);
});

describe('the preparation of a cut-over', () => {
  it.each([
    ['the comparison', 150],
    ['the positions', 350],
  ])('continues after an interruption of %s', async (_, at) => {
    const move = await new Move().send(200);
    move.consume('app', (i) => i < 190);
    const ending = sharedAbortController();
    move.onRead = (count) => count === at && ending.abort(new Error('killed'));
    await expect(move.prepare({ sliceEntries: 20, signal: ending.signal })).rejects.toThrow('killed');
    const run = await move.prepare({ sliceEntries: 20 });
    expect(run.compared).toBe(400);
    expect(move.destination.entries).toBeLessThan(450);
    await move.cut(run);
  });

  it('continues where a broker has closed its reader', async () => {
    const move = await new Move().send(100);
    move.consume('app', (i) => i < 90);
    move.onRead = (count) => count % 70 === 0 && Promise.reject(new Error('unloaded'));
    const run = await move.prepare();
    expect(move.destination.entries).toBe(202);
    await move.cut(run);
  });

  it('is not trusted after the cursors have recorded a restore', async () => {
    const move = await new Move().send(10);
    move.consume('app', () => true);
    const run = await move.prepare();
    await move.stop();
    const { load, write } = move.a.cursors('b');
    const stepBack = { side: 'remote', atMs: move.clock.now() } as const;
    await write(new Map(Array.from(await load(), ([id, record]) => [id, { ...record, stepBack }])));
    await expect(move.cut(run)).rejects.toThrow('was restored');
    move.remove(move.copies()[4] as Stored);
    await expect(move.prepare()).rejects.toThrow('2 messages missing');
  });

  it('raises an objection again that a forced run has overridden', async () => {
    const move = await new Move().send(10);
    move.consume('app', () => true);
    move.remove(move.copies()[4] as Stored);
    await move.prepare({ isForced: true });
    await expect(move.prepare()).rejects.toThrow('2 messages missing');
  });
});

it('ranges of positions behave like sets, across ledgers', async () => {
  const at = (i: number) => ({ ledgerId: BigInt(2 * Math.floor(i / 4)), entryId: BigInt(i % 4) });
  const all = Array.from({ length: 12 }, (_, i) => i);
  const rangesOf = (set: readonly number[]) =>
    unionOf(
      [],
      set.map((i) => [i === 0 ? undefined : at(i - 1), at(i)]),
    );
  await fc.assert(
    fc.property(fc.subarray(all), fc.subarray(all), (a, b) => {
      const rest = a.filter((i) => !b.includes(i));
      expect(withoutRanges(rangesOf(a), rangesOf(b))).toEqual(rangesOf(rest));
      expect(all.filter((i) => rangeAt(rangesOf(a), at(i)))).toEqual(a);
      const runs = runsIn(rangesOf(a), [3, 7, 11].map(at));
      expect(
        runs.flatMap(({ ledgerId, first, last }) =>
          all.slice(Number(2n * ledgerId + first), Number(2n * ledgerId + last) + 1),
        ),
      ).toEqual(a);
    }),
  );
});
