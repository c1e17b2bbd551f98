import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { WireWriter } from '../../../src/modules/entry/index.js';
import { cases } from '../../support/cases.js';

it('a text field has the bytes of UTF-8, whatever its length and its characters are', async () => {
  const ascii = fc.string({ unit: 'binary-ascii', minLength: 60, maxLength: 70 });
  const text = fc.oneof(ascii, fc.string({ unit: 'binary' }), fc.constantFrom('', '\x7f', 'a\x80', 'ÿ'));
  await fc.assert(
    fc.property(fc.array(text), (texts) => {
      const [written, expected] = [new WireWriter(), new WireWriter()];
      for (const one of texts) written.text(1, one);
      for (const one of texts) expected.bytesField(1, Buffer.from(one));
      expect(written.written()).toEqual(expected.written());
    }),
    { numRuns: cases(100) },
  );
});
