import type { KafkaRecord } from 'isthmus/adapters/kafka';
import { describe, expect, it } from 'vitest';
import { batchesIn } from '../../../src/adapters/kafka/decide/batches.js';
import { committedIn, fetchSizeFor } from '../../../src/adapters/kafka/decide/committed.js';
import type { LogPlace, LogResponse } from '../../../src/adapters/kafka/decide/partition-log.js';
import { epochOf, hashOf, offsetOf, positionAt } from '../../../src/adapters/kafka/decide/positions.js';
import { shardOf } from '../../../src/adapters/kafka/decide/shard.js';
import { type StartSettings, startOf } from '../../../src/adapters/kafka/decide/start.js';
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

  it("leave out an aborted transaction that goes on after another producer's marker", () => {
    const steps = [
      ['transactional', 1n],
      ['transactional', 2n],
      ['marker', 2n],
      ['transactional', 1n],
      ['marker', 1n],
      ['transactional', 1n],
    ] as const;
    const batches = steps.map(([kind, producerId], index) => {
      const bytes = Buffer.from(BATCHES.find((batch) => batch.kind === kind)?.bytes ?? '');
      bytes.writeBigInt64BE(100n * BigInt(index), 0);
      bytes.writeBigInt64BE(producerId, 43);
      bytes.writeUInt32BE(CODECS.crc32c(bytes.subarray(21)), 17);
      return bytes;
    });
    const fetched = { log: Buffer.concat(batches), aborted: [{ producerId: 1n, firstOffset: 0n }] };
    const read = committedIn(fetched, { ...ID, after: -1n, offset: 0n, maxBytes: 1e6 }, CODECS);
    expect(read !== 'wentBack' && new Set(read.records.map(({ offset }) => offset / 100n))).toEqual(new Set([1n, 5n]));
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
