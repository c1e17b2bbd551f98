/** Packing batches into runs, and reading them from any position. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { comparePositions } from '../../../src/replication/index.js';
import type { Run } from '../../../src/replication/ready-store/database.js';
import { numberOf, positionOf, timeOf } from '../../../src/replication/ready-store/positions.js';
import { backlogAfter, batchesOf, pack, unpack } from '../../../src/replication/ready-store/runs.js';
import { hex } from '../../support/expect.js';

const PAGE_BYTES = 8_000;

const anyBatch = fc.oneof(
  { weight: 4, arbitrary: fc.uint8Array({ maxLength: 20 }) },
  fc.tuple(fc.nat(9_000), fc.nat(255)).map(([length, byte]) => new Uint8Array(length).fill(byte)),
);
const anyStamp = fc.tuple(fc.nat(0x7fff), fc.nat(0x7fff)).map(([min, width]) => ({ min, max: min + width }));
const anyAppend = fc.record({
  origin: fc.constantFrom(null, 'west'),
  gap: fc.nat(1_500),
  entries: fc.array(fc.record({ data: anyBatch, stamp: anyStamp, tag: fc.string() }), { minLength: 1, maxLength: 8 }),
});
const anyAppends = fc.array(anyAppend, { minLength: 1, maxLength: 4 });
type Appends = typeof anyAppends extends fc.Arbitrary<infer Value> ? Value : never;

/** The rows that a database stores for these appends, and each batch with its position. */
function logOf(appends: Appends) {
  const rows: Run[] = [];
  const batches = [];
  let last = 0;
  for (const { origin, gap, entries } of appends) {
    last += gap;
    const life = origin === null ? 'life' : null;
    batches.push(...entries.map((entry, i) => ({ ...entry, number: last + 1 + i, isCopy: origin !== null })));
    const part = pack(
      { segmentId: 0, origin },
      entries.map(({ data }) => data),
      entries.map(({ stamp }) => stamp),
      origin === null ? [] : entries.map(({ tag }) => tag),
    );
    let offset = 0;
    for (const [count, frameBytes] of part.runs) {
      last += count;
      rows.push({ last, count, origin, life, frames: part.frames.subarray(offset, offset + frameBytes) });
      offset += frameBytes;
    }
  }
  return { rows, batches };
}

const bytesOf = (batches: readonly { readonly data: Uint8Array }[]) =>
  batches.reduce((sum, { data }) => sum + data.length, 0);

it('each run has whole batches, and only a run of one batch exceeds a page', async () => {
  await fc.assert(
    fc.property(anyAppends, (appends) => {
      const { rows, batches } = logOf(appends);
      expect(rows.flatMap(({ frames }) => batchesOf(frames)).map(hex)).toEqual(batches.map(({ data }) => hex(data)));
      for (const { count, frames } of rows) {
        expect(batchesOf(frames)).toHaveLength(count);
        expect(count === 1 || frames.length <= PAGE_BYTES).toBe(true);
      }
    }),
  );
});

it('a read returns the batches after its position, up to its limits, and always the first', async () => {
  const anyLimit = fc.record({
    maxBatches: fc.integer({ min: 1, max: 20 }),
    maxBytes: fc.nat(20_000),
    ignoresCopyData: fc.boolean(),
  });
  await fc.assert(
    fc.property(anyAppends, fc.nat(), anyLimit, (appends, choice, limit) => {
      const { rows, batches } = logOf(appends);
      const after = batches[choice % (batches.length + 1)]?.number ?? -1;
      const runs = rows.filter(({ last }) => last > after);
      const loaded = runs.map((run) =>
        run.origin !== null && limit.ignoresCopyData ? { ...run, frames: new Uint8Array() } : run,
      );
      const page = { runs: loaded, deletedUpTo: null, headAtEnd: null };
      const facts = { exists: true, generation: 0 };
      const read = unpack(page, { topic: 'orders', segmentId: 0, after, ...limit }, facts);

      const later = batches
        .filter(({ number }) => number > after)
        .map((batch) =>
          batch.isCopy && limit.ignoresCopyData
            ? { ...batch, data: new Uint8Array(), stamp: undefined, tag: undefined }
            : batch,
        );
      const expected = later
        .filter((_, i) => i === 0 || (i < limit.maxBatches && bytesOf(later.slice(0, i + 1)) <= limit.maxBytes))
        .map(({ number, data, isCopy, stamp, tag }) => ({
          position: positionOf(number),
          data: hex(data),
          isCopy,
          life: isCopy ? undefined : 'life',
          tag: isCopy ? tag : undefined,
          stamp,
        }));
      expect(read.batches.map((batch) => ({ ...batch, data: hex(batch.data) }))).toEqual(expected);
      expect(read.factsAtEnd).toBe(expected.length === later.length ? facts : undefined);
    }),
  );
});

it('a backlog counts the local batches after its position, also within a run', async () => {
  await fc.assert(
    fc.property(anyAppends, fc.nat(), (appends, choice) => {
      const { rows, batches } = logOf(appends);
      const after = batches[choice % (batches.length + 1)]?.number ?? -1;
      const runs = rows.filter(({ last, origin }) => last > after && origin === null);
      const [first] = runs;
      const ofRuns = first && {
        batches: runs.reduce((sum, { count }) => sum + count, 0),
        frameBytes: runs.reduce((sum, { frames }) => sum + frames.length, 0),
        first: first.count > 1 ? first : { ...first, frames: new Uint8Array() },
      };
      const later = batches.filter(({ number, isCopy }) => number > after && !isCopy);
      expect(backlogAfter(ofRuns ?? null, after)).toEqual({
        batches: later.length,
        bytes: bytesOf(later),
        oldestAtMs: later[0] && timeOf(later[0].number),
      });
    }),
  );
});

it('a frame with a tag gives the batch without it', () => {
  const header = [0, 0, 0, 1, 0, 0, 0xff, 0xff, 0, 2];
  expect(batchesOf(Uint8Array.of(...header, 0xaa, 0xbb, 7, ...header, 0xcc, 0xdd, 8)).map(hex)).toEqual(['07', '08']);
});

it('a stored number is above the number of any position exactly if its own position comes later', async () => {
  const anyId = fc.oneof(fc.bigInt(0n, 3n), fc.bigInt(995n, 1_005n), fc.bigInt(0n, 2n ** 63n - 1n));
  await fc.assert(
    fc.property(fc.nat(4_000), fc.record({ ledgerId: anyId, entryId: anyId }), (number, position) => {
      expect(number > numberOf(position)).toBe(comparePositions(positionOf(number), position) > 0);
      expect(numberOf(positionOf(number))).toBe(number);
    }),
  );
});
