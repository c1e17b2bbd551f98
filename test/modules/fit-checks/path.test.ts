/** Tests how an entry is sent (its path), for each kind of entry and remote layout. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Entry,
  type MessageFields,
  Outer,
  type OuterFields,
  parseEntry,
  readBatch,
} from '../../../src/modules/entry/index.js';
import {
  choosePath,
  inspectBatch,
  type Path,
  type PathOptions,
  type RemoteLayout,
  type SourceSegment,
} from '../../../src/modules/fit-checks/index.js';
import { FULL_RANGE } from '../../../src/modules/ring/index.js';
import { codecs } from '../../support/codecs.js';
import { arbAnyEntry, frameEntry, rawField, splitFields } from '../../support/entries.js';
import { refusal } from '../../support/expect.js';
import { fixtureEntry } from '../../support/fixtures.js';
import {
  batch,
  batchOf,
  bucketHashOf,
  bucketOf,
  classicRemote,
  keysIn,
  message,
  OUTER,
  remoteOf,
  segment,
  segmentOf,
  single,
} from '../../support/rebatch.js';
import { arbRemoteLayout, arbSourceSegment } from '../../support/remote-values.js';

/**
 * The source segment covers the lower half of the hashes. Test keys, with segment hash/bucket hash: "d" 2719/1473, "a" 3c25/69b2,
 * "key2" 7371/39b4, "hello" 248b/fa47.
 */
const S: SourceSegment = { segmentId: 5, range: { start: 0, end: 0x7fff }, legacy: false };
const LEGACY: SourceSegment = { segmentId: 5, range: FULL_RANGE, legacy: true };

/** Three remote layouts, in which the test keys fall into one bucket, two buckets of one segment, or two segments. */
const FITS = remoteOf([0, 0x8000], [0x8000]);
const BUCKETS = remoteOf([0, 0x8000], [0x4000, 0x8000]);
const NEITHER = remoteOf([0, 0x4000, 0x8000], [0x8000]);

const ENCRYPTED: Partial<OuterFields> = { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] };
const chunk = { uuid: 'p-1', chunkId: 1, numChunks: 3, totalSize: 12 };

function told(path: Path): string {
  return path.kind === 'verbatim' ? `${path.kind} ${path.reason} ${path.segmentId}` : `${path.kind} ${path.reason}`;
}

function path(entry: Entry, remote: RemoteLayout, options?: PathOptions, source = S): string {
  return told(choosePath(entry, source, remote, options));
}

const golden = (name: string): Entry => parseEntry(fixtureEntry(name));

/** Adds fields to the end of the metadata, because `encodeBatch` cannot write them. */
function withFields(entry: Entry, ...fields: readonly Uint8Array[]): Entry {
  const metadata = Buffer.concat([entry.metadataBytes, ...fields]);
  return parseEntry(frameEntry({ metadata, payload: entry.payload, checksum: true }));
}

describe('choosePath, by entry and layout', () => {
  const ROWS: readonly (readonly [row: string, entry: Entry, fits: string, buckets: string, neither: string])[] = [
    ['batch with bucket hashes', batchOf(['d', 'a']), 'verbatim fits 0', 'rebatch bucketFit', 'rebatch segmentFit'],
    [
      'batch with bucket hashes, of one key',
      batchOf(['d', 'd']),
      'verbatim fits 0',
      'verbatim fits 0',
      'rebatch segmentFit',
    ],
    [
      'batch with bucket hashes, all keys in one segment (R1 verbatim or re-batch)',
      batchOf(['d', 'hello']),
      'rebatch bucketFit',
      'rebatch bucketFit',
      'rebatch segmentFit',
    ],
    [
      'batch of one message (E5 batch or single, B38 batch of one)',
      batchOf(['d']),
      'verbatim fits 0',
      'verbatim fits 0',
      'rebatch segmentFit',
    ],
    [
      'single message with key and bucket hash (R2 single messages)',
      single({ partitionKey: 'key2' }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim single 1',
    ],
    [
      'single message with key, without bucket hash (R2 single messages)',
      single({ partitionKey: 'key2' }, { stamp: false }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim single 1',
    ],
    [
      'encrypted single message with key (R2 single messages)',
      single({ ...ENCRYPTED, partitionKey: 'key2' }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim single 1',
    ],
    [
      'single message without a key (R3 messages without a key)',
      single(),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim unkeyed 0',
    ],
    [
      'single message with only an ordering key (R3 messages without a key, R9 routing keys)',
      single({ orderingKey: Buffer.from('key2') }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim unkeyed 0',
    ],
    [
      'batch without bucket hashes',
      batchOf(['d', 'a'], { stamp: false }),
      'rebatch unstamped',
      'rebatch unstamped',
      'rebatch unstamped',
    ],
    [
      'batch with only the bucket hash 0 and no key in its metadata (R4 unkeyed batches)',
      batchOf([undefined, undefined]),
      'verbatim fits 0',
      'verbatim fits 0',
      'inspect zeroStamp',
    ],
    [
      'batch with only the bucket hash 0 and a key in its metadata (R4 unkeyed batches)',
      batchOf(['key-30884']),
      'verbatim fits 0',
      'verbatim fits 0',
      'rebatch segmentFit',
    ],
    [
      'batch with only the bucket hash 0 and an ordering key in its metadata (R4 unkeyed batches)',
      batch([{ ...message(undefined), orderingKey: Buffer.from('key-30884') }]),
      'verbatim fits 0',
      'verbatim fits 0',
      'rebatch segmentFit',
    ],
    [
      'encrypted batch (R5 held entries)',
      batchOf(['d', 'a'], { outer: ENCRYPTED }),
      'verbatim fits 0',
      'hold encryptedBatch',
      'hold encryptedBatch',
    ],
    [
      'encrypted batch with only the bucket hash 0 (R5 held entries)',
      batchOf([undefined], { outer: ENCRYPTED }),
      'verbatim fits 0',
      'verbatim fits 0',
      'hold encryptedBatch',
    ],
    [
      'encrypted batch without bucket hashes (R5 held entries)',
      batchOf(['d'], { outer: ENCRYPTED, stamp: false }),
      'hold encryptedBatch',
      'hold encryptedBatch',
      'hold encryptedBatch',
    ],
    [
      'chunk with a key (R6 chunks)',
      single({ partitionKey: 'key2', chunk }, { stamp: false }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim single 1',
    ],
    [
      'chunk without a key (R6 chunks)',
      single({ chunk }, { stamp: false }),
      'verbatim single 0',
      'verbatim single 0',
      'verbatim unkeyed 0',
    ],
    ['marker', single({ markerType: 1000 }), 'skip marker', 'skip marker', 'skip marker'],
    [
      'replicated entry',
      batchOf(['d'], { outer: { replicatedFrom: 'c' } }),
      'skip replicated',
      'skip replicated',
      'skip replicated',
    ],
    [
      'entry whose replicate_to does not list the remote',
      batchOf(['d'], { outer: { replicateTo: ['c'] } }),
      'skip notListed',
      'skip notListed',
      'skip notListed',
    ],
  ];

  it.each(ROWS)(
    'choosePath returns the expected path to three different remote layouts for this entry: %s',
    (_, entry, fits, buckets, neither) => {
      expect(path(entry, FITS)).toBe(fits);
      expect(path(entry, BUCKETS)).toBe(buckets);
      expect(path(entry, NEITHER)).toBe(neither);
    },
  );

  it('a batch is re-batched if its source segment spans two remote segments, even if all its keys belong to one of them (R1 verbatim or re-batch)', () => {
    const entry = batchOf(['d', 'a']);
    expect(path(entry, NEITHER, {}, { ...S, range: { start: 0, end: 0x3fff } })).toBe('verbatim fits 0');
    expect(path(entry, NEITHER, {}, { ...S, range: { start: 0, end: 0x4000 } })).toBe('rebatch segmentFit');
    expect(path(entry, NEITHER, {}, { ...S, range: { start: 0x3fff, end: 0x3fff } })).toBe('verbatim fits 0');
    expect(path(entry, NEITHER, {}, { ...S, range: { start: 0x4000, end: 0x7fff } })).toBe('verbatim fits 1');
  });

  it("an unbatched message with a misrouted key still goes to the remote segment that covers its source segment's hash range (R2 single messages)", () => {
    // The key hashes to d836, outside the source segment's range. This happens if a client uses its own routing.
    expect(path(single({ partitionKey: 'k2' }), FITS)).toBe('verbatim single 0');
    expect(path(single({ partitionKey: 'k2' }), NEITHER)).toBe('verbatim single 2');
  });

  it('a batch is forwarded unchanged if its lowest and its highest bucket hash are in the same bucket', () => {
    const stamped = (min: number, max: number) =>
      withFields(
        batchOf(['d'], { stamp: false }),
        rawField(Outer.stampMin, BigInt(min)),
        rawField(Outer.stampMax, BigInt(max)),
      );
    expect(path(stamped(0x4000, 0x7fff), BUCKETS)).toBe('verbatim fits 0');
    expect(path(stamped(0x3fff, 0x4000), BUCKETS)).toBe('rebatch bucketFit');
    expect(path(stamped(0x8000, 0xffff), BUCKETS)).toBe('verbatim fits 0');
    expect(path(stamped(0, 0xffff), remoteOf([0]))).toBe('verbatim fits 0');
  });

  it.each([
    ['only a minimum', [rawField(Outer.stampMin, 1n)]],
    ['only a maximum', [rawField(Outer.stampMax, 1n)]],
    ['its minimum above its maximum', [rawField(Outer.stampMin, 2n), rawField(Outer.stampMax, 1n)]],
    ['a bound above 0xFFFF', [rawField(Outer.stampMin, 0n), rawField(Outer.stampMax, 0x10000n)]],
  ])('bucket hashes in the metadata are ignored if they have %s', (_, fields) => {
    expect(path(withFields(batchOf(['d'], { stamp: false }), ...fields), FITS)).toBe('rebatch unstamped');
  });

  it.each<[string, RemoteLayout]>([
    ['has no active segment, or legacy ones beside others', { ...FITS, active: [] }],
    [
      'has no active segment, or legacy ones beside others',
      { ...FITS, active: [...FITS.active, ...classicRemote(1).active] },
    ],
    ['has a gap or an overlap at ', { ...FITS, active: FITS.active.slice(1) }],
    [
      'has a gap or an overlap at 36864',
      { ...FITS, active: [...FITS.active, segment(9, { start: 0x9000, end: 0x9fff })] },
    ],
    ['ends at ', { ...FITS, active: FITS.active.slice(0, 1) }],
  ])('choosePath throws an error that names the cluster and the epoch if the remote layout %s', (rule, remote) => {
    const message = expect.stringContaining(`of "${remote.cluster}" at epoch ${remote.epoch} ${rule}`);
    expect(() => path(batchOf(['d']), remote)).toThrow(expect.objectContaining({ code: 'invalidLayout', message }));
  });
});

describe('skipped entries', () => {
  it('a remote without a name is refused, because an entry that lists its clusters would be skipped', () => {
    const nameless = { ...FITS, cluster: undefined as never };
    expect(refusal(() => path(single({ replicateTo: ['b'] }), nameless))).toBe('invalidArgument');
  });

  it('if several reasons to skip an entry apply, the first one in this order is reported: marker, replicated, notListed, expired', () => {
    const all: Partial<OuterFields> = { markerType: 10, replicatedFrom: 'c', replicateTo: ['c'], publishTimeMs: 0 };
    const expired: PathOptions = { nowMs: 10, ttlMs: 1 };
    const { markerType: _, ...unmarked } = all;
    const { replicatedFrom: __, ...original } = unmarked;
    const { replicateTo: ___, ...listed } = original;
    const reasons = [all, unmarked, original, listed].map((outer) => path(single(outer), FITS, expired));
    expect(reasons).toEqual(['skip marker', 'skip replicated', 'skip notListed', 'skip expired']);
  });

  it('an encrypted batch that must not be replicated to the remote is skipped, and does not block later entries', () => {
    const entry = batchOf(['d'], { stamp: false, outer: { ...ENCRYPTED, replicateTo: ['c'] } });
    expect(path(entry, FITS)).toBe('skip notListed');
  });

  it.each([
    'bld-marker-zero',
    'bld-marker-txn-abort',
    'bld-marker-unknown',
    'bld-marker-snapshot',
    'bld-marker-update',
  ])('%s is skipped, because any entry with a marker type is a marker (B30 markers as data)', (name) =>
    expect(path(golden(name), FITS)).toBe('skip marker'),
  );

  it.each([
    [['__local__'], 'skip notListed'],
    [['c'], 'skip notListed'],
    [[], 'verbatim single 0'],
    [undefined, 'verbatim single 0'],
    [['b', 'b'], 'verbatim single 0'],
    [['c', 'b'], 'verbatim single 0'],
    [['B'], 'skip notListed'],
  ])(
    'with the value %j of replicate_to, the path of an entry to cluster b is "%s" (B26 ignored target list)',
    (replicateTo, expected) => {
      expect(path(single({ replicateTo }), FITS)).toBe(expected);
      const fits = expected.replace('single', 'fits');
      expect(path(batchOf(['d'], { outer: { replicateTo } }), FITS)).toBe(fits);
    },
  );

  it('an entry that a Pulsar client marked with disableReplication is skipped (B26 ignored target list)', () => {
    expect(path(golden('cap-v4-disable-replication'), FITS)).toBe('skip notListed');
  });

  it('an entry that was replicated from another cluster is not replicated again (B26 ignored target list)', () => {
    for (const name of ['cap-geo-copy-1', 'cap-geo-copy-2', 'bld-batch-replicated']) {
      expect(path(golden(name), FITS)).toBe('skip replicated');
    }
  });

  const NOW = 1_700_000_100_000;
  const aged = (seconds: number) => single({ publishTimeMs: NOW - seconds * 1000 });

  it.each([
    [
      [0, 10],
      [false, false],
    ],
    [
      [70, 10],
      [true, false],
    ],
    [
      [60, 60.001],
      [false, true],
    ],
  ] as const)(
    'with a TTL of 60 s, entries that are %j seconds old count as expired: %j (B23 wrong expiry)',
    (ages, expired) => {
      const paths = ages.map((age) => path(aged(age), FITS, { nowMs: NOW, ttlMs: 60_000 }));
      expect(paths).toEqual(expired.map((is) => (is ? 'skip expired' : 'verbatim single 0')));
    },
  );

  it('no entry expires without a TTL, with a TTL of 0, or with a publish time in the future (B23 wrong expiry)', () => {
    expect(path(aged(1e6), FITS)).toBe('verbatim single 0');
    expect(path(aged(1e6), FITS, { nowMs: NOW, ttlMs: 0 })).toBe('verbatim single 0');
    expect(path(aged(-1e6), FITS, { nowMs: NOW, ttlMs: 1 })).toBe('verbatim single 0');
    expect(refusal(() => path(aged(0), FITS, { ttlMs: 1 }))).toBe('invalidArgument');
  });

  it("the age of an entry is measured from the broker's timestamp if there is one (B23 wrong expiry)", () => {
    const { metadataBytes: metadata, payload } = aged(70);
    const stored = (seconds: number) => {
      const broker = rawField(1, BigInt(NOW - seconds * 1000));
      return parseEntry(frameEntry({ metadata, payload, checksum: true, broker }));
    };
    const ttl = { nowMs: NOW, ttlMs: 60_000 };
    expect(path(stored(10), FITS, ttl)).toBe('verbatim single 0');
    expect(path(stored(60), FITS, ttl)).toBe('verbatim single 0');
    expect(path(stored(61), FITS, ttl)).toBe('skip expired');
    const indexOnly = parseEntry(frameEntry({ metadata, payload, checksum: true, broker: rawField(2, 9n) }));
    expect(path(indexOnly, FITS, ttl)).toBe('skip expired');
  });

  it('a single message that the remote has already stored is skipped, even if the layout has changed', () => {
    const entry = single({ partitionKey: 'key2' });
    const cell = (start: number, end: number, from: number, to: number) => [
      { range: { start, end }, buckets: { start: from, end: to } },
    ];
    expect(path(entry, NEITHER, { done: cell(0x7371, 0x7371, 0x39b4, 0x39b4) })).toBe('skip done');
    expect(path(entry, NEITHER, { done: cell(0x7372, 0xffff, 0, 0xffff) })).toBe('verbatim single 1');
    expect(path(entry, NEITHER, { done: cell(0, 0x7370, 0, 0xffff) })).toBe('verbatim single 1');
    expect(path(entry, NEITHER, { done: cell(0, 0xffff, 0x39b5, 0xffff) })).toBe('verbatim single 1');
    expect(path(entry, NEITHER, { done: cell(0, 0xffff, 0, 0x39b3) })).toBe('verbatim single 1');
    expect(path(entry, NEITHER, { done: [] })).toBe('verbatim single 1');
    const ordered = single({ partitionKey: 'key2', orderingKey: Buffer.from('hello') });
    expect(path(ordered, NEITHER, { done: cell(0x7371, 0x7371, 0xfa47, 0xfa47) })).toBe('skip done');
    expect(path(single(), NEITHER, { done: cell(0, 0x3fff, 0, 0) })).toBe('skip done');
    expect(path(single(), NEITHER, { done: cell(1, 0xffff, 0, 0xffff) })).toBe('verbatim unkeyed 0');
  });

  it('if the remote has already stored some messages of a batch, only the others are sent, even if the whole batch could be copied', () => {
    const done = [{ range: { start: 0, end: 0x1fff }, buckets: FULL_RANGE }];
    expect(path(batchOf(['d', 'a']), FITS, { done })).toBe('rebatch partlyDone');
    expect(path(batchOf([undefined]), NEITHER, { done })).toBe('rebatch partlyDone');
    expect(path(batchOf(['d', 'a'], { outer: ENCRYPTED }), FITS, { done })).toBe('hold encryptedBatch');
  });
});

describe('choosePath for messages without a key', () => {
  it('messages without a key go to the remote segment that contains the first hash of their source segment (R3 messages without a key)', () => {
    const remote = remoteOf([0, 0x2000, 0x3000, 0x9000]);
    const unkeyed = (start: number) => path(single(), remote, {}, { ...S, range: { start, end: 0xffff } });
    expect([0, 0x1fff, 0x2000, 0x2fff, 0x8fff].map(unkeyed)).toEqual(
      [0, 0, 1, 1, 2].map((id) => `verbatim unkeyed ${id}`),
    );
  });

  it('messages without a key from a classic topic are spread over the remote segments by their source segment id, with its bits reversed (R3 messages without a key)', () => {
    const remote = {
      ...NEITHER,
      active: [2, 0, 1].map((i) => ({ ...(NEITHER.active[i] ?? segment(0, FULL_RANGE)), segmentId: 10 + i })),
    };
    const unkeyed = (segmentId: number) => path(single(), remote, {}, { ...LEGACY, segmentId });
    expect([0, 1, 2, 3, 5].map(unkeyed)).toEqual([10, 12, 11, 12, 12].map((id) => `verbatim unkeyed ${id}`));
  });

  it('on a classic remote, messages without a key go to the partition "source segment id modulo number of partitions" (R3 messages without a key)', () => {
    const unkeyed = (segmentId: number) => path(single(), classicRemote(4), {}, { ...S, segmentId });
    expect([0, 3, 4, 7].map(unkeyed)).toEqual([0, 3, 0, 3].map((id) => `verbatim unkeyed ${id}`));
  });

  it('all chunks of a message without a key go to the same segment (B49 chunks dropped)', () => {
    for (const remote of [FITS, NEITHER, classicRemote(3)]) {
      const paths = [0, 1, 2].map((chunkId) =>
        path(single({ chunk: { ...chunk, chunkId } }, { stamp: false }), remote),
      );
      expect(new Set(paths).size).toBe(1);
    }
  });
});

describe('key hashes', () => {
  it("the segment of a message is selected with all 32 bits of its key's hash (B07 masked hash)", () => {
    // The key k1 hashes to fdc6602a. Masking the highest bit would give the wrong segment hash, 7dc6 instead of fdc6.
    expect(path(single({ partitionKey: 'k1' }), remoteOf([0, 0x8000]), {}, { ...S, range: FULL_RANGE })).toBe(
      'verbatim single 1',
    );
  });

  it.each([
    ['k1', 2],
    ['key-1', 0],
    ['b', 3],
    ['', 0],
  ])(
    'on a classic remote topic with 4 partitions, 31 bits of the hash send key %j to partition %d (B07 masked hash, E9 hashed bytes)',
    (partitionKey, partition) => {
      const shuffled = { ...classicRemote(4), active: [...classicRemote(4).active].reverse() };
      expect(path(single({ partitionKey }), shuffled, {}, { ...S, range: FULL_RANGE })).toBe(
        `verbatim single ${partition}`,
      );
    },
  );

  it('a classic remote topic with one partition gets all entries unchanged (E9 hashed bytes)', () => {
    for (const entry of [batchOf(['d', 'a']), single({ partitionKey: 'k1' }), single()]) {
      expect(path(entry, classicRemote(1))).toMatch(/^verbatim (fits|single) 0$/);
    }
    expect(path(batchOf(['d', 'a']), classicRemote(2))).toBe('rebatch segmentFit');
  });

  it('batches from a partition of a classic topic are forwarded unchanged only to a remote with a single segment (E9 hashed bytes)', () => {
    const source = { segmentId: 5, range: { start: 0, end: 0x3fff }, legacy: true };
    expect(path(batchOf(['d', 'd']), FITS, {}, source)).toBe('rebatch segmentFit');
    expect(path(single({ partitionKey: 'k1' }), FITS, {}, source)).toBe('verbatim single 1');
    expect(path(batchOf(['d', 'd']), remoteOf([0]), {}, source)).toBe('verbatim fits 0');
  });

  it('the stored base64 text of a binary key is hashed, not its bytes (B08 hashed key)', () => {
    // The base64 text AAECAw== has the segment hash 0x9173; its decoded bytes would have 0xf4c0.
    const remote = remoteOf([0, 0x9173, 0x9174]);
    const entry = single({ partitionKey: 'AAECAw==', partitionKeyB64: true });
    expect(path(entry, remote, {}, { ...S, range: FULL_RANGE })).toBe('verbatim single 1');
  });

  it('the partition key chooses the segment of a single message, not its ordering key (B08 hashed key, R9 routing keys)', () => {
    const entry = single({ partitionKey: 'k1', orderingKey: Buffer.from('d') });
    expect(path(entry, remoteOf([0, 0x8000]), {}, { ...S, range: FULL_RANGE })).toBe('verbatim single 1');
  });
});

describe('batches whose bucket hashes in the metadata are [0,0]', () => {
  const cut = remoteOf([0, 0x8000], [0x8000]);
  const all: SourceSegment = { ...S, range: FULL_RANGE };

  it('with the option `unkeyedBatches: trust`, a batch whose metadata gives the bucket hash range 0..0 is treated as keyless and sent verbatim (R4 unkeyed batches)', () => {
    const trust = { unkeyedBatches: 'trust' } as const;
    expect(path(batchOf([undefined]), cut, trust, all)).toBe('verbatim unkeyed 0');
    expect(path(batchOf([undefined], { outer: ENCRYPTED }), cut, trust, all)).toBe('verbatim unkeyed 0');
    expect(path(batchOf(['key-30884']), cut, trust, all)).toBe('rebatch segmentFit');
  });

  it.each([
    ['cap-v5-batch-unkeyed', 'verbatim unkeyed 0'],
    ['cap-v5-batch-mixed-bucket0', 'rebatch segmentFit'],
  ])(
    'the batch %s has only the bucket hash 0, so its keys are read to choose its path: "%s" (B09 bucket hash 0)',
    (name, expected) => {
      expect(path(golden(name), cut, {}, all)).toBe('inspect zeroStamp');
      expect(told(inspectBatch(golden(name), all, cut, { codecs }))).toBe(expected);
    },
  );

  it('a batch with keys in different segments, all with bucket hash 0, is re-batched (B09 bucket hash 0)', () => {
    const entry = batchOf(['key-30884', 'key-78688'], { outer: { partitionKey: undefined } });
    expect(path(entry, cut, {}, all)).toBe('inspect zeroStamp');
    expect(told(inspectBatch(entry, all, cut, { codecs }))).toBe('rebatch segmentFit');
  });

  it('an empty key counts as a key, also as an ordering key (B09 bucket hash 0)', () => {
    expect(path(golden('cap-v5-empty-key-2'), cut, {}, all)).toBe('rebatch segmentFit');
    for (const keys of [{ partitionKey: '' }, { orderingKey: new Uint8Array(0) }] satisfies Partial<MessageFields>[]) {
      const entry = batch([message(undefined), { ...message(undefined), ...keys }]);
      expect(path(entry, cut, {}, all)).toBe('inspect zeroStamp');
      expect(told(inspectBatch(entry, all, cut, { codecs }))).toBe('rebatch segmentFit');
    }
  });

  it('inspectBatch throws the same errors as readBatch for a batch that cannot be opened', () => {
    const entry = batchOf([undefined, undefined], { compression: 'lz4' });
    expect(refusal(() => inspectBatch(entry, all, cut, { codecs: {} }))).toBe('codecUnavailable');
    expect(refusal(() => inspectBatch(entry, all, cut, { codecs, limits: { maxUncompressedBytes: 4 } }))).toBe(
      'undecodableBatch',
    );
    expect(refusal(() => inspectBatch(single(), all, cut, { codecs }))).toBe('invalidArgument');
    expect(told(inspectBatch(entry, { ...LEGACY, segmentId: 3 }, cut, { codecs }))).toBe('verbatim unkeyed 1');
  });
});

describe('payloads that are not read', () => {
  it('an entry with a damaged payload is forwarded unchanged if it needs no re-batching (B24 undecodable entry, B40 false compression)', () => {
    for (const name of ['bld-batch-cut', 'bld-batch-count-more', 'bld-payload-corrupt', 'bld-checksum-wrong']) {
      expect(path(golden(name), remoteOf([0]))).toMatch(/^verbatim/);
    }
    const marked = withFields(batchOf(['d']), rawField(Outer.compression, 1n), rawField(Outer.uncompressedSize, 6n));
    expect(path(marked, FITS)).toBe('verbatim fits 0');
  });

  it('an encrypted single message is routed by its key, and an encrypted batch that cannot be forwarded unchanged is held (B43 encrypted payload)', () => {
    expect(path(golden('cap-v5-encrypted-1'), NEITHER)).toMatch(/^verbatim single/);
    expect(path(golden('bld-encrypted-batch-stamped'), remoteOf([0], [2]))).toBe('hold encryptedBatch');
    expect(path(golden('bld-encrypted-batch-stamped'), remoteOf([0], [3]))).toBe('verbatim fits 0');
    expect(path(golden('cap-v4-encrypted-batch'), remoteOf([0]))).toBe('hold encryptedBatch');
  });

  it('a batch is re-batched if its source segment spans several remote segments, and sent verbatim if it fits into one remote segment and bucket (B57 layouts that do not nest)', () => {
    const remote = remoteOf([0, 0x5555, 0xaaaa]);
    const from = (start: number, end: number) => path(batchOf(['d', 'd']), remote, {}, { ...S, range: { start, end } });
    expect(from(0, 0x7fff)).toBe('rebatch segmentFit');
    expect(from(0x8000, 0xffff)).toBe('rebatch segmentFit');
    expect(from(0x5555, 0xaaa9)).toBe('verbatim fits 1');
    expect(from(0, 0)).toBe('verbatim fits 0');
    expect(from(0xffff, 0xffff)).toBe('verbatim fits 2');
    // With four equal buckets, the hashes 5000 and 6000 are in the same bucket; with three, they are not.
    const stamped = withFields(
      batchOf(['d'], { stamp: false }),
      rawField(Outer.stampMin, 0x5000n),
      rawField(Outer.stampMax, 0x6000n),
    );
    expect(path(stamped, remoteOf([0], [0x4000, 0x8000, 0xc000]))).toBe('verbatim fits 0');
    expect(path(stamped, remoteOf([0], [0x5555, 0xaaaa]))).toBe('rebatch bucketFit');
  });

  it('choosePath returns the same path whatever the payload contains', async () => {
    await fc.assert(
      fc.property(
        arbAnyEntry(codecs),
        arbSourceSegment(),
        arbRemoteLayout(),
        fc.uint8Array(),
        (generated, source, remote, noise) => {
          const entry = parseEntry(generated.bytes);
          const damaged = parseEntry(frameEntry({ metadata: entry.metadataBytes, payload: noise }));
          expect(choosePath(damaged, source, remote)).toEqual(choosePath(entry, source, remote));
        },
      ),
    );
  });
});

/** A random source segment, and a batch with keys from its range and correct bucket hashes in the metadata. */
const arbSourced = arbSourceSegment().chain((source) => {
  const keys = [...keysIn(source.range), undefined];
  const arbMessage = fc
    .tuple(fc.constantFrom(...keys), fc.option(fc.uint8Array({ maxLength: 3 }), { freq: 5, nil: undefined }))
    .map(([key, orderingKey]) => ({ ...message(key), ...(orderingKey === undefined ? {} : { orderingKey }) }));
  return fc.record({ source: fc.constant(source), messages: fc.array(arbMessage, { minLength: 1, maxLength: 5 }) });
});

describe('choosePath, for all entries and layouts', () => {
  it('the messages of a batch that is forwarded unchanged all belong to one bucket of the chosen segment', async () => {
    const seen = { verbatim: 0, other: 0 };
    await fc.assert(
      fc.property(arbSourced, arbRemoteLayout(), ({ source, messages }, remote) => {
        const entry = batch(messages);
        const chosen = choosePath(entry, source, remote);
        const decided = chosen.kind === 'inspect' ? inspectBatch(entry, source, remote, { codecs }) : chosen;
        if (decided.kind !== 'verbatim') {
          seen.other++;
          return;
        }
        seen.verbatim++;
        const places = readBatch(entry, codecs).map(({ partitionKeyBytes, orderingKey }) => {
          const keys = { partitionKey: partitionKeyBytes, orderingKey };
          const { segmentId, entryBucketSplits } = segmentOf(keys, source, remote);
          return JSON.stringify({ segmentId, bucket: bucketOf(entryBucketSplits, bucketHashOf(keys)) });
        });
        expect(new Set(places).size).toBe(1);
        expect(JSON.parse(places[0] ?? '')).toMatchObject({ segmentId: decided.segmentId });
      }),
      { numRuns: 400 },
    );
    expect(Math.min(seen.verbatim, seen.other)).toBeGreaterThan(20);
  });

  it('a batch is sent verbatim if and only if one remote segment covers its source segment and one bucket covers its bucket hashes', async () => {
    const outer = fc.constant<OuterFields>(OUTER);
    const entries = arbAnyEntry(codecs, { kinds: ['batch'], outer });
    await fc.assert(
      fc.property(entries, arbSourceSegment(), arbRemoteLayout(), fc.boolean(), (generated, source, remote, trust) => {
        const { stamp, encrypted } = generated;
        const entry = parseEntry(generated.bytes);
        const chosen = choosePath(entry, source, remote, { unkeyedBatches: trust ? 'trust' : 'inspect' });
        const { active } = remote;
        const covering = active.filter(({ range, legacyTopicName }) => {
          const whole = source.legacy || legacyTopicName !== undefined ? active.length === 1 : true;
          return whole && range.start <= source.range.start && source.range.end <= range.end;
        });
        const zero =
          stamp?.max === 0 &&
          !splitFields(entry.metadataBytes).some(
            ({ field }) => field === Outer.partitionKey || field === Outer.orderingKey,
          );
        const [cover] = covering;
        const fits =
          cover !== undefined && stamp !== undefined && bucketOf(cover.entryBucketSplits, stamp.min).end >= stamp.max;
        if (fits) expect(chosen).toEqual({ kind: 'verbatim', reason: 'fits', segmentId: cover.segmentId });
        else if (zero && trust)
          expect(chosen).toEqual({
            kind: 'verbatim',
            reason: 'unkeyed',
            segmentId: segmentOf({}, source, remote).segmentId,
          });
        else if (encrypted) expect(chosen.kind).toBe('hold');
        else if (zero) expect(chosen.kind).toBe('inspect');
        else {
          const reason = stamp === undefined ? 'unstamped' : cover === undefined ? 'segmentFit' : 'bucketFit';
          expect(chosen).toEqual({ kind: 'rebatch', reason });
        }
      }),
      { numRuns: 400 },
    );
  });

  it('a single message is never re-batched or held', async () => {
    const outer = fc.record({
      partitionKey: fc.option(fc.string(), { nil: undefined }),
      orderingKey: fc.option(fc.uint8Array(), { nil: undefined }),
    });
    await fc.assert(
      fc.property(outer, fc.boolean(), arbSourceSegment(), arbRemoteLayout(), (keys, encrypted, source, remote) => {
        const entry = single({ ...keys, ...(encrypted ? ENCRYPTED : {}) });
        expect(choosePath(entry, source, remote)).toMatchObject({
          kind: 'verbatim',
          segmentId: segmentOf(keys, source, remote).segmentId,
        });
      }),
      { numRuns: 300 },
    );
  });
});
