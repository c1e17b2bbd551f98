/** Today's code and the last release make the same bytes and the same errors from any entry, also from a damaged one. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32c } from '@node-rs/crc32';
import { buildSync } from 'esbuild';
import * as fc from 'fast-check';
import { byKeyBytes, entryChecksum } from 'isthmus';
import * as core from 'isthmus/core';
import { afterAll, expect, it } from 'vitest';
import { sourceOf } from '../../scripts/package/sources.js';
import { checkOut, LAST_RELEASE } from '../../scripts/releases.js';
import { cases } from '../support/cases.js';
import { codecs } from '../support/codecs.js';
import { arbAnyEntry } from '../support/entries.js';

const folder = mkdtempSync(join(tmpdir(), 'isthmus-entries-'));
afterAll(() => rmSync(folder, { recursive: true }));
await checkOut(LAST_RELEASE, folder, 'src');
const outfile = join(folder, 'core.mjs');
const [index, replication] = ['core/index', 'core/replication/index'].map((module) => sourceOf(folder, module));
const contents = `export * from './src/${index}.ts'; export { entryChecksum } from './src/${replication}.ts';`;
buildSync({ stdin: { contents, resolveDir: folder }, outfile, bundle: true, format: 'esm' });
const today = { ...core, entryChecksum };
const released: typeof today = await import(outfile);

/** Compares both results, and returns `returned` or the code of the error. */
function compare(call: (version: typeof today) => unknown): string {
  const [now, before] = [today, released].map((version) => {
    try {
      const asText = (_: string, value: unknown) =>
        value instanceof Uint8Array
          ? Buffer.from(value).toString('hex')
          : typeof value === 'bigint'
            ? `${value}n`
            : value;
      return { code: 'returned', text: JSON.stringify(call(version), asText) };
    } catch (error) {
      // The last release names a package for the two codecs that Node has.
      const namedPackage = /(?<=no codec for (zlib|zstd).*), which needs the package .*/;
      const text = version === released ? String(error).replace(namedPackage, '') : String(error);
      return { code: (error as core.IsthmusError).code, text };
    }
  });
  expect(now).toEqual(before);
  return `${now?.code}`;
}

const often = <T>(usual: T, other: fc.Arbitrary<T>) => fc.oneof({ weight: 4, arbitrary: fc.constant(usual) }, other);
const rarely = <T>(value: fc.Arbitrary<T>) => often<T | undefined>(undefined, value);

/** Most damaged entries get a matching checksum, so that the damage reaches the readers of the messages. */
const entries = fc
  .tuple(
    arbAnyEntry(codecs),
    often([], fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 2 })),
    often(true, fc.constant(false)),
  )
  .map(([entry, changes, isResealed]) => {
    const bytes = Buffer.from(entry.bytes);
    for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
    if (isResealed && entry.header === 'checksum') bytes.writeUInt32BE(crc32c(bytes.subarray(6)), 2);
    return bytes;
  });

const stamps = fc.record({
  replicatedFrom: often('east', fc.constantFrom('', 'wést')),
  sourcePosition: fc.constantFrom('7:3', { ledgerId: 1007n, entryId: 6n }, { ledgerId: 2n ** 62n, entryId: 0n }),
  schemaVersion: rarely(fc.uint8Array({ maxLength: 8 })),
  removeTransaction: rarely(fc.boolean()),
  isSentAgain: rarely(fc.boolean()),
  usesMovedPosition: rarely(fc.boolean()),
});

const activeOf = (options: object) => core.createLayout({ nowMs: 0, ...options }).active;
const classic = activeOf({ partitions: 3 }).map(({ segmentId, range, entryBucketSplits }) => ({
  ...{ segmentId, range, entryBucketSplits },
  legacyTopicName: `persistent://t/n/orders-partition-${segmentId}`,
}));
const remotes = fc.constantFrom(
  ...[{ segments: 1, buckets: 8 }, { segments: 5, buckets: 3 }, { partitions: 5 }].map((options) => ({
    active: activeOf(options),
  })),
  ...[undefined, 'murmur3', 'java', 'go', 'sourcePartition'].map((partitioner) => ({ active: classic, partitioner })),
);

const sources = fc.record({
  segmentId: fc.nat(9),
  range: fc.constantFrom({ start: 0, end: 0xffff }, { start: 0x4000, end: 0x4fff }),
  legacy: fc.boolean(),
  segmentHash: rarely(fc.constant(byKeyBytes((key) => 257 * (key[0] ?? 0)))),
});

const choices = fc.record({
  stamp: stamps,
  codecs: often(codecs, fc.constant({})),
  maxEntryBytes: often(1_000_000, fc.integer({ min: 100, max: 900 })),
  keepCodec: rarely(fc.boolean()),
  only: rarely(fc.array(fc.nat(9)).map((indexes) => new Set(indexes))),
  done: rarely(fc.nat(0xffff).map((end) => [{ range: { start: 0, end: 0xffff }, buckets: { start: 0, end } }])),
});

it('rebatch gives the parts or the error of the last release', async () => {
  const outcomes = new Set<string>();
  const property = fc.property(entries, sources, remotes, choices, (bytes, source, { ...layout }, options) => {
    const remote = { cluster: 'west', ...layout };
    const divide = (version: typeof today, input: Uint8Array) =>
      version.rebatch(version.parseEntry(input), source, remote, options);
    const outcome = compare((version) => divide(version, bytes));
    outcomes.add(outcome);
    // A part is a copy, whose position and partition the next division replaces.
    const [part] = outcome === 'returned' ? divide(today, bytes) : [];
    if (part !== undefined) compare((version) => divide(version, core.joinBuffers(part.buffers)));
  });
  await fc.assert(property, { numRuns: cases(6_000) });
  const expected = [
    'returned',
    'checksumMismatch',
    'undecodableBatch',
    'codecUnavailable',
    'tooLarge',
    'malformedEntry',
  ];
  expect([...outcomes]).toEqual(expect.arrayContaining(expected));
});

it('restamp and entryChecksum give the results or the error of the last release', async () => {
  const property = fc.property(entries, stamps, stamps, (bytes, first, second) => {
    compare((version) => version.entryChecksum(bytes));
    compare(({ parseEntry, restamp, joinBuffers }) => {
      const copy = restamp(parseEntry(bytes), first);
      return [copy, restamp(parseEntry(joinBuffers(copy)), second), parseEntry(bytes).metadata.publishTimeMs];
    });
  });
  await fc.assert(property, { numRuns: cases(2_000) });
});
