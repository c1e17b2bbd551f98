/** Tests how a replicator recognises its own copies on the remote, so that it does not resend their source entries. */
import { describe, expect, it } from 'vitest';
import {
  type OuterFields,
  SOURCE_POSITION_PROPERTY,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import { createLayout, type Segment } from '../../../../src/modules/layout/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import {
  completeCopies,
  type FoundCopy,
  KnownCopies,
  readCopy,
} from '../../../../src/supervisor/core/replication/recovery/found.js';
import { OUTER, single } from '../../../support/rebatch.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const there = (entryId: number): SourcePosition => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const LOWER = { start: 0, end: 0x7fff };
const UPPER = { start: 0x8000, end: 0xffff };
const SOURCE = { segmentId: 5, range: FULL_RANGE, legacy: false };
const [SEGMENT] = createLayout({ segments: 2, nowMs: 0 }).active as [Segment];

const { publishTimeMs } = OUTER;
const entry = (id: number) => ({ position: at(id), publishTimeMs });
const copy = (id: number, more: Partial<FoundCopy> = {}): FoundCopy => ({
  position: at(id),
  at: there(id),
  publishTimeMs,
  ...more,
});
const chunk = (uuid: string, chunkId: number, numChunks: number) => ({ chunk: { uuid, chunkId, numChunks } });
/** A copy of only some messages of an entry: those with a segment hash in `range` and a bucket hash in `buckets`. */
const part = (range = LOWER, buckets = FULL_RANGE) => ({ rectangle: { range, buckets } });

describe('reading a stored entry as a copy (R15 read-back)', () => {
  function read(outer: Partial<OuterFields>, segment = SEGMENT, stamp = true): FoundCopy | undefined {
    const { bytes } = single({ replicatedFrom: 'a', partitionKey: 'key', ...outer }, { stamp });
    return readCopy({ position: there(3), bytes }, segment, 'a');
  }
  const { min = -1, max = -1 } = single({ partitionKey: 'key' }).metadata.stamp ?? {};
  const properties = (text: string) => [[SOURCE_POSITION_PROPERTY, text]] as const;
  const of = { uuid: 'm', chunkId: 1, numChunks: 3, totalSize: 12 };

  it.each<[string, FoundCopy | undefined, FoundCopy | undefined]>([
    [
      'a whole replicated entry is recognised as a copy',
      read({ properties: properties('7:2') }),
      { position: at(2), at: there(3), publishTimeMs },
    ],
    [
      'if a replicated entry has two source positions, the last one counts',
      read({ properties: [...properties('7:1'), ['x', '9:9'], ...properties('7:2')] }),
      { position: at(2), at: there(3), publishTimeMs },
    ],
    [
      'a replicated chunk is recognised as a copy, with its number in the message',
      read({ properties: properties('7:2'), chunk: of }),
      { position: at(2), at: there(3), publishTimeMs, ...chunk('m', 1, 3) },
    ],
    [
      'a replicated part is recognised as a copy, with its range and buckets',
      read({ properties: properties('7:2:8191') }),
      { position: at(2), at: there(3), publishTimeMs, rectangle: { range: LOWER, buckets: { start: min, end: max } } },
    ],
    [
      'a part in a partition of a classic topic is ignored',
      read({ properties: properties('7:2:8191') }, { ...SEGMENT, legacyTopicName: 'persistent://t/n/x' }),
      undefined,
    ],
    [
      'a part whose metadata has no bucket hashes is ignored',
      read({ properties: properties('7:2:8191') }, SEGMENT, false),
      undefined,
    ],
    [
      'an entry that was replicated from another cluster is not a copy of this source',
      read({ properties: properties('7:2'), replicatedFrom: 'c' }),
      undefined,
    ],
    ['a marker is not recognised as a copy', read({ properties: properties('7:2'), markerType: 10 }), undefined],
    ['an entry without a source position is not recognised as a copy', read({ properties: [['x', '7:2']] }), undefined],
    [
      'an entry with an invalid source position is not recognised as a copy',
      read({ properties: properties('7') }),
      undefined,
    ],
    [
      'an unreadable entry is not recognised as a copy',
      readCopy({ position: there(3), bytes: Uint8Array.of(1, 2, 3) }, SEGMENT, 'a'),
      undefined,
    ],
  ])('only a replicated entry of this source is recognised as a copy: %s', (_, found, expected) => {
    expect(found).toStrictEqual(expected);
  });

  it('if a sealed remote segment has only some chunks of a message, these chunks do not count as stored (R6 chunks)', () => {
    const copies = [
      copy(0),
      copy(1, chunk('m', 0, 2)),
      copy(2, chunk('n', 0, 2)),
      copy(3, chunk('m', 1, 2)),
      copy(4, chunk('n', 0, 2)),
      copy(5, chunk('m', 0, 2)),
    ];
    expect(completeCopies(copies)).toEqual([copies[0], copies[1], copies[3]]);
  });
});

describe('the stored parts of an entry', () => {
  function found(...copies: FoundCopy[]): KnownCopies {
    const all = new KnownCopies();
    all.addCopies(copies, 2);
    return all;
  }

  it('if only a part of a batch is found on the remote, only the messages in the hash ranges of that part count as replicated (R15 read-back)', () => {
    expect(new KnownCopies().of(entry(1), SOURCE)).toEqual([]);
    expect(found(copy(1)).of(entry(1), SOURCE)).toBe('all');
    expect(found(copy(1)).of(entry(2), SOURCE)).toEqual([]);
    expect(found(copy(1, part()), copy(1)).of(entry(1), SOURCE)).toBe('all');
    const half = { start: 0, end: 0x7fff };
    expect(found(copy(1, part(LOWER, half))).of(entry(1), SOURCE)).toEqual([{ range: LOWER, buckets: half }]);
    expect(found(copy(1, part(UPPER)), copy(1, part(LOWER))).of(entry(1), SOURCE)).toBe('all');
    expect(found(copy(1, part(UPPER)), copy(1, part(LOWER, half))).of(entry(1), SOURCE)).toHaveLength(2);
  });

  it('finding one chunk in an active remote segment does not mark the whole chunked message as replicated (R6 chunks)', () => {
    const all = found(copy(1, chunk('m', 0, 2)), copy(2));
    expect(all.of(entry(1), SOURCE)).toEqual([]);
    expect([1, 2, 3].map((id) => all.hasChunk(entry(id)))).toEqual([true, false, false]);
  });

  it('the watermark of a remote segment shows that a message is replicated only if its key is in the hash range of that segment (R13 inherited dedup)', () => {
    const all = new KnownCopies();
    all.addWatermark(LOWER, { ...at(4), part: 0x1fff });
    expect(all.of(entry(3), SOURCE)).toEqual([{ range: LOWER, buckets: FULL_RANGE }]);
    expect(all.of(entry(4), SOURCE)).toEqual([{ range: LOWER, buckets: { start: 0, end: 0x1fff } }]);
    expect(all.of(entry(5), SOURCE)).toEqual([]);
    expect(all.of(entry(3), { ...SOURCE, range: LOWER })).toBe('all');
    expect(all.of(entry(3), { ...SOURCE, range: LOWER, legacy: true })).not.toBe('all');
    all.addWatermark(UPPER, at(4));
    expect(all.of(entry(3), SOURCE)).toBe('all');
    expect(all.of(entry(4), SOURCE)).toHaveLength(2);
  });

  it.each<[string, readonly [number, number][], boolean]>([
    [
      'adjacent ranges in any order',
      [
        [0x8000, 0xffff],
        [0, 0x7fff],
      ],
      true,
    ],
    [
      'a range within another',
      [
        [0, 0xefff],
        [0x1000, 0x1fff],
        [0xf000, 0xffff],
      ],
      true,
    ],
    [
      'ranges with a gap of one hash',
      [
        [0, 0x7ffe],
        [0x8000, 0xffff],
      ],
      false,
    ],
    [
      'ranges that lack the last hash',
      [
        [0, 0x7fff],
        [0x8000, 0xfffe],
      ],
      false,
    ],
    ['a range that lacks the first hash', [[1, 0xffff]], false],
  ])(
    'an entry counts as completely stored only if its stored ranges include all hashes, here with %s',
    (_, ranges, isAll) => {
      const all = new KnownCopies();
      for (const [start, end] of ranges) all.addWatermark({ start, end }, at(9));
      expect(all.of(entry(1), SOURCE) === 'all').toBe(isAll);
    },
  );

  it('the replicator forgets that it found an entry on the remote once the cursor has passed that entry', () => {
    const all = found(copy(1), copy(2));
    all.passed(at(1));
    expect([1, 2].map((id) => all.of(entry(id), SOURCE))).toEqual([[], 'all']);
    expect(all.hasCopies).toBe(true);
    all.forgetCopies();
    expect(all.hasCopies).toBe(false);
    all.settledTo(at(3));
    all.addWatermark(LOWER, at(4));
    all.addWatermark(UPPER, at(6));
    all.settledTo(at(3));
    expect(all.of(entry(2), SOURCE)).toBe('all');
    all.settledTo(at(4));
    expect(all.of(entry(2), SOURCE)).toEqual([{ range: UPPER, buckets: FULL_RANGE }]);
  });

  it('when a remote segment is sealed, the replicator forgets the chunks read back from it, and keeps all other copies (R6 chunks)', () => {
    const all = found(copy(1, chunk('m', 0, 2)), copy(2, part(UPPER)), copy(2, chunk('n', 0, 2)));
    all.addCopies([copy(3, chunk('k', 0, 2))], 8);
    expect(all.forgetChunks(7)).toBe(false);
    expect([1, 2, 3].map((id) => all.hasChunk(entry(id)))).toEqual([true, true, true]);
    expect(all.forgetChunks(2)).toBe(true);
    expect([1, 2, 3].map((id) => all.hasChunk(entry(id)))).toEqual([false, false, true]);
    expect(all.of(entry(2), SOURCE)).toEqual([{ range: UPPER, buckets: FULL_RANGE }]);
    expect(all.forgetChunks(2)).toBe(false);
    all.passed(at(2));
    all.passed(at(3));
    expect(all.hasCopies).toBe(false);
  });
});
