/** How much a cut-over reads for its subscriptions, and when it trusts its preparation. The simulator checks it under faults. */
import fc from 'fast-check';
import { parseEntry, type SourcePosition } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { entryKey, parseSourcePosition } from '../../src/core/entry/index.js';
import { rangeAt, runsIn, unionOf, withoutRanges } from '../../src/core/subscriptions/position-ranges.js';
import { sharedAbortController } from '../../src/platform/index.js';
import type { CutoverPorts, TopicPositions } from '../../src/ports/index.js';
import { CutoverRun } from '../../src/runtime/cutover/run.js';
import { moveSubscriptions, prepareSubscriptions } from '../../src/runtime/cutover/subscriptions.js';
import { cases } from '../support/cases.js';
import { codecs } from '../support/codecs.js';
import { counted, jsonStore, Stage, type Stored } from './audit/stage.js';

/** A move from a to b. A subscription is the set of the entries that it has acknowledged. */
class Move extends Stage {
  readonly acknowledged = { a: new Map<string, Set<string>>(), b: new Map<string, Set<string>>() };
  readonly sent: SourcePosition[] = [];
  readonly preparation = jsonStore();
  onRead: ((count: number) => unknown) | undefined;
  readonly destination = counted(this.ports().destination, (count) => this.onRead?.(count));

  async send(count: number): Promise<this> {
    if (this.replicator === undefined) this.start();
    const { active } = this.a.layout;
    for (let i = 0; i < count; i++) {
      this.sent.push(this.write([i, i + 1], active[i % active.length]));
      if (i % 10 === 0) await this.advance(50);
    }
    await this.advance();
    return this;
  }

  consume(name: string, isDone: (index: number) => boolean): void {
    this.acknowledged.a.set(name, new Set(this.sent.filter((_, index) => isDone(index)).map(entryKey)));
    if (!this.acknowledged.b.has(name)) this.acknowledged.b.set(name, new Set());
  }

  async prepare(options: Partial<CutoverRun['options']> = {}): Promise<CutoverRun> {
    const ports = {
      source: { cluster: 'a', layout: async () => this.a.layout, ends: async () => new Map() },
      destination: { cluster: 'b', cursorsFrom: this.ports().cursors.load },
      compared: { ...this.ports(), destination: this.destination },
      subscriptions: async () => Array.from(this.acknowledged.a.keys(), (name) => ({ name })),
      preparation: this.preparation,
      positions: { source: this.positions('a'), destination: this.positions('b'), create: async () => undefined },
    } as unknown as CutoverPorts;
    const { signal } = sharedAbortController();
    const run = new CutoverRun(ports, { clock: this.clock, signal, codecs, sliceEntries: 10_000, ...options });
    await this.finish(run.prepare().then(() => prepareSubscriptions(run)));
    return run;
  }

  /** Checks that each copy is acknowledged if and only if its original is. Returns the number of entries that were read. */
  async cut(run: CutoverRun): Promise<number> {
    this.destination.entries = 0;
    const { moved } = await this.finish(moveSubscriptions(run, await run.ports.subscriptions()));
    const originalOf = ({ bytes }: Stored) =>
      entryKey(parseSourcePosition(parseEntry(bytes).metadata.sourcePosition ?? ''));
    for (const { name, transfer } of moved) {
      const done = this.acknowledged.a.get(name) ?? new Set();
      const expected = this.copies().flatMap((copy) => (done.has(originalOf(copy)) ? entryKey(copy.position) : []));
      expect([...(this.acknowledged.b.get(name) ?? [])].sort()).toEqual(expected.sort());
      expect(transfer?.remaining).toBe(2 * (this.sent.length - done.size));
    }
    return this.destination.entries;
  }

  private positions(side: 'a' | 'b'): TopicPositions {
    const positionsIn = (id: number) => this[side].entries(id).map(({ position }) => position);
    const cursorsOf = (all: readonly SourcePosition[]) => {
      const rangesOf = (done: Set<string>) =>
        unionOf(
          [],
          all.flatMap((at, i) => (done.has(entryKey(at)) ? [[all[i - 1], at] as const] : [])),
        );
      return {
        ledgers: all.slice(-1),
        acknowledged: new Map(Array.from(this.acknowledged[side], ([name, done]) => [name, rangesOf(done)])),
      };
    };
    return {
      cursors: async () =>
        new Map(Array.from(this[side].layout.segments.keys(), (id) => [id, cursorsOf(positionsIn(id))])),
      hold: async (name) => ({
        readBatches: async () => undefined,
        close: async () => undefined,
        acknowledge: async (id, { upTo, entries }) => {
          const prefix = positionsIn(id).filter(({ entryId }) => entryId <= (upTo?.entryId ?? -1n));
          for (const at of [...prefix, ...entries.map(({ position }) => position)])
            this.acknowledged[side].get(name)?.add(entryKey(at));
        },
      }),
    };
  }
}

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
      async (segments, states) => {
        const move = new Move({ segments });
        let run: CutoverRun | undefined;
        for (const [upTo, flipped] of states) {
          run = await move.prepare({ sliceEntries: 2_000 });
          await move.send(15);
          move.consume('app', (i) => i < upTo !== flipped.includes(i));
        }
        await move.cut(run as CutoverRun);
      },
    );
    await fc.assert(property, { numRuns: cases(200) });
  });

  it('refuses a subscription that has acknowledged an open message on the destination', async () => {
    const move = await new Move().send(100);
    move.consume('app', (i) => i < 10);
    const run = await move.prepare();
    move.acknowledged.b.get('app')?.add(entryKey((move.copies()[80] as Stored).position));
    await expect(move.cut(run)).rejects.toThrow('app would not get 2 of its messages');
    expect(move.acknowledged.b.get('app')?.size).toBe(1);
  });

  it('refuses a destination that has deleted its messages since the preparation', async () => {
    const move = await new Move().send(10);
    move.consume('app', () => false);
    const run = await move.prepare();
    move.trim(move.b, 0);
    await expect(move.cut(run)).rejects.toThrow('has deleted messages since they were compared');
    await expect(move.prepare()).rejects.toThrow('20 messages not compared (deleted)');
  });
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
    await expect(move.cut(run)).rejects.toThrow('gone back in time');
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

it('ranges of positions behave like sets, across ledgers', () => {
  const at = (i: number) => ({ ledgerId: BigInt(2 * Math.floor(i / 4)), entryId: BigInt(i % 4) });
  const all = Array.from({ length: 12 }, (_, i) => i);
  const rangesOf = (set: readonly number[]) =>
    unionOf(
      [],
      set.map((i) => [i === 0 ? undefined : at(i - 1), at(i)]),
    );
  fc.assert(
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
