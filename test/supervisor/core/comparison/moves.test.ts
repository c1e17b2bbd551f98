/** Compares the source of a move with its classic destination. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Entry, joinBuffers, parseEntry } from '../../../../src/modules/entry/index.js';
import { choosePath, partitionerOf } from '../../../../src/modules/fit-checks/internal.js';
import { createLayout, isLegacy, type Layout, type Segment } from '../../../../src/modules/layout/index.js';
import { hashKey, PARTITION_HASHES, type PartitionHash } from '../../../../src/modules/ring/index.js';
import { Comparison, MessageDifferences } from '../../../../src/supervisor/core/comparison/index.js';
import { planSends, type StoredEntry } from '../../../../src/supervisor/core/replication/index.js';
import { cases } from '../../../support/cases.js';
import { codecs } from '../../../support/codecs.js';
import { chosenPartition, classicLayout } from '../../../support/moves.js';
import { batchOf, FIVE_MIB, keysIn, OUTER, single } from '../../../support/rebatch.js';

const nowMs = OUTER.publishTimeMs;

/** Two topics with one ledger for each segment. Each entry of the source is copied at once. */
class Move {
  readonly source: Layout;
  readonly destination: Layout;
  /** The entries of each partition of the destination. Tests change them. */
  readonly copies: Uint8Array[][];
  private readonly originals: Uint8Array[][];

  constructor(
    from: number | 'scalable',
    to: number,
    private readonly hash?: PartitionHash,
  ) {
    this.source = from === 'scalable' ? createLayout({ segments: 2, nowMs }) : classicLayout(from);
    this.destination = classicLayout(to);
    this.originals = this.source.active.map(() => []);
    this.copies = this.destination.active.map(() => []);
  }

  write(segmentId: number, ...entries: readonly Entry[]): this {
    const { hash, destination } = this;
    const segment = this.source.active[segmentId] as Segment;
    const source = { segmentId, range: segment.range, legacy: isLegacy(segment) };
    const remote = { ...destination, cluster: 'b', partitioner: partitionerOf(this.source, destination, { hash }) };
    for (const entry of entries) {
      const position = positionOf(segmentId, (this.originals[segmentId]?.push(entry.bytes) ?? 0) - 1);
      const path = choosePath(entry, source, remote, { move: { hash } });
      if (path.kind === 'skip' || path.kind === 'hold') throw new Error(path.reason);
      const plan = planSends({
        ...{ entry, position, path, source, sourceCluster: 'a', remote, done: undefined },
        ...{ maxEntryBytes: FIVE_MIB, options: { codecs }, schemaVersion: undefined },
      });
      if (plan.kind === 'hold') throw new Error(plan.message);
      for (const send of plan.sends) this.partition(send.segmentId).push(joinBuffers(send.buffers));
    }
    return this;
  }

  partition(segmentId: number): Uint8Array[] {
    return this.copies[segmentId] ?? expect.unreachable();
  }

  /** Like a broker without retention, the destination does not say whether it had entries before its oldest one. */
  compare({ isHashKnown = true, hasKeptAll = false } = {}) {
    const comparison = new Comparison({
      ...{ from: 'a', to: 'b', layout: this.source, codecs, ttlMs: 0, nowMs, skipped: new Set<string>() },
      ...{ isMove: true, partitionHash: isHashKnown ? this.hash : undefined },
    });
    const examination = new MessageDifferences(comparison);
    const [originals, copies] = [read(this.source, this.originals), read(this.destination, this.copies)];
    for (const [segment, stored] of originals) comparison.addEntry(segment, stored);
    for (const reader of [comparison, examination])
      for (const [segment, stored] of copies) reader.addCopy(segment, stored);
    const destination = this.destination.active.map((segment) => ({
      segment,
      deletedUpTo: hasKeptAll ? undefined : positionOf(segment.segmentId, -1),
    }));
    comparison.absences.learn({ nowMs, cursors: new Map(), destination, needsRecord: false });
    comparison.differences();
    for (const [segment, stored] of originals) examination.judge(segment, stored);
    const { compared, missing, extra, moved, deleted } = comparison.counts;
    return { compared, missing, extra, moved, deleted, listed: comparison.moved.length };
  }
}

function positionOf(segmentId: number, index: number): StoredEntry['position'] {
  return { ledgerId: 100n + BigInt(segmentId), entryId: BigInt(index) };
}

function read(
  { active }: Layout,
  logs: readonly (readonly Uint8Array[])[],
): readonly (readonly [Segment, StoredEntry])[] {
  return active.flatMap((segment, id) =>
    (logs[id] ?? []).map((bytes, i) => [segment, { position: positionOf(id, i), bytes }] as const),
  );
}

const EQUAL = { missing: 0, extra: 0, moved: 0, deleted: 0, listed: 0 };
const times = (count: number, keys: readonly string[]) =>
  Array.from({ length: count }, () => batchOf(keys, { stamp: false }));

const arbMove = fc
  .record({
    from: fc.constantFrom(1, 2, 3, 4, 'scalable' as const),
    to: fc.integer({ min: 1, max: 5 }),
    hash: fc.constantFrom(...PARTITION_HASHES),
    writes: fc.array(fc.tuple(fc.nat(11), fc.array(fc.nat(7), { minLength: 1, maxLength: 4 })), {
      minLength: 4,
      maxLength: 14,
    }),
  })
  .map(({ from, to, hash, writes }) => {
    const move = new Move(from, to, hash);
    for (const [pick, picks] of writes) {
      const { segmentId, range } = move.source.active[pick % move.source.active.length] as Segment;
      const keys = picks.map((one) => (one === 7 ? undefined : keysIn(range)[one]));
      move.write(segmentId, keys.length === 1 ? single({ partitionKey: keys[0] }) : batchOf(keys));
    }
    return move;
  });

describe('the order of the copies of a move', () => {
  it('an exact copy has no difference, whatever the counts and the hash', async () => {
    await fc.assert(
      fc.property(arbMove, (move) => void expect(move.compare()).toMatchObject(EQUAL)),
      { numRuns: cases(120) },
    );
  });

  it('copies from other clusters and messages with a list of clusters are compared too', () => {
    const entries = [{ replicatedFrom: 'b' }, { replicatedFrom: 'c' }, { replicateTo: ['c'] }].map((outer) =>
      single(outer),
    );
    const move = new Move(1, 1).write(0, ...entries);
    move.partition(0).pop();
    expect(move.compare()).toEqual({ ...EQUAL, compared: 3, missing: 1 });
  });

  it('two keys with one segment hash are not out of order if they go to different partitions', () => {
    const keys = keysIn({ start: 0, end: 0x7fff });
    const inPartition = (id: number) => keys.filter((key) => chosenPartition({ partitionKey: key }, 'java', 2) === id);
    const byHash = new Map(inPartition(0).map((key) => [hashKey(key) >>> 16, key]));
    const earlier = inPartition(1).find((key) => byHash.has(hashKey(key) >>> 16)) ?? expect.unreachable();
    const entries = [earlier, byHash.get(hashKey(earlier) >>> 16)].map((partitionKey) => single({ partitionKey }));
    expect(new Move('scalable', 2, 'java').write(0, ...entries).compare()).toEqual({ ...EQUAL, compared: 2 });
  });

  it('two swapped parts in one partition count as one copy out of order', () => {
    const move = new Move(3, 5, 'java').write(0, ...times(2, ['a', 'b']));
    move.partition(2).reverse();
    expect(move.compare()).toEqual({ ...EQUAL, compared: 4, moved: 1, listed: 1 });
  });

  it.each([2, 3])('parts that partition %i has twice count as extra, and not as out of order', (partition) => {
    const move = new Move(3, 5, 'java').write(0, ...times(3, ['a', 'b']));
    move.partition(partition).push(...move.partition(partition));
    expect(move.compare()).toEqual({ ...EQUAL, compared: 6, extra: 3 });
  });
});

describe('a message that the classic destination of a move lacks', () => {
  it('a message is missing if its partition has an older copy from the same source segment, and otherwise may be deleted', async () => {
    await fc.assert(
      fc.property(arbMove, fc.nat(), fc.nat(), (move, pick, at) => {
        const logs = move.copies.filter((log) => log.length > 0);
        const log = logs[pick % logs.length] ?? [];
        const metadata = log.map((bytes) => parseEntry(bytes).metadata);
        const sources = metadata.map(({ sourcePosition = '' }) => sourcePosition.split(':'));
        const index = at % log.length;
        const [ledger, entry] = sources[index] ?? [];
        const hasOlder = sources.slice(0, index).some((other) => other[0] === ledger && other[1] !== entry);
        const messages = metadata[index]?.numMessagesInBatch ?? 1;
        log.splice(index, 1);
        expect(move.compare()).toMatchObject({ ...EQUAL, [hasOlder ? 'missing' : 'deleted']: messages });
      }),
      { numRuns: cases(200) },
    );
  });

  it('a gap is missing although another partition has no copy from that source partition', () => {
    const move = new Move(2, 4, 'java').write(1, ...times(3, ['a', 'c']));
    move.partition(1).splice(1, 1);
    expect(move.compare()).toEqual({ ...EQUAL, compared: 6, missing: 1 });
    expect(move.compare({ isHashKnown: false })).toEqual({ ...EQUAL, compared: 5, deleted: 1 });
  });

  it('the oldest copy is missing if the destination says that it has deleted nothing', () => {
    const move = new Move(4, 2).write(3, ...times(2, ['a']));
    move.partition(1).shift();
    expect([move.compare({ hasKeptAll: true }), move.compare()]).toMatchObject([{ missing: 1 }, { deleted: 1 }]);
  });
});

it('a move waits for the last chunk of a message that has begun in an earlier comparison', () => {
  const layout = classicLayout(1);
  const segment = layout.active[0] as Segment;
  const comparison = new Comparison({
    from: 'a',
    to: 'b',
    layout,
    codecs,
    ttlMs: 0,
    nowMs,
    skipped: new Set(),
    isMove: true,
  });
  const { bytes } = single({ chunk: { uuid: 'large', numChunks: 2, totalSize: 8, chunkId: 1 } }, { stamp: false });
  const position = positionOf(0, 1);
  comparison.addEntry(segment, { position, bytes });
  comparison.endSource();
  expect(comparison.spans()).toEqual([{ segment, first: position, last: position }]);
});
