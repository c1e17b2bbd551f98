import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { storeNew } from '../../../src/supervisor/copies/index.js';
import { brokerOn } from '../../support/storage.js';

const sendsOf = (checksums: readonly (number | undefined)[]) =>
  checksums.map((checksum, i) => ({
    position: { ledgerId: 0n, entryId: BigInt(i) },
    previous: undefined,
    checksum,
    bytes: Uint8Array.of(i),
  }));

it.each([
  ['the same entries', [1, 2, 3], 100, 'stored'],
  ['entries without checksums', [undefined, undefined, 3], 100, 'stored'],
  ['other entries', [8, 9, 3], 100, 'gap'],
  ['other entries in an earlier write', [8, 9, 3], 2, 'gap'],
])('after duplicates of %s %j, in writes of %i, a new entry gets %s', async (_, checksums, maxEntries, last) => {
  const topic = await (await brokerOn(memoryStorage())).createTopic('orders');
  const copies = { ...topic.copyStore(), writeLimits: { maxEntries, maxBytes: 1_000 } };
  const store = async (sends: ReturnType<typeof sendsOf>) =>
    (await storeNew(copies, 0, 'west', sends)).map(({ type }) => type);
  await store(sendsOf([1, 2]));
  expect(await store(sendsOf(checksums))).toEqual(['duplicate', 'duplicate', last]);
  expect(await store(sendsOf(checksums).slice(2))).toEqual([last === 'gap' ? 'stored' : 'duplicate']);
});
