/** How a move chooses the partitions of a classic topic, and how the hash of its producers is found. */
import { describe, expect, it } from 'vitest';
import { type MessageFields, openBatch } from '../../../src/modules/entry/index.js';
import {
  entryPartitionHash,
  formatResidue,
  HashSurvey,
  messagePartitionHash,
  needsHash,
  parseResidue,
  partitionCountOf,
  partitionerOf,
} from '../../../src/modules/fit-checks/internal.js';
import { PARTITION_HASHES, type PartitionHash, partitionHashOf } from '../../../src/modules/ring/index.js';
import { codecs } from '../../support/codecs.js';
import { refusal } from '../../support/expect.js';
import { chosenPartition } from '../../support/moves.js';
import { batch, batchOf, classicRemote, message, remoteOf, single } from '../../support/rebatch.js';

type Count = number | 'scalable';

const layoutOf = (count: Count) => (count === 'scalable' ? remoteOf([0, 0x8000]) : classicRemote(count));

describe('the partitioner of a move', () => {
  it.each<[Count, Count, string | undefined]>([
    [3, 3, 'sourcePartition'],
    [8, 2, 'sourcePartition'],
    [5, 1, 'sourcePartition'],
    [1, 1, 'sourcePartition'],
    ['scalable', 1, 'murmur3'],
    [3, 'scalable', undefined],
    ['scalable', 'scalable', undefined],
  ])('a move from %s to %s partitions needs no hash, and ignores one', (from, to, partitioner) => {
    const [source, destination] = [layoutOf(from), layoutOf(to)];
    expect(needsHash(partitionCountOf(source), partitionCountOf(destination))).toBe(false);
    for (const move of [{}, { hash: 'go' }] as const)
      expect(partitionerOf(source, destination, move)).toBe(partitioner);
  });

  it.each<[Count, number]>([
    [3, 5],
    [2, 4],
    [1, 2],
    [8, 3],
    ['scalable', 2],
  ])('a move from %s to %s partitions uses the given hash, and is refused without one', (from, to) => {
    const [source, destination] = [layoutOf(from), layoutOf(to)];
    expect(needsHash(partitionCountOf(source), to)).toBe(true);
    for (const hash of PARTITION_HASHES) expect(partitionerOf(source, destination, { hash })).toBe(hash);
    expect(refusal(() => partitionerOf(source, destination, {}))).toBe('invalidArgument');
    expect(() => partitionerOf(source, destination, {})).toThrow(`to ${to} partitions needs a hash: java, go, murmur3`);
  });
});

describe('the key that chooses the partition', () => {
  const [order, empty] = [Buffer.from('order'), Buffer.alloc(0)];

  it.each<[string, Pick<MessageFields, 'partitionKey' | 'orderingKey'>, string | undefined, string | undefined]>([
    ['no key', {}, undefined, undefined],
    ['a key', { partitionKey: 'key' }, 'key', 'key'],
    ['an empty key', { partitionKey: '' }, '', undefined],
    ['only an ordering key', { orderingKey: order }, undefined, 'order'],
    ['a key and an ordering key', { partitionKey: 'key', orderingKey: order }, 'key', 'order'],
    ['a key and an empty ordering key', { partitionKey: 'key', orderingKey: empty }, 'key', 'key'],
    ['two empty keys', { partitionKey: '', orderingKey: empty }, '', undefined],
  ])('a message with %s is hashed by the rules of its client, alone and in a batch', (_, keys, others, go) => {
    const table = openBatch(batch([message('first'), { payload: empty, ...keys }]), codecs);
    for (const hash of PARTITION_HASHES) {
      const key = hash === 'go' ? go : others;
      const expected = key === undefined ? -1 : partitionHashOf(hash, Buffer.from(key));
      expect([entryPartitionHash(single(keys), hash), messagePartitionHash(table, 1, hash)]).toEqual([
        expected,
        expected,
      ]);
    }
  });

  it('a binary key is hashed as its base64 text', () => {
    expect(entryPartitionHash(single({ partitionKey: 'AP+AAQ==', partitionKeyB64: true }), 'java')).toBe(892471093);
  });
});

describe('HashSurvey', () => {
  const KEYS = Array.from({ length: 40 }, (_, i) => `customer-${i * 7919}-of-the-shop`);

  function surveyed(partitions: number, hash: PartitionHash): HashSurvey {
    const survey = new HashSurvey(partitions, codecs);
    for (let partition = 0; partition < partitions; partition++) {
      const [first, ...rest] = KEYS.filter(
        (key) => chosenPartition({ partitionKey: key }, hash, partitions) === partition,
      );
      survey.add(partition, single({ partitionKey: first }));
      survey.add(partition, batchOf([first, undefined, ...rest], { compression: 'lz4' }));
    }
    return survey;
  }

  it.each(PARTITION_HASHES)('only %s fits the keys that it has spread over 7 partitions', (hash) => {
    expect(surveyed(7, hash)).toMatchObject({ keys: KEYS.length, fitting: [hash] });
  });

  it('the hashes of Java and Go both fit ASCII keys in 4 partitions', () => {
    expect(surveyed(4, 'go').fitting).toEqual(['java', 'go']);
  });

  it('no hash fits if one key is in two partitions', () => {
    const survey = new HashSurvey(3, codecs);
    for (const partition of [0, 1]) survey.add(partition, single({ partitionKey: 'a' }));
    expect(survey).toMatchObject({ keys: 1, fitting: [] });
  });

  it('messages without a key rule out no hash', () => {
    const survey = new HashSurvey(3, codecs);
    for (const entry of [single(), batchOf([undefined, undefined])]) survey.add(2, entry);
    expect(survey).toMatchObject({ keys: 0, fitting: PARTITION_HASHES });
  });

  it('an encrypted batch is judged by the key in its metadata', () => {
    const survey = new HashSurvey(7, codecs);
    const outer = { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] };
    survey.add(375372493 % 7, batchOf(['customer-42', 'a'], { outer }));
    expect(survey).toMatchObject({ keys: 1, fitting: ['java'] });
  });
});

describe('the partition property of a part', () => {
  it('the text names hash, partition and count, and is parsed back', () => {
    const residue = { hash: 'go', remainder: 4, modulus: 5 } as const;
    expect([formatResidue(residue), parseResidue('go:4/5')]).toEqual(['go:4/5', residue]);
    expect(formatResidue({ remainder: 0, modulus: 1 })).toBe('murmur3:0/1');
  });

  it.each(['', 'boost:1/2', 'java:1/0', 'java:-1/2', 'java:1/2 ', 'java:1'])(
    'the text "%s" is not accepted',
    (text) => {
      expect(parseResidue(text)).toBeUndefined();
    },
  );
});
