import { expect, it } from 'vitest';
import { EarlyAcknowledgements, rangeOfEntry } from '../../../../src/supervisor/core/subscriptions/index.js';

const at = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });

// Each word is an entry of the source, with one letter for each copy: `x` is acknowledged, and `o` is not. The source has passed the first.
it.each([
  ['the same position', 'x o o', true, false],
  ['an earlier position', 'o o o', true, false],
  ['a later position', 'x x o', true, true],
  ['a single later message', 'x o x', true, true],
  ['a part of a batch, which the source may have acknowledged too', 'xx xo oo', true, false],
  ['all parts of a batch', 'xx xx oo', true, true],
  ['a gap, of which the source shows only the number', 'o x o', false, false],
  ['a first entry without a copy, which may be the counted one', ' x o', false, false],
  ['more than the source can have acknowledged', 'x x o', false, true],
])('a destination with %s (%s, exact: %s) is proven to lose a message: %s', (_, text, isExact, isFound) => {
  const copies = text
    .split(' ')
    .flatMap((word, original) => [...word].map((letter) => ({ letter, original, isPart: word.length > 1 })));
  const acknowledged = copies.flatMap(({ letter }, i) => (letter === 'x' ? [rangeOfEntry(at(i))] : []));
  const early = new EarlyAcknowledgements(
    new Map([[0, [[undefined, at(0)]]]]),
    new Map([[0, acknowledged]]),
    isExact ? undefined : new Map([[0, { ledgers: [at(2)] }]]),
  );
  for (const [i, { original, isPart }] of copies.entries())
    early.add(0, at(i), { partition: 0, position: at(original) }, isPart);
  expect(early.isFound).toBe(isFound);
});
