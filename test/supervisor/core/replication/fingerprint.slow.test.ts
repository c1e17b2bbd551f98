/** If a copy had another fingerprint than its original, the original would be sent again after a crash. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { joinBuffers, parseEntry, restamp } from '../../../../src/modules/entry/index.js';
import type { RemoteLayout } from '../../../../src/modules/fit-checks/index.js';
import { rebatch } from '../../../../src/modules/re-batcher/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { KnownCopies, readCopy } from '../../../../src/supervisor/core/replication/recovery/found.js';
import { codecs } from '../../../support/codecs.js';
import { arbAnyEntry } from '../../../support/entries.js';
import { ENTRIES, fixtureBytes } from '../../../support/fixtures.js';
import { OPTIONS, remoteOf, segment, WHOLE_SOURCE } from '../../../support/rebatch.js';

const position = { ledgerId: 7n, entryId: 3n };
const decoding = { codecs };
const REMOTE = remoteOf([0, 0x8000], [0x4000, 0x8000]);

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Makes each kind of copy of an entry, and checks that read-back takes it for a copy of that entry. Returns their number. */
function checkCopies(bytes: Uint8Array, remote: RemoteLayout): number {
  const entry = attempt(() => parseEntry(bytes));
  if (entry === undefined || entry.metadata.markerType !== undefined) return 0;
  const stamp = { replicatedFrom: 'a', sourcePosition: position };
  const stamps = [stamp, { ...stamp, schemaVersion: Uint8Array.of(9), bucketHash: 5, isSentAgain: true }];
  const wholes = stamps.map((options) => restamp(entry, options));
  // A small limit divides the parts further. Entries that cannot be opened have no parts.
  const variants = [{ keepCodec: true }, { keepCodec: false }, { keepCodec: false, maxEntryBytes: 300 }];
  const parts = variants.flatMap(
    (more) => attempt(() => rebatch(entry, WHOLE_SOURCE, remote, { ...OPTIONS, stamp, ...more })) ?? [],
  );
  const copies = [...wholes, ...parts.map(({ buffers }) => buffers)];
  for (const buffers of copies) {
    const copy = readCopy({ position, bytes: joinBuffers(buffers) }, segment(0, FULL_RANGE), 'a', decoding);
    expect(copy?.fingerprint).toBeTypeOf('number');
    const sought = { position, publishTimeMs: entry.metadata.publishTimeMs, content: { entry, decoding } };
    const isFound = (change: number) => {
      const found = new KnownCopies();
      if (copy !== undefined) found.addCopies([{ ...copy, fingerprint: (copy.fingerprint ?? 0) + change }], 0);
      return found.hasChunk(sought) || found.of(sought, WHOLE_SOURCE).length > 0;
    };
    expect([isFound(0), isFound(1)]).toEqual([true, false]);
  }
  return copies.length;
}

it('every copy and every part of a generated entry is recognised by its fingerprint', async () => {
  await fc.assert(fc.property(arbAnyEntry(codecs), ({ bytes }) => void checkCopies(bytes, REMOTE)));
});

it('every copy and every part of the entries that Pulsar has written is recognised by its fingerprint', () => {
  const counts = ENTRIES.map(({ file }) => checkCopies(fixtureBytes(file), REMOTE));
  expect(counts.filter((count) => count > 2).length).toBeGreaterThan(10);
}, 120_000);
