import fc from 'fast-check';
import { expect, it } from 'vitest';
import { RunCopier, WireWriter } from '../../../src/modules/entry/index.js';
import { cases } from '../../support/cases.js';

it('a text field has the bytes of UTF-8, whatever its length and its characters are', () => {
  const ascii = fc.string({ unit: 'binary-ascii', minLength: 60, maxLength: 70 });
  const text = fc.oneof(ascii, fc.string({ unit: 'binary' }), fc.constantFrom('', '\x7f', 'a\x80', 'ÿ'));
  fc.assert(
    fc.property(fc.array(text), (texts) => {
      const [written, expected] = [new WireWriter(), new WireWriter()];
      for (const one of texts) written.text(1, one);
      for (const one of texts) expected.bytesField(1, Buffer.from(one));
      expect(written.written()).toEqual(expected.written());
    }),
    { numRuns: cases(100) },
  );
});

it('a copied range has the bytes of its source, also those that read as NaN, and no byte around it changes', () => {
  // Signalling and quiet NaNs, infinity, -0 and a subnormal number, in little-endian order.
  const floats = ['010000000000f07f', '010000000000f4ff', '050000000000f87f', '000000000000f07f', '0000000000000080'];
  const float = fc.constantFrom(...floats, '0100000000000000').map((hex) => Buffer.from(hex, 'hex'));
  const piece = fc.oneof(float, fc.uint8Array({ minLength: 8, maxLength: 8 }), fc.uint8Array({ maxLength: 200 }));
  fc.assert(
    fc.property(fc.array(piece), fc.nat(9), fc.nat(9), (pieces, start, at) => {
      const range = Buffer.concat(pieces);
      const between = (before: number, byte: number) =>
        new Uint8Array(Buffer.concat([Buffer.alloc(before, byte), range, Buffer.alloc(9, byte)]));
      const target = new Uint8Array(at + range.length + 9).fill(2);
      expect(new RunCopier(target, between(start, 1)).copy(at, start, start + range.length)).toBe(at + range.length);
      expect(target).toEqual(between(at, 2));
    }),
    { numRuns: cases(300) },
  );
});
