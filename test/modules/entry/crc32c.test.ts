/** Checksums, compared with those of Pulsar. */
import { crc32c as native } from '@node-rs/crc32';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  crc32c,
  joinBuffers,
  parseEntry,
  restamp,
  shiftCrc,
  verifyChecksum,
} from '../../../src/modules/entry/index.js';
import { codecs } from '../../support/codecs.js';
import { arbAnyEntry, frameEntry, rawField } from '../../support/entries.js';
import { CRCS } from '../../support/fixtures.js';

const PERIOD = Uint8Array.from({ length: 256 }, (_, i) => (i * 31 + 7) & 255);
const content = (length: number) => Buffer.alloc(length, PERIOD);
const word = (crc: string) => Number.parseInt(crc, 16);
const ONE_MIB = content(1024 * 1024);

describe('CRC32C', () => {
  it('checksums equal those of Pulsar for all test data', () => {
    for (const { length, crc } of CRCS.prefixes) expect(crc32c(ONE_MIB, 0, length), `${length} bytes`).toBe(word(crc));
    for (const { text, hex, crc } of CRCS.texts) {
      expect(crc32c(text === undefined ? Buffer.from(hex ?? '', 'hex') : Buffer.from(text)), text ?? hex).toBe(
        word(crc),
      );
    }
  });

  it('a checksum can be computed in two parts at any offset, in native code and in JavaScript', async () => {
    await fc.assert(
      fc.property(fc.nat({ max: 700 }), fc.nat({ max: 700 }), fc.nat({ max: 9 }), (first, second, offset) => {
        const cut = offset + first;
        const whole = crc32c(ONE_MIB, offset, cut + second);
        expect(crc32c(ONE_MIB, cut, cut + second, crc32c(ONE_MIB, offset, cut))).toBe(whole);
        expect(crc32c(ONE_MIB, cut, cut + second, crc32c(ONE_MIB, offset, cut, 0, native), native)).toBe(whole);
        expect(crc32c(ONE_MIB.subarray(offset), 0, first + second)).toBe(whole);
        expect(crc32c(Uint8Array.from(ONE_MIB.subarray(offset, cut + second)))).toBe(whole);
      }),
      { numRuns: 300 },
    );
  });

  it('the checksum of two joined inputs is computed from both checksums, as in Pulsar (E3 moved checksum)', () => {
    for (const { first, second, crcFirst, crcSecond, crcBoth } of CRCS.concatenations) {
      expect((shiftCrc(word(crcFirst), second) ^ word(crcSecond)) >>> 0, `${first} + ${second}`).toBe(word(crcBoth));
    }
  });

  it('if the start of an input changes, the new checksum is computed without reading the rest (E3 moved checksum)', () => {
    for (const { crcOld, crcOldHead, crcNewHead, crcNew, crcTail, tailLength } of CRCS.headReplaced) {
      const moved = (word(crcOld) ^ shiftCrc(word(crcOldHead) ^ word(crcNewHead), tailLength)) >>> 0;
      expect(moved, `tail of ${tailLength}`).toBe(word(crcNew));
      expect((shiftCrc(word(crcNewHead), tailLength) ^ word(crcTail)) >>> 0).toBe(word(crcNew));
    }
  });

  it('advancing a CRC over m bytes and then n bytes equals advancing it over m + n bytes (E3 moved checksum)', async () => {
    const length = fc.oneof(
      fc.nat({ max: 70 }),
      fc.constantFrom(4095, 4096, 262143, 262144, 2 ** 31, 2 ** 40),
      fc.nat(),
    );
    await fc.assert(
      fc.property(fc.nat(), length, length, (difference, a, b) => {
        expect(shiftCrc(shiftCrc(difference, a), b)).toBe(shiftCrc(difference, a + b));
      }),
      { numRuns: 200 },
    );
    expect(shiftCrc(shiftCrc(1, 2 ** 31), 2 ** 31)).toBe(shiftCrc(1, 2 ** 32));
  });
});

describe('the checksum of an entry after restamp', () => {
  const LENGTHS = [0, 1, 63, 64, 65, 4095, 4096, 262143, 16 * 1024 * 1024];
  const options = { replicatedFrom: 'a', sourcePosition: '7:3' };

  it.each(LENGTHS)(
    'after `restamp`, the checksum of an entry equals one computed from all bytes, with a payload of %i bytes (E3 moved checksum)',
    (length) => {
      const payload = content(length);
      for (const name of ['p', 'p'.repeat(300)]) {
        const metadata = Buffer.concat([rawField(1, name), rawField(2, 1n), rawField(3, 1n)]);
        const { head } = restamp(parseEntry(frameEntry({ metadata, payload, checksum: true })), options);
        expect(Buffer.from(head).readUInt32BE(2)).toBe(crc32c(payload, 0, length, crc32c(head, 6)));
      }
    },
  );

  it('after `restamp`, the checksum of any entry equals one computed from all bytes (E3 moved checksum)', async () => {
    await fc.assert(
      fc.property(arbAnyEntry(codecs, { headers: ['checksum', 'broker+checksum'] }), ({ bytes }) => {
        const joined = joinBuffers(restamp(parseEntry(bytes), options));
        expect(parseEntry(joined).checksum).toBe(crc32c(joined, 6));
      }),
      { numRuns: 400 },
    );
  });

  it('restamp does not read the payload, and the new checksum still detects earlier damage (E3 moved checksum)', () => {
    const length = 16 * 1024 * 1024;
    const metadata = Buffer.concat([rawField(1, 'p'), rawField(2, 1n), rawField(3, 1n)]);
    const bytes = frameEntry({ metadata, payload: content(length), checksum: true });
    const untouched = restamp(parseEntry(bytes), options).head;
    const entry = parseEntry(bytes);
    entry.payload.fill(0xee);
    const { head, payload } = restamp(entry, options);
    expect(Buffer.compare(head, untouched)).toBe(0);
    expect(Buffer.from(head).readUInt32BE(2)).toBe(crc32c(content(length), 0, length, crc32c(head, 6)));
    expect(payload[0]).toBe(0xee);
    expect(verifyChecksum(parseEntry(joinBuffers({ head, payload })))).toBe('mismatch');
  });
});
