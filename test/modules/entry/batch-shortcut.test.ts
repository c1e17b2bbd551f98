import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BatchMessage, BatchTable } from '../../../src/modules/entry/batch.js';
import { WireWriter } from '../../../src/modules/entry/index.js';
import { messageOf } from '../../../src/modules/errors.js';
import { cases } from '../../support/cases.js';

/** Two messages of one length. The second has `null_value`, so it ends the shortcut for all that follow. */
const USUAL = [0, 0, 0, 4, 0x18, 0, 0x40, 0];
const UNUSUAL = [0, 0, 0, 4, 0x18, 0, 0x48, 0];

function readAfter(first: readonly number[], record: readonly number[]): unknown {
  try {
    const message = new BatchMessage(new BatchTable(Uint8Array.from([...first, ...record]), 2, 0), 1);
    const { metadataBytes, payload, partitionKeyBytes, partitionKeyB64, orderingKey, properties, sequenceId } = message;
    return { metadataBytes, payload, partitionKeyBytes, partitionKeyB64, orderingKey, properties, sequenceId };
  } catch (error) {
    return messageOf(error);
  }
}

it('the shortcut for usual messages gives the fields or the error of the full reader, also for damaged ones', async () => {
  const number = fc
    .tuple(fc.constantFrom(0n, 7n, 14n, 28n, 32n, 41n, 63n, 64n), fc.bigInt(-1n, 0n))
    .map(([bits, less]) => (1n << bits) + less);
  const field = fc.oneof(
    fc.tuple(fc.constantFrom(5, 6, 8), number),
    fc.tuple(fc.constantFrom(2, 2, 2, 7), fc.uint8Array()),
    fc.constant([1, Uint8Array.of(0x0a, 1, 97, 0x12, 1, 98)] as const),
  );
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 });
  const property = fc.property(fc.array(field, { maxLength: 4 }), fc.nat(200), damage, (fields, size, changes) => {
    const writer = new WireWriter();
    const place = size % 5;
    for (const [id, value] of [...fields.slice(0, place), [3, BigInt(size)] as const, ...fields.slice(place)]) {
      if (typeof value === 'bigint') writer.uint64(id, value);
      else writer.bytesField(id, value);
    }
    const record = [0, 0, 0, writer.size, ...writer.written(), ...new Uint8Array(size)];
    for (const [at, byte] of changes) record[at % (4 + writer.size)] = byte;
    expect(readAfter(USUAL, record)).toEqual(readAfter(UNUSUAL, record));
  });
  await fc.assert(property, { numRuns: cases(8_000) });
});
