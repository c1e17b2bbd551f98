/**
 * `restamp` copies an entry and adds the fields of a replicator. Compares these copies with those that Pulsar's own classes
 * wrote, and with the source entries.
 */
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Entry,
  joinBuffers,
  Outer,
  parseEntry,
  type RestampOptions,
  readBatch,
  restamp,
  SOURCE_POSITION_PROPERTY,
  verifyChecksum,
  withProducerName,
} from '../../../src/modules/entry/index.js';
import { codecs } from '../../support/codecs.js';
import { arbAnyEntry, frameEntry, type RawField, rawField, splitFields } from '../../support/entries.js';
import { hex, refusal, sameBytes } from '../../support/expect.js';
import { ENTRIES, fixture, fixtureBytes, fixtureEntry, RESTAMPS } from '../../support/fixtures.js';
import { expectedOuter, outerOf } from '../../support/outer.js';

const STAMP: RestampOptions = { replicatedFrom: 'a', sourcePosition: { ledgerId: 12n, entryId: 34n } };

const restamped = (entry: Entry, options = STAMP): Entry => parseEntry(joinBuffers(restamp(entry, options)));

describe('restamp, compared with Pulsar', () => {
  it.each(RESTAMPS.map((record) => [record.source, record] as const))(
    'restamp gives the entry %s the same fields as Pulsar does when it replicates (E2 metadata view, E3 moved checksum)',
    (_, record) => {
      const { schemaVersion, ...options } = record.options;
      const source = parseEntry(fixtureBytes(record.source));
      const result = restamped(source, {
        ...options,
        schemaVersion: schemaVersion === undefined ? undefined : Buffer.from(schemaVersion, 'hex'),
      });
      expect(outerOf(result.metadata)).toEqual(expectedOuter(record.outer));
      expect(createHash('sha256').update(result.payload).digest('hex')).toBe(record.payloadSha256);
      expect(result.header).toBe(record.checksum === null ? 'none' : 'checksum');
      const verdict = record.sourceChecksumValid ? 'ok' : 'mismatch';
      expect(verifyChecksum(result)).toBe(record.checksum === null ? 'absent' : verdict);

      const golden = parseEntry(fixtureBytes(record.result));
      expect(outerOf(golden.metadata)).toEqual(outerOf(result.metadata));
      const sourceRecord = ENTRIES.find(({ file }) => file === record.source);
      for (const { bytes } of sourceRecord?.unknownFields ?? []) expect(hex(result.metadataBytes)).toContain(bytes);
      // The copies made by isthmus and by Pulsar may differ in field order, so compare only their lengths. Skip entries with
      // unknown or duplicate metadata fields, which Pulsar does not preserve.
      const dropped = splitFields(source.metadataBytes).filter(({ field }) => field > Outer.stampMax);
      const plain = dropped.length === 0 && !record.source.includes('twice');
      if (plain) expect(result.bytes.length).toBe(golden.bytes.length);
    },
  );
});

const arbOptions = fc.record<RestampOptions>(
  {
    replicatedFrom: fc.constantFrom('a', 'eu-west', 'größe'),
    sourcePosition: fc.oneof(
      fc.constantFrom<RestampOptions['sourcePosition']>('7:3:65535', '9223372036854775807:0'),
      fc.record({
        ledgerId: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
        entryId: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
      }),
    ),
    schemaVersion: fc.uint8Array({ maxLength: 9 }),
    removeTransaction: fc.boolean(),
  },
  { requiredKeys: ['replicatedFrom', 'sourcePosition'] },
);

/** True for the fields that `restamp` replaces or removes. */
function isOwned({ field, value }: RawField, options: RestampOptions): boolean {
  if (field === Outer.replicatedFrom) return true;
  if (field === Outer.schemaVersion) return options.schemaVersion !== undefined;
  if (field === Outer.txnLeastBits || field === Outer.txnMostBits) return options.removeTransaction !== false;
  return field === Outer.properties && propertyName(value) === SOURCE_POSITION_PROPERTY;
}

function propertyName(value: RawField['value']): string {
  const name = typeof value === 'bigint' ? undefined : splitFields(value).findLast(({ field }) => field === 1)?.value;
  return Buffer.from(name as Uint8Array).toString('utf8');
}

const text = ({ sourcePosition: at }: RestampOptions) => (typeof at === 'string' ? at : `${at.ledgerId}:${at.entryId}`);

describe('restamp', () => {
  it('restamp keeps all other metadata bytes in order, and only the new fields are added (E2 metadata view)', async () => {
    await fc.assert(
      fc.property(arbAnyEntry(codecs), arbOptions, ({ bytes }, options) => {
        const source = parseEntry(bytes);
        const { metadataBytes, metadata } = restamped(source, options);
        const fields = splitFields(source.metadataBytes);
        const kept = Buffer.concat(fields.filter((field) => !isOwned(field, options)).map((field) => field.bytes));
        expect(hex(metadataBytes.subarray(0, kept.length))).toBe(hex(kept));
        const added = splitFields(metadataBytes.subarray(kept.length));
        expect(added.every((field) => isOwned(field, options))).toBe(true);
        expect(added).toHaveLength(options.schemaVersion === undefined ? 2 : 3);
        const positions = metadata.properties.filter(([name]) => name === SOURCE_POSITION_PROPERTY);
        expect(positions).toEqual([[SOURCE_POSITION_PROPERTY, text(options)]]);
        expect(metadata.replicatedFrom).toBe(options.replicatedFrom);
        if (options.schemaVersion !== undefined) expect(hex(metadata.schemaVersion)).toBe(hex(options.schemaVersion));
      }),
      { numRuns: 150 },
    );
  });

  it('calling restamp twice with the same options gives the same bytes as calling it once (E2 metadata view)', async () => {
    await fc.assert(
      fc.property(arbAnyEntry(codecs), arbOptions, ({ bytes }, options) => {
        const once = joinBuffers(restamp(parseEntry(bytes), options));
        expect(hex(joinBuffers(restamp(parseEntry(once), options)))).toBe(hex(once));
      }),
      { numRuns: 120 },
    );
  });

  it('an entry that restamp returns has no broker header, and a checksum only if the source has one (E1 headers)', async () => {
    await fc.assert(
      fc.property(arbAnyEntry(codecs), ({ bytes, header }) => {
        const result = restamped(parseEntry(bytes));
        expect(result.broker).toBeUndefined();
        expect(result.header).toBe(header.endsWith('checksum') ? 'checksum' : 'none');
        expect(verifyChecksum(result)).toBe(header.endsWith('checksum') ? 'ok' : 'absent');
      }),
    );
  });

  it('restamp does not copy the payload (E4 shared payload)', async () => {
    await fc.assert(
      fc.property(arbAnyEntry(codecs), ({ bytes }) => {
        const entry = parseEntry(bytes);
        const { head, payload } = restamp(entry, STAMP);
        expect(payload.buffer).toBe(bytes.buffer);
        expect(payload.byteOffset).toBe(entry.payload.byteOffset);
        expect(payload.length).toBe(entry.payload.length);
        expect(head.buffer).not.toBe(bytes.buffer);
        expect(Buffer.from(bytes).includes(Buffer.from(head))).toBe(false);
      }),
    );
  });

  it('if the checksum of an entry is wrong, it is still wrong after restamp (E3 moved checksum)', async () => {
    const arb = arbAnyEntry(codecs, { headers: ['checksum', 'broker+checksum'] });
    await fc.assert(
      fc.property(arb, fc.nat(), fc.integer({ min: 1, max: 255 }), arbOptions, ({ bytes }, place, flip, options) => {
        const entry = parseEntry(bytes);
        const crcAt = entry.metadataBytes.byteOffset - bytes.byteOffset - 8;
        const places = [0, 1, 2, 3].map((i) => crcAt + i);
        for (let at = bytes.length - entry.payloadLength; at < bytes.length; at++) places.push(at);
        const corrupt = Uint8Array.from(bytes);
        const at = places[place % places.length] as number;
        corrupt[at] = (corrupt[at] as number) ^ flip;
        const source = parseEntry(corrupt);
        expect(verifyChecksum(source)).toBe('mismatch');
        expect(verifyChecksum(restamped(source, options))).toBe('mismatch');
      }),
      { numRuns: 120 },
    );
  });

  it('restamp removes the transaction id by default and keeps it on request (B22 transaction ids, E2 metadata view)', () => {
    const txn = { mostBits: 1n, leastBits: 1n };
    const ids = [rawField(Outer.txnLeastBits, 1n), rawField(Outer.txnMostBits, 1n)];
    const cases = [ids, ids.toReversed(), [...ids, ...ids], ids.slice(0, 1), ids.slice(1)].map((fields) => {
      return parseEntry(frameEntry({ metadata: minimal(...fields), payload: Buffer.from('x'), checksum: true }));
    });
    for (const entry of cases) {
      const result = restamped(entry);
      expect(splitFields(result.metadataBytes).some(({ field }) => field === 22 || field === 23)).toBe(false);
      expect(result.metadata.txn).toBeUndefined();
      const kept = restamped(entry, { ...STAMP, removeTransaction: false });
      expect(kept.metadata.txn).toEqual(entry.metadata.txn);
      expect(hex(kept.metadataBytes)).toContain(hex(entry.metadataBytes));
    }
    expect(cases[0]?.metadata.txn).toEqual(txn);
  });

  it('restamp replaces old source positions by a single new one, and other properties stay as they are (B28 copied property)', () => {
    const stale = (value: string) => property(SOURCE_POSITION_PROPERTY, value);
    const values = ['900:12', 'abc', '1', '1:2:3:4', '-1:5', '18446744073709551616:0', ''];
    const metadata = minimal(
      property('a', '1'),
      ...values.map(stale),
      property('b', '2'),
      property('a', '1'),
      stale('1:1'),
    );
    const entry = parseEntry(frameEntry({ metadata, payload: Buffer.from('x'), checksum: true }));
    expect(entry.metadata.sourcePosition).toBe('1:1');
    expect(restamped(entry).metadata.properties).toEqual([
      ['a', '1'],
      ['b', '2'],
      ['a', '1'],
      [SOURCE_POSITION_PROPERTY, '12:34'],
    ]);
    const oddKey = Buffer.concat([rawField(1, 'a'), rawField(2, '9:9'), rawField(1, SOURCE_POSITION_PROPERTY)]);
    const odd = parseEntry(frameEntry({ metadata: minimal(rawField(4, oddKey)), payload: Buffer.from('x') }));
    expect(odd.metadata.sourcePosition).toBe('9:9');
    expect(restamped(odd).metadata.properties).toEqual([[SOURCE_POSITION_PROPERTY, '12:34']]);
  });

  it('a property with a similar name is not treated as a source position (B28 copied property)', () => {
    const near = [
      `${SOURCE_POSITION_PROPERTY}X`,
      SOURCE_POSITION_PROPERTY.slice(0, -1),
      SOURCE_POSITION_PROPERTY.toLowerCase(),
    ];
    const metadata = minimal(...near.map((name) => property(name, '1:2')));
    const entry = parseEntry(frameEntry({ metadata, payload: Buffer.from('x') }));
    expect(entry.metadata.sourcePosition).toBeUndefined();
    expect(restamped(entry).metadata.properties.map(([name]) => name)).toEqual([...near, SOURCE_POSITION_PROPERTY]);
  });

  it('restamp keeps replicate_to and replaces an old replicated_from (B26 ignored target list)', () => {
    const lists = [['__local__'], ['b'], ['b', 'b'], []];
    for (const list of lists) {
      const fields = [
        ...list.map((cluster) => rawField(Outer.replicateTo, cluster)),
        rawField(Outer.replicatedFrom, 'z'),
      ];
      const entry = parseEntry(frameEntry({ metadata: minimal(...fields), payload: Buffer.from('x') }));
      expect(entry.metadata.replicateTo).toEqual(list);
      const { metadata, metadataBytes } = restamped(entry);
      expect(metadata.replicateTo).toEqual(list);
      expect(splitFields(metadataBytes).filter(({ field }) => field === Outer.replicatedFrom)).toHaveLength(1);
    }
  });

  it('restamp keeps a valid checksum valid, a missing one missing, and a wrong one wrong (B37 old checksum)', () => {
    const cases = {
      'bld-checksum': 'ok',
      'bld-none': 'absent',
      'bld-checksum-wrong': 'mismatch',
      'bld-payload-corrupt': 'mismatch',
      'bld-metadata-corrupt-broker': 'mismatch',
    };
    for (const [name, verdict] of Object.entries(cases)) {
      const entry = parseEntry(fixtureEntry(name));
      expect(verifyChecksum(entry), name).toBe(verdict);
      expect(verifyChecksum(restamped(entry)), name).toBe(verdict);
    }
  });

  it('a damaged payload is copied unchanged, and throws when the copy is opened (B24 undecodable entry)', () => {
    const damaged = ['bld-batch-cut', 'bld-batch-count-more', 'bld-size-short-zstd', 'bld-marked-compressed-but-plain'];
    for (const name of damaged) {
      const entry = parseEntry(fixtureEntry(name));
      const result = restamped(entry);
      expect(sameBytes(result.payload, entry.payload), name).toBe(true);
      expect(verifyChecksum(result), name).toBe('ok');
      expect(
        refusal(() => readBatch(result, codecs)),
        name,
      ).toBe('undecodableBatch');
    }
  });

  it('copying an encrypted entry with restamp preserves its payload and its encryption metadata (B43 encrypted payload)', () => {
    const encrypted = ENTRIES.filter((record) => record.encrypted);
    expect(encrypted.length).toBeGreaterThan(4);
    for (const { file } of encrypted) {
      const entry = parseEntry(fixtureBytes(file));
      const result = restamped(entry);
      const encryption = ({ metadataBytes }: Entry) =>
        splitFields(metadataBytes)
          .filter(({ field }) => field >= Outer.encryptionKeys && field <= Outer.encryptionParam)
          .map(({ bytes }) => hex(bytes));
      expect(encryption(result)).toEqual(encryption(entry));
      expect(sameBytes(result.payload, entry.payload)).toBe(true);
    }
  });

  it('restamp gives each chunk of a message its own source position (B49 chunks dropped, E10 position property)', () => {
    const chunks = [0, 1, 2].map((i) => parseEntry(fixtureEntry(`bld-chunk-${i}`)));
    expect(new Set(chunks.map(({ metadata }) => metadata.sequenceId)).size).toBe(1);
    expect(chunks.map(({ metadata }) => metadata.chunk?.chunkId)).toEqual([0, 1, 2]);
    expect(new Set(chunks.map(({ metadata }) => metadata.chunk?.uuid)).size).toBe(1);
    const sent = chunks.map((entry, i) => {
      return restamped(entry, { ...STAMP, sourcePosition: { ledgerId: 7n, entryId: BigInt(3 + i) } }).metadata;
    });
    expect(sent.map(({ sourcePosition }) => sourcePosition)).toEqual(['7:3', '7:4', '7:5']);
    expect(sent.map(({ chunk }) => chunk)).toEqual(chunks.map(({ metadata }) => metadata.chunk));
  });

  it('restamp keeps unknown fields and unusual encodings unchanged (E2 metadata view)', () => {
    for (const name of [
      'bld-unknown-appended',
      'bld-unknown-interleaved',
      'bld-unknown-next-and-highest',
      'bld-stamp-overlong-varint',
    ]) {
      const entry = parseEntry(fixtureEntry(name));
      const result = restamped(entry);
      expect(hex(result.metadataBytes)?.startsWith(hex(entry.metadataBytes) as string), name).toBe(true);
      for (const { bytes } of fixture(name).unknownFields ?? []) expect(hex(result.metadataBytes)).toContain(bytes);
    }
  });

  it('restamp throws for an empty cluster name or a malformed position, and this does not affect the next call', () => {
    const entry = parseEntry(fixtureEntry('bld-checksum'));
    expect(refusal(() => restamp(entry, { ...STAMP, replicatedFrom: '' }))).toBe('invalidArgument');
    for (const sourcePosition of [
      '',
      '1',
      '1:2:3:4',
      '-1:5',
      { ledgerId: -1n, entryId: 0n },
      { ledgerId: 0n, entryId: 2n ** 63n },
    ]) {
      expect(refusal(() => restamp(entry, { ...STAMP, sourcePosition }))).toBe('invalidPosition');
    }
    expect(restamped(entry).metadata.sourcePosition).toBe('12:34');
    expect(restamped(entry).metadata.replicatedFrom).toBe('a');
  });

  it('restamp replaces the schema version of an entry only if the option `schemaVersion` is given (E2 metadata view)', () => {
    const entry = parseEntry(fixtureEntry('bld-schema-version'));
    expect(hex(restamped(entry).metadata.schemaVersion)).toBe(hex(entry.metadata.schemaVersion));
    for (const schemaVersion of [Uint8Array.of(9), new Uint8Array(0), new Uint8Array(200).fill(3)]) {
      const { metadataBytes, metadata } = restamped(entry, { ...STAMP, schemaVersion });
      expect(hex(metadata.schemaVersion)).toBe(hex(schemaVersion));
      expect(splitFields(metadataBytes).filter(({ field }) => field === Outer.schemaVersion)).toHaveLength(1);
    }
  });
});

/** Returns metadata with the three fields that every entry must have, and with the given ones. */
function minimal(...fields: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([rawField(1, 'p'), rawField(2, 1n), rawField(3, 1n), ...fields]);
}

function property(name: string, value: string): Uint8Array {
  return rawField(Outer.properties, Buffer.concat([rawField(1, name), rawField(2, value)]));
}

describe('withProducerName', () => {
  it('a renamed copy has the same payload, the same other fields and an equally valid checksum', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(...RESTAMPS),
        fc.string({ unit: 'grapheme', maxLength: 200 }),
        ({ source }, suffix) => {
          const copy = restamp(parseEntry(fixtureBytes(source)), STAMP);
          const before = parseEntry(joinBuffers(copy));
          const producerName = before.metadata.producerName + suffix;
          for (const buffers of [copy, { head: before.bytes, payload: new Uint8Array(0) }]) {
            const after = parseEntry(
              joinBuffers(withProducerName(buffers, (metadata) => metadata.producerName + suffix)),
            );
            expect(outerOf(after.metadata)).toEqual({ ...outerOf(before.metadata), producer_name: producerName });
            expect(Buffer.compare(after.payload, before.payload)).toBe(0);
            expect(verifyChecksum(after)).toBe(verifyChecksum(before));
          }
        },
      ),
    );
  });
});
