import { createLayout } from 'isthmus';
import { DedupWindow } from 'isthmus/dedup-keys';
import { describeSegments, type Layout } from 'isthmus/send-queue';
import { describe, expect, it } from 'vitest';
import {
  commonPosition,
  includes,
  type Proof,
  withProofs,
} from '../../../../src/replication/send-queue/loop/evidence.js';
import { newStage, numbers } from './stage.js';

const boundariesOf = (segments: number) =>
  createLayout({ segments, nowMs: 0 })
    .active.slice(1)
    .map(({ range }) => range.start);
const at = (entryId: number) => ({ ledgerId: 0n, entryId: BigInt(entryId) });

describe('describeSegments on a layout with many segments', () => {
  const layout = createLayout({ segments: 32, nowMs: 5 });
  const startsFor = async (of: Layout, ...ranges: (readonly [number, number])[]) => {
    const sources = ranges.map(([start, end]) => ({ producer: 'p', range: { start, end } }));
    const segments = await describeSegments({ cluster: 'west', sources }, 'west', of, () => undefined);
    return segments.map(({ segmentId, range }) => [segmentId, range.start, range.end]);
  };

  it('lists the segments of the sources, and one element for each run of other segments', async () => {
    expect(await startsFor(layout, [0x8000, 0x8000], [0x17ff, 0x1800], [0x1900, 0x1a00])).toEqual([
      [0, 0, 0x0fff],
      [2, 0x1000, 0x17ff],
      [3, 0x1800, 0x1fff],
      [4, 0x2000, 0x7fff],
      [16, 0x8000, 0x87ff],
      [17, 0x8800, 0xffff],
    ]);
  });

  it('lists all segments without sources, and for a layout that is not ordered by range', async () => {
    expect(await startsFor(layout)).toHaveLength(32);
    expect(await startsFor({ ...layout, active: layout.active.toReversed() }, [0, 1])).toHaveLength(32);
  });
});

describe('a loop between layouts with many segments', () => {
  it('copies each message once and in order, through changes of both layouts and a restore', async () => {
    const { east, west, copy, pass, start, codes } = newStage(boundariesOf(24), boundariesOf(37));
    const keys = numbers(100);
    start();
    await copy('a', keys);
    const restore = west.backUp();
    west.reshape(boundariesOf(19));
    await copy('b', keys);
    east.reshape(boundariesOf(5));
    await copy('c', keys);
    restore();
    await pass(15_000);
    await copy('d', keys);
    for (const key of keys) expect(west.values(key)).toEqual(['a', 'b', 'c', 'd']);
    expect(new Set(codes())).toEqual(new Set(['restored']));
  });

  it('follows a host that changes the map of its segments in place', async () => {
    const stage = newStage();
    const segments = new Map();
    stage.faults.layout = async () => {
      for (const [segmentId, segment] of stage.east.rows.layout.segments) segments.set(segmentId, segment);
      return { ...stage.east.rows.layout, segments };
    };
    stage.start();
    await stage.copy('a');
    stage.east.reshape([0x8000]);
    await stage.copy('b');
    expect(stage.west.values()).toEqual(['a', 'b']);
  });
});

describe('the work on the ranges of many segments', () => {
  /** Counts how often `work` looks at the range of a proof. */
  function looksOf(count: number, work: (proofsAt: (entryId: number) => Proof[]) => unknown): number {
    let looks = 0;
    const proofsAt = (entryId: number): Proof[] =>
      createLayout({ segments: count, nowMs: 0 }).active.map(({ range }, i) => ({
        upTo: at(entryId + i),
        range: {
          end: range.end,
          get start() {
            looks++;
            return range.start;
          },
        },
      }));
    work(proofsAt);
    return looks;
  }

  function inherit(proofs: readonly Proof[], producerOf: (index: number) => string): DedupWindow {
    const parents = proofs.map(({ range, upTo }, i) => {
      const window = new DedupWindow();
      const answer = window.offer(producerOf(i), {
        position: upTo,
        previous: undefined,
        ...(producerOf(i) !== 'p' && { sourceRange: range }),
      });
      if (answer.type === 'accept') answer.commit();
      return { window, range };
    });
    return DedupWindow.inherit(parents);
  }

  it.each<[string, Parameters<typeof looksOf>[1]]>([
    ['adding proofs', (proofsAt) => withProofs(proofsAt(0), proofsAt(1))],
    [
      'comparing proofs',
      (proofsAt) => {
        const shown = [{ range: { start: 0, end: 0xffff }, upTo: at(0) }, ...proofsAt(1)];
        return proofsAt(1).every((proof) => includes(shown, proof));
      },
    ],
    ['finding the common position', (proofsAt) => commonPosition(proofsAt(0), [{ start: 0, end: 0xffff }])],
    ['inheriting the windows of one producer', (proofsAt) => inherit(proofsAt(0), () => 'p')],
    ['inheriting the windows of many producers', (proofsAt) => inherit(proofsAt(0), (i) => `p${i}`)],
  ])('%s looks at most 20 times as often at 1,000 ranges as at 100', (_, work) => {
    expect(looksOf(1_000, work)).toBeLessThanOrEqual(20 * looksOf(100, work));
  });
});
