/** The paths and parts of the entries of a move. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Entry,
  joinBuffers,
  type MessageFields,
  PARTITION_PROPERTY,
  parseEntry,
  readBatch,
  restamp,
} from '../../../src/modules/entry/index.js';
import { choosePath, type RemoteLayout, type SourceSegment } from '../../../src/modules/fit-checks/index.js';
import type { Segment } from '../../../src/modules/layout/index.js';
import { type Part, rebatch } from '../../../src/modules/re-batcher/index.js';
import { PARTITION_HASHES } from '../../../src/modules/ring/index.js';
import { readCopy } from '../../../src/supervisor/core/replication/index.js';
import { KnownCopies } from '../../../src/supervisor/core/replication/recovery/found.js';
import { cases } from '../../support/cases.js';
import { codecs } from '../../support/codecs.js';
import { chosenPartition, destinationOf, partition } from '../../support/moves.js';
import {
  batch,
  batchOf,
  bodiesOf,
  bucketHashOf,
  message,
  OPTIONS,
  OUTER,
  openPart,
  remoteOf,
  STAMP,
  single,
  WHOLE_SOURCE,
} from '../../support/rebatch.js';

const MOVE = { move: {} };
const KEYS = ['a', 'b', 'c', 'customer-42', 'Müller'];
const ENCRYPTED = { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] };
const HELD = { kind: 'hold', reason: 'encryptedBatch' };
const AT = { ledgerId: 7n, entryId: 3n };

/** A batch of a producer of a classic topic has no stamp. */
const classicBatch = (outer = {}) => batchOf(KEYS, { stamp: false, outer });
const partitionProperties = ({ metadata }: Entry) =>
  metadata.properties.flatMap(([name, value]) => (name === PARTITION_PROPERTY ? value : []));

describe('choosePath for a move', () => {
  it.each([
    [3, 3],
    [8, 2],
    [6, 3],
    [5, 1],
  ])(
    'from %i to %i partitions, entries go verbatim by the number of their partition, also encrypted ones',
    (from, to) => {
      const remote = destinationOf(from, to);
      for (let id = 0; id < from; id++) {
        for (const entry of [classicBatch(), classicBatch(ENCRYPTED), single({ partitionKey: 'a' }), single()]) {
          expect(choosePath(entry, partition(id), remote, MOVE)).toMatchObject({
            kind: 'verbatim',
            segmentId: id % to,
          });
        }
      }
    },
  );

  it('a batch of a classic topic goes verbatim to one segment with one bucket', () => {
    expect(choosePath(classicBatch(ENCRYPTED), partition(2), remoteOf([0]), MOVE).kind).toBe('verbatim');
  });

  it('outside a move, a batch without a stamp is re-batched even for one bucket', () => {
    expect(choosePath(classicBatch(), partition(2), remoteOf([0]))).toEqual({ kind: 'rebatch', reason: 'unstamped' });
  });

  it.each([
    ['from 3 to 5 partitions', partition(1), destinationOf(3, 5, 'java')],
    ['from a partition to two segments', partition(1), remoteOf([0, 0x8000])],
    ['from a partition to two buckets', partition(1), remoteOf([0], [0x8000])],
    ['from a segment to one partition', WHOLE_SOURCE, destinationOf('scalable', 1)],
  ])('a batch that moves %s is re-batched, and held if it is encrypted', (_, source, remote) => {
    const pathOf = (outer: object) => choosePath(batchOf(KEYS, { stamp: !source.legacy, outer }), source, remote, MOVE);
    expect([pathOf({}).kind, pathOf(ENCRYPTED)]).toEqual(['rebatch', HELD]);
  });

  it.each([
    ['a copy from another cluster', { replicatedFrom: 'c' }, 'replicated'],
    ['a copy from the cluster of the destination', { replicatedFrom: 'b' }, 'replicated'],
    ['a message that lists other clusters', { replicateTo: ['__local__'] }, 'notListed'],
  ])('a move sends %s, which replication skips', (_, outer, reason) => {
    const [entry, remote] = [single(outer), destinationOf(2, 2)];
    expect(choosePath(entry, partition(1), remote, MOVE).kind).toBe('verbatim');
    expect(choosePath(entry, partition(1), remote)).toEqual({ kind: 'skip', reason });
  });

  it('a move skips the markers of brokers', () => {
    const path = choosePath(single({ markerType: 10 }), partition(0), destinationOf(2, 2), MOVE);
    expect(path).toEqual({ kind: 'skip', reason: 'marker' });
  });
});

const arbKeys = fc.record(
  {
    partitionKey: fc.oneof(fc.constantFrom('', 'Aa', 'BB', ...KEYS), fc.string({ unit: 'grapheme', maxLength: 8 })),
    orderingKey: fc.constantFrom('', 'o1', 'o2').map((text) => Buffer.from(text)),
  },
  { requiredKeys: [] },
);
/** The body of each message is its index. */
const arbMessages = fc
  .array(arbKeys, { minLength: 1, maxLength: 14, size: 'max' })
  .map((list) => list.map((keys, i): MessageFields => ({ ...message(undefined, String(i)), ...keys })));
const arbHashing = fc.record({ hash: fc.constantFrom(...PARTITION_HASHES), count: fc.integer({ min: 1, max: 6 }) });
/** The source has 7 partitions, or is scalable. */
const arbSource = fc
  .tuple(fc.nat(6), fc.boolean())
  .map(([id, legacy]): SourceSegment => ({ ...partition(id), legacy }));

type Hashing = typeof arbHashing extends fc.Arbitrary<infer Value> ? Value : never;

const remoteFor = ({ legacy }: SourceSegment, { count, hash }: Hashing) =>
  destinationOf(legacy ? 7 : 'scalable', count, hash);
const indexesOf = (part: Part) => bodiesOf(part).map(Number);
const ascending = (numbers: readonly number[]) => numbers.toSorted((a, b) => a - b);

/** Returns what a new process knows about the entry after it has read these parts back. */
function readBack(stored: readonly (readonly [Part, RemoteLayout])[], entry: Entry, source: SourceSegment) {
  const known = new KnownCopies();
  for (const [{ segmentId, buffers }, { active }] of stored) {
    const copy = readCopy({ position: AT, bytes: joinBuffers(buffers) }, active[segmentId] as Segment, 'a', { codecs });
    known.addCopies([copy ?? expect.unreachable()], segmentId);
  }
  const content = { entry, decoding: { codecs } };
  return known.of({ position: AT, publishTimeMs: OUTER.publishTimeMs, content }, source);
}

describe('the parts of a move to a classic topic', () => {
  it('each message goes to the partition that a producer chooses, whether it is alone or in a batch', async () => {
    await fc.assert(
      fc.property(arbMessages, arbSource, arbHashing, (messages, source, hashing) => {
        const { hash, count } = hashing;
        const remote = remoteFor(source, hashing);
        const expected = messages.map((keys) => chosenPartition(keys, hash, count) ?? source.segmentId % count);
        const found: number[] = [];
        for (const part of rebatch(batch(messages), source, remote, OPTIONS)) {
          for (const index of indexesOf(part)) found[index] = part.segmentId;
        }
        expect(found).toEqual(expected);
        const paths = messages.map(({ partitionKey, orderingKey }) =>
          choosePath(single({ partitionKey, orderingKey }), source, remote, MOVE),
        );
        expect(paths).toMatchObject(expected.map((segmentId) => ({ kind: 'verbatim', segmentId })));
      }),
      { numRuns: cases(200) },
    );
  });

  it('from a scalable topic, each part has one bucket hash, so that one Key_Shared consumer owns all its keys', async () => {
    await fc.assert(
      fc.property(arbMessages, arbHashing, (messages, hashing) => {
        const parts = rebatch(batch(messages), WHOLE_SOURCE, remoteFor(WHOLE_SOURCE, hashing), OPTIONS);
        for (const part of parts) {
          const opened = openPart(part);
          const hashes = [opened.metadata, ...readBatch(opened, codecs)].map(bucketHashOf);
          expect([...new Set(hashes)]).toEqual([part.position.part]);
        }
        const places = parts.map(({ segmentId, position }) => segmentId * 0x10000 + (position.part ?? 0));
        expect(places).toEqual(ascending([...new Set(places)]));
      }),
      { numRuns: cases(120) },
    );
  });

  it('from a classic topic, each partition gets one part, which names the hash and the count', () => {
    const parts = rebatch(batchOf(['a', 'b', 'f', 'a']), partition(0), destinationOf(3, 5, 'java'), OPTIONS);
    expect(parts.map((part) => [...partitionProperties(openPart(part)), ...bodiesOf(part)])).toEqual([
      ['java:2/5', 'body 0', 'body 2', 'body 3'],
      ['java:3/5', 'body 1'],
    ]);
  });

  it('after a read-back of any parts, each message is stored once and in the order of its key, even if hash or count have changed', async () => {
    const arbAttempt = fc.record({
      hashing: fc.option(arbHashing, { freq: 2 }),
      isStored: fc.array(fc.boolean(), { minLength: 14, maxLength: 14 }),
    });
    const arbAttempts = fc.array(arbAttempt, { minLength: 1, maxLength: 3 });
    await fc.assert(
      fc.property(arbMessages, arbSource, arbHashing, arbAttempts, (messages, source, first, attempts) => {
        const entry = batch(messages, { stamp: !source.legacy });
        const stored: (readonly [Part, RemoteLayout])[] = [];
        const partsFor = (remote: RemoteLayout) => {
          const done = readBack(stored, entry, source);
          return done === 'all' ? [] : rebatch(entry, source, remote, { ...OPTIONS, done });
        };
        for (const { hashing, isStored } of [...attempts, { hashing: null, isStored: undefined }]) {
          const remote = remoteFor(source, hashing ?? first);
          for (const [i, part] of partsFor(remote).entries()) if (isStored?.[i] !== false) stored.push([part, remote]);
        }
        const indexes = stored.flatMap(([part]) => indexesOf(part));
        expect(ascending(indexes)).toEqual([...messages.keys()]);
        const keys = messages.map(({ partitionKey, orderingKey }) => JSON.stringify([partitionKey, orderingKey]));
        for (const key of new Set(keys)) {
          const own = indexes.filter((index) => keys[index] === key);
          expect(own).toEqual(ascending(own));
        }
        expect(partsFor(remoteFor(source, first))).toEqual([]);
      }),
      { numRuns: cases(400) },
    );
  });

  it('a part whose stamp covers all bucket hashes does not count as the whole entry', () => {
    const known = new KnownCopies();
    const all = { start: 0, end: 0xffff };
    const rectangle = { range: all, buckets: all, residue: { modulus: 5, remainder: 1 } };
    known.addCopies([{ position: AT, at: AT, publishTimeMs: 1, rectangle }], 1);
    expect(known.of({ position: AT, publishTimeMs: 1 }, partition(0))).toEqual([rectangle]);
  });

  it('a part in a partition that lacks the property is not recognised, so that no message is lost', () => {
    const [part] = rebatch(classicBatch(), partition(0), remoteOf([0]), OPTIONS) as [Part];
    const segment = destinationOf(2, 2).active[0] as Segment;
    expect(readCopy({ position: AT, bytes: joinBuffers(part.buffers) }, segment, 'a')).toBeUndefined();
  });
});

describe('a second move of a part', () => {
  const outer = { properties: [['own', 'kept']] } as const;
  const [first] = rebatch(batchOf(['a', 'f'], { outer }), partition(0), destinationOf(3, 5, 'java'), OPTIONS) as [Part];
  const moved = openPart(first);

  it('a new part has only its own partition property, and keeps those of the application', () => {
    const entries = rebatch(moved, partition(2), destinationOf(5, 4, 'go'), OPTIONS).map(openPart);
    expect(entries.map(partitionProperties)).toEqual([['go:1/4'], ['go:2/4']]);
    for (const { metadata } of entries) expect(metadata.properties).toContainEqual(['own', 'kept']);
  });

  it('a part for a scalable topic has no partition property', () => {
    const parts = rebatch(moved, partition(2), remoteOf([0]), OPTIONS);
    expect(parts.map(openPart).map(partitionProperties)).toEqual([[]]);
  });

  it('a verbatim copy counts as the whole entry, although it keeps the property of the first move', () => {
    const bytes = joinBuffers(restamp(moved, STAMP));
    expect(partitionProperties(parseEntry(bytes))).toEqual(['java:2/5']);
    const copy = readCopy({ position: AT, bytes }, destinationOf(5, 1).active[0] as Segment, 'a');
    expect(copy).toEqual({ position: AT, at: AT, publishTimeMs: OUTER.publishTimeMs });
  });
});
