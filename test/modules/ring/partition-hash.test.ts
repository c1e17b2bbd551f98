/** The hashes with which Pulsar's clients choose a partition. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { PARTITION_HASHES, partitionHashOf } from '../../../src/modules/ring/index.js';
import { cases } from '../../support/cases.js';
import { chosenPartition } from '../../support/moves.js';

/** `java` and `murmur3` are results of the Java client 4.0.8. `go` follows the source of the Go client 0.20. */
const VECTORS: readonly (readonly [key: string, java: number, murmur3: number, go: number])[] = [
  ['', 0, 0, 0],
  ['a', 97, 1009084850, 97],
  ['ab', 3105, 465557343, 3105],
  ['abc', 96354, 870159354, 96354],
  ['abcd', 2987074, 1139631978, 2987074],
  ['abcde', 92599395, 1755028214, 92599395],
  ['anna', 2998944, 1266773140, 2998944],
  ['key-0', 101943362, 1664612543, 101943362],
  ['key-1', 101943363, 414258592, 101943363],
  ['customer-42', 375372493, 220234549, 2522856141],
  ['order:2026-12-25:000001', 1915000875, 699203306, 4062484523],
  ['123e4567-e89b-12d3-a456-426614174000', 664131928, 439536286, 2811615576],
  ['polygenelubricants', 0, 1101602400, 2147483648],
  ['Aa', 2112, 713673153, 2112],
  ['BB', 2112, 1707312886, 2112],
  ['Müller', 293012732, 1461628130, 1082970259],
  ['日本語', 25921943, 631534231, 622067898],
  ['😀', 1772899, 1051995898, 7307479],
  ['AP+AAQ==', 892471093, 1958758780, 892471093],
  ['the quick brown fox jumps over the lazy dog', 64664947, 48128767, 2212148595],
];

it.each(VECTORS)('the key "%s" has the same hashes as in the clients for Java and Go', (key, java, murmur3, go) => {
  const hashes = PARTITION_HASHES.map((hash) => [hash, partitionHashOf(hash, Buffer.from(key))]);
  expect(Object.fromEntries(hashes)).toEqual({ java, murmur3, go });
});

it('the Java hash counts a byte order mark at the start of a key', () => {
  expect(partitionHashOf('java', Buffer.from('\ufeffa'))).toBe(0xfeff * 31 + 97);
});

it('each hash of any key equals that of a reference implementation, whatever bytes surround the key', async () => {
  const text = fc.string({ unit: 'binary', maxLength: 12 });
  await fc.assert(
    fc.property(text, text, text, fc.constantFrom(...PARTITION_HASHES), (before, partitionKey, after, hash) => {
      const [start, end] = [Buffer.byteLength(before), Buffer.byteLength(before + partitionKey)];
      const value = partitionHashOf(hash, Buffer.from(before + partitionKey + after), start, end);
      expect(value).toBe(chosenPartition({ partitionKey }, hash, 2 ** 32) ?? 0);
    }),
    { numRuns: cases(200) },
  );
});

it.each([
  ['Müller 7919', 1],
  ['😀15838', 3],
  ['a-long-key-that-overflows-23757', 6],
  ['key-31676', 3],
  ['order-5', 2],
  ['😀47514', 4],
  ['a-long-key-that-overflows-55433', 0],
  ['Müller 71271', 5],
])('the hash go sends %s to partition %i of 7, as the Go client 0.21.0 does', (key, partition) => {
  expect(partitionHashOf('go', Buffer.from(key)) % 7).toBe(partition);
});
