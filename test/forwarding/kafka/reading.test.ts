import type { KafkaRecord } from 'isthmus/adapters/kafka';
import { describe, expect, it, vi } from 'vitest';
import { batchesIn } from '../../../src/forwarding/kafka/decide/batches.js';
import { committedIn, type Fetched, fetchSizeFor, sizeOf } from '../../../src/forwarding/kafka/decide/committed.js';
import type { LogPlace, LogResponse } from '../../../src/forwarding/kafka/decide/partition-log.js';
import { epochOf, hashOf, offsetOf, parseSource, positionAt } from '../../../src/forwarding/kafka/decide/positions.js';
import { shardOf } from '../../../src/forwarding/kafka/decide/shard.js';
import { type StartSettings, startOf } from '../../../src/forwarding/kafka/decide/start.js';
import { CODECS, CONSUMED, ID, LOG, SEGMENT, SOURCE } from './sample.js';

const BATCHES = [...batchesIn(SEGMENT.log, CODECS)];
const LAST = 74n;
const hex = (bytes: Buffer | null) => bytes?.toString('hex') ?? 'null';
const lineOf = ({ offset, timestampMs, key, value, headers }: KafkaRecord) =>
  [offset, timestampMs, hex(key), hex(value), ...headers.map((one) => `${one.key}:${hex(one.value)}`)].join();

/** As a broker does, it begins with the batch that has the offset. */
function readFrom(offset: bigint, maxBytes = 1e6, change = (log: Buffer) => log) {
  const isWanted = ({ lastOffset }: { lastOffset: bigint }) => lastOffset >= offset;
  const log = change(Buffer.concat(BATCHES.filter(isWanted).map(({ bytes }) => bytes)));
  const read = committedIn(
    { log, aborted: SEGMENT.aborted.filter(isWanted) },
    { ...ID, after: offset - 1n, offset, maxBytes },
    CODECS,
  );
  if (read === 'wentBack') throw new Error('the log has not gone back');
  return read;
}

const ATTRIBUTES = { plain: 0, transactional: 0x10, marker: 0x30 };
type Step = [kind: keyof typeof ATTRIBUTES, producerId: bigint];

function withChecksum(batch: Buffer): Buffer {
  batch.writeUInt32BE(CODECS.crc32c(batch.subarray(21)), 17);
  return batch;
}

/** A batch of epoch 0 with one record, which has no key. `value` begins with its length. */
function batchOf([kind, producerId]: Step, offset: number, value = Buffer.of(0)): Buffer {
  const batch = Buffer.concat([Buffer.alloc(61), Buffer.of(0, 0, 0, 0, 1), value, Buffer.of(0)]);
  batch.writeBigInt64BE(BigInt(offset), 0);
  batch.writeUInt32BE(batch.length - 12, 8);
  batch.writeUInt8(2, 16);
  batch.writeInt16BE(ATTRIBUTES[kind], 21);
  batch.writeBigInt64BE(producerId, 43);
  batch.writeInt32BE(1, 57);
  return withChecksum(batch);
}

function offsetsIn(log: Buffer, aborted: Fetched['aborted'] = []) {
  const read = committedIn({ log, aborted }, { ...ID, after: -1n, offset: 0n, maxBytes: 1e6 }, CODECS);
  return read === 'wentBack' ? read : read.records.map(({ offset }) => Number(offset));
}

describe('the committed records of a fetch', () => {
  it("equal those of Kafka's consumer from each offset on, and pass the last marker", () => {
    expect(CONSUMED).toHaveLength(40);
    for (let offset = 0n; offset <= LAST; offset++) {
      const { records, upTo } = readFrom(offset);
      expect(records.map(lineOf)).toEqual(CONSUMED.filter((line) => Number.parseInt(line, 10) >= offset));
      expect(upTo).toBe(LAST);
    }
  });

  it('lose nothing if the broker cuts the response, or if maxBytes does', () => {
    for (let size = 1; size < SEGMENT.log.length; size += 7) {
      for (const { records, upTo } of [readFrom(0n, 1e6, (log) => log.subarray(0, size)), readFrom(0n, 3 * size)])
        expect([...records, ...readFrom(upTo + 1n).records].map(lineOf)).toEqual(CONSUMED);
    }
  });

  it('count toward maxBytes without compression, and are at least one batch', () => {
    expect(readFrom(0n, 1).upTo).toBe(BATCHES[0]?.lastOffset);
    const { records } = readFrom(0n, SEGMENT.log.length + 64 * CONSUMED.length);
    expect(records.length).toBeLessThan(CONSUMED.length);
  });

  it.each<[string, Step[], abortedSteps: number[], committedSteps: number[]]>([
    [
      "leave out an aborted transaction that goes on after another producer's marker",
      [
        ['transactional', 1n],
        ['transactional', 2n],
        ['marker', 2n],
        ['transactional', 1n],
        ['marker', 1n],
        ['transactional', 1n],
      ],
      [0],
      [1, 5],
    ],
    [
      'leave out aborted transactions of one record, in whatever order the broker lists them',
      [
        ['transactional', 1n],
        ['transactional', 2n],
        ['transactional', 3n],
      ],
      [2, 0],
      [1],
    ],
    [
      'include a plain batch of a producer whose transaction is aborted',
      [
        ['transactional', 1n],
        ['plain', 1n],
      ],
      [0],
      [1],
    ],
  ])('%s', (_, steps, abortedSteps, committedSteps) => {
    const log = Buffer.concat(steps.map((step, offset) => batchOf(step, offset)));
    const aborted = abortedSteps.map((at) => ({ producerId: steps[at]?.[1] ?? -1n, firstOffset: BigInt(at) }));
    expect(offsetsIn(log, aborted)).toEqual(committedSteps);
  });

  it('leave out each aborted transaction that has begun before the first batch', () => {
    const log = Buffer.concat([batchOf(['transactional', 2n], 5), batchOf(['transactional', 1n], 6)]);
    const aborted = [1n, 2n].map((producerId) => ({ producerId, firstOffset: producerId }));
    expect(offsetsIn(log, aborted)).toEqual([]);
  });

  it('include a record without a key, whose size is that of its objects and its value', () => {
    const log = batchOf(['plain', 1n], 0, Buffer.of(2, 7));
    const read = committedIn({ log, aborted: [] }, { ...ID, after: -1n, offset: 0n, maxBytes: 1e6 }, CODECS);
    expect(read !== 'wentBack' && read.records.map(sizeOf)).toEqual([65]);
  });

  it('are refused with wentBack if the first of them has the last position that was read', () => {
    const fetched = { log: batchOf(['plain', 1n], 5), aborted: [] };
    expect(committedIn(fetched, { ...ID, after: 5n, offset: 5n, maxBytes: 1e6 }, CODECS)).toBe('wentBack');
  });

  it('have a gap only if compaction has removed an unread record of their batch', () => {
    // The batch has the offsets 0 and 1, and only the record at offset 1 is left. As a zigzag varint, 1 is 2.
    const batch = batchOf(['plain', 1n], 0);
    batch.writeInt32BE(1, 23);
    batch.writeUInt8(2, 64);
    const fetched = { log: withChecksum(batch), aborted: [] };
    const read = (offset: bigint) => committedIn(fetched, { ...ID, after: offset - 1n, offset, maxBytes: 1e6 }, CODECS);
    expect(read(0n)).toMatchObject({ records: [{ offset: 1n }], gapAt: 0n });
    expect(read(1n)).toMatchObject({ records: [{ offset: 1n }], gapAt: undefined });
  });

  it('are none if the response ends within its first batch', () => {
    expect(readFrom(0n, 1e6, (log) => log.subarray(0, 70))).toMatchObject({ records: [], upTo: -1n });
  });

  it('pass a compressed batch that compaction has emptied', () => {
    const empty = Buffer.from(batchOf(['plain', 1n], 0).subarray(0, 61));
    empty.writeUInt32BE(empty.length - 12, 8);
    empty.writeInt16BE(1, 21);
    empty.writeInt32BE(0, 57);
    expect(offsetsIn(Buffer.concat([withChecksum(empty), batchOf(['plain', 1n], 1)]))).toEqual([1]);
  });

  it('keep a value whose length has a byte without bits in its varint', () => {
    // As a zigzag varint, 64 is 0x80 0x01.
    const value = Buffer.alloc(64, 7);
    const log = batchOf(['plain', 1n], 0, Buffer.concat([Buffer.of(0x80, 0x01), value]));
    const read = committedIn({ log, aborted: [] }, { ...ID, after: -1n, offset: 0n, maxBytes: 1e6 }, CODECS);
    expect(read).toMatchObject({ records: [{ key: null, value, headers: [] }] });
  });

  it('are refused if a batch has fewer records than its header says', () => {
    const batch = batchOf(['plain', 1n], 0);
    batch.writeInt32BE(2, 57);
    expect(() => offsetsIn(withChecksum(batch))).toThrow('a batch ends within a record');
  });

  it('end before a damaged batch', () => {
    expect(readFrom(0n, 1e6, (log) => log.fill(99, log.length - 1)).upTo).toBe(LAST - 1n);
  });

  it.each([
    [70, 'the batch at offset 0 is damaged: its checksum is wrong'],
    [16, 'the batch at offset 0 has format 99: only format 2 can be read'],
  ])('are refused if byte %i has changed', (at, message) => {
    expect(() => readFrom(0n, 1e6, (log) => log.fill(99, at, at + 1))).toThrow(message);
  });
});

it('a fetch asks for fewer bytes of a compressed partition, but for at least its usual batch', () => {
  const last = { bytes: 10_000, fetchedBytes: 1_000, largestBatch: 300 };
  expect([fetchSizeFor(5_000, undefined), fetchSizeFor(5_000, last), fetchSizeFor(1_000, last)]).toEqual([
    5_000, 500, 300,
  ]);
});

it('positions and hashes keep the values that destinations have stored', () => {
  expect(positionAt(2, 4_999n)).toBe(36893488147419108231n);
  expect([epochOf(-1n), epochOf(positionAt(2, -1n)), offsetOf(positionAt(2, -1n))]).toEqual([0, 2, -1n]);
  // MurmurHash3 of "hello" is 0x248bfa47.
  expect(hashOf({ key: Buffer.from('hello'), partition: 7 })).toBe(0x248b);
  expect(hashOf({ key: null, partition: 7 })).toBe(hashOf({ key: Buffer.from('7'), partition: 0 }));
});

it.each([
  [`${ID.topicId}/12`, { topicId: ID.topicId, partition: 12 }],
  [`${SOURCE}@4900`, ID],
  [`${SOURCE}/copy`, undefined],
  [`kafka:${SOURCE}`, undefined],
])('the stored source %s belongs to the partition %o', (source, id) => {
  expect(parseSource(source)).toEqual(id);
});

describe('a read of a partition', () => {
  async function readAfter(after: bigint, responses: LogResponse[], acceptLoss = false) {
    const places: LogPlace[] = [];
    const skipped: bigint[] = [];
    const log = { ...LOG, fetch: async (place: LogPlace) => responses[places.push(place) - 1] };
    const shard = shardOf(
      log,
      { source: SOURCE, after: 'earliest' },
      { codecs: CODECS, acceptLoss, onSkipped: (...span) => skipped.push(...span) },
    );
    return { read: await shard.read(after, 1), places, skipped };
  }
  const diverged = { log: Buffer.alloc(0), aborted: [], divergesAt: 0n };
  const inEpoch = (epoch: number) => ({
    log: Buffer.from(BATCHES[0]?.bytes ?? '').fill(epoch, 15, 16),
    aborted: [],
    divergesAt: undefined,
  });

  it('goes back to the records of a new leader that reuses offsets', async () => {
    const { read, places } = await readAfter(positionAt(2, 50n), [diverged, inEpoch(3)]);
    expect(places).toMatchObject([
      { fetchOffset: 51n, lastFetchedEpoch: 2 },
      { fetchOffset: 0n, lastFetchedEpoch: -1 },
    ]);
    expect(read).toHaveProperty('records.0.position', positionAt(3, 0n));
  });

  it.each<[string, LogResponse[]]>([
    ['new records have positions that were read', [diverged, inEpoch(2)]],
    ['an earlier epoch goes on beyond the offset', [{ ...diverged, divergesAt: 9_000n }, inEpoch(1)]],
    ['the offset is out of range although it has not expired', ['outOfRange']],
  ])('says wentBack if %s', async (_, responses) => {
    expect((await readAfter(positionAt(2, 999n), responses, true)).read).toHaveProperty('wentBack', true);
  });

  it('goes on at its offset if compaction has removed its epoch', async () => {
    const { read, places } = await readAfter(positionAt(2, 0n), [{ ...diverged, divergesAt: 20n }, inEpoch(3)]);
    expect(places[1]).toMatchObject({ fetchOffset: 1n, lastFetchedEpoch: -1 });
    expect(read).toHaveProperty('records.0.position', positionAt(3, 1n));
  });

  it('passes no position if no record has come', async () => {
    expect((await readAfter(positionAt(2, 50n), [undefined])).read).toEqual({ records: [], bytes: 0 });
  });

  it('does not move back if the records after a divergence have expired, and the loss is accepted', async () => {
    const { read } = await readAfter(positionAt(2, 1_500n), [diverged, 'outOfRange'], true);
    expect(read).toEqual({ records: [], bytes: 0 });
  });

  it('has the size of each record', async () => {
    const { read } = await readAfter(-1n, [inEpoch(0)]);
    const sizes = readFrom(0n, 1).records.map(({ key, value, headers }) => {
      const parts = [key, value, ...headers.flatMap((header) => [Buffer.from(header.key), header.value])];
      return 64 + Buffer.concat(parts.filter((part) => part !== null)).length;
    });
    expect(new Set(sizes).size).toBeGreaterThan(1);
    expect(read).toHaveProperty('recordBytes', sizes);
  });

  it('says trimmed at expired records, or reports and passes them with acceptLoss', async () => {
    expect(await readAfter(positionAt(2, 399n), ['outOfRange'])).toMatchObject({ read: 'trimmed', skipped: [] });
    expect(await readAfter(positionAt(2, 399n), ['outOfRange'], true)).toMatchObject({
      read: { upTo: positionAt(2, 999n) },
      skipped: [400n, 999n],
    });
  });
});

it('the last position of a partition includes the records after an open transaction', async () => {
  const options = { codecs: CODECS, acceptLoss: false, onSkipped: () => undefined };
  expect(await shardOf(LOG, { source: SOURCE, after: 'earliest' }, options).lastPosition?.()).toBe(
    positionAt(7, 4_999n),
  );
});

it.each<[bigint | 'earliest', bigint | number, bigint | undefined]>([
  ['earliest', -1, 1_000n],
  [9n, 9n, undefined],
])(
  'a shard with the start %s begins after %s, and only with earliest may it skip expired records',
  async (after, startAfter, first) => {
    const shard = shardOf(LOG, { source: SOURCE, after }, { codecs: CODECS, acceptLoss: false, onSkipped: vi.fn() });
    expect([shard.cursor, await shard.firstPosition?.()]).toEqual([{ startAfter }, first]);
  },
);

describe('the start of a partition', () => {
  const NONE = { fromTimeMs: undefined, fromOffsets: new Map(), restartAt: new Map() };
  const from = (offset: bigint, partition = 3) => ({ fromOffsets: new Map([[partition, offset]]) });

  it.each<[string, Partial<StartSettings>, bigint | 'earliest']>([
    ['by default', {}, 'earliest'],
    ['with the offset of another partition', from(4_900n, 2), 'earliest'],
    ['at an offset after an election', from(4_900n), positionAt(5, 4_899n)],
    ['at the first offset of an epoch', from(3_000n), positionAt(2, 2_999n)],
    ['at an expired offset', from(10n), 9n],
    ['beyond the end', from(6_000n), positionAt(7, 5_999n)],
    ['at a time', { fromTimeMs: 2_000 }, positionAt(2, 1_999n)],
    ['at a time after the last record', { fromTimeMs: 9_000 }, positionAt(5, 4_999n)],
    ['at a time before the earliest record', { fromTimeMs: 5 }, 'earliest'],
  ])('is found %s', async (_, settings, after) => {
    expect(await startOf(LOG, { ...NONE, ...settings })).toEqual({ source: SOURCE, after });
  });

  it('gets a new name from restartAt, which wins over from', async () => {
    const start = await startOf(LOG, { ...NONE, ...from(4_900n), restartAt: new Map([[SOURCE, 2_000n]]) });
    expect(start).toEqual({ source: `${SOURCE}@2000`, after: positionAt(2, 1_999n) });
  });
});
