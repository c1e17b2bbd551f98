/** The loop copies a partition whose producer keeps transactions open, under a fake clock. */
import { forwardTopic } from 'isthmus/forwarding';
import { afterEach, expect, it, vi } from 'vitest';
import type { BatchCodecs } from '../../../src/forwarding/kafka/decide/batches.js';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { inOffsets } from '../../../src/forwarding/kafka/decide/reports.js';
import { Partitions } from '../../../src/forwarding/kafka/partitions.js';
import type { Broker } from '../../../src/forwarding/kafka/wire/broker.js';
import { READ_COMMITTED } from '../../../src/forwarding/kafka/wire/fetch.js';
import { Leaders } from '../../../src/forwarding/kafka/wire/leaders.js';
import { ID } from './sample.js';
import { newReporter, newStore } from './store.js';

const MINUTE_MS = 60_000;
const EARLIEST = -2n;
const LAYOUT = { clusterId: 'east', topicId: ID.topicId, leaders: [{ address: { host: 'one', port: 1 }, epoch: 0 }] };
/** The log has only markers, which have no records to decompress. */
const CODECS = { crc32c: () => 0 } as unknown as BatchCodecs;

afterEach(() => {
  vi.useRealTimers();
});

const wait = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

function markerAt(offset: bigint): Buffer {
  const batch = Buffer.alloc(61);
  batch.writeBigInt64BE(offset, 0);
  batch.writeUInt32BE(batch.length - 12, 8);
  batch.writeUInt8(2, 16);
  batch.writeInt16BE(0x30, 21);
  return batch;
}

/** Each transaction has ten offsets, and the next transaction begins when it ends. */
function brokerWith(transactionMs: number): Broker {
  const stableOffset = () => 10n * BigInt(Math.floor(performance.now() / transactionMs));
  const broker: Pick<Broker, 'offsetAt' | 'fetch'> = {
    async offsetAt(_, time, isolation) {
      if (time === EARLIEST) return 0n;
      return stableOffset() + (isolation === READ_COMMITTED ? 0n : 9n);
    },
    async fetch({ partition, fetchOffset }) {
      await wait(500);
      if (fetchOffset >= stableOffset()) return undefined;
      const log = markerAt(stableOffset() - 1n);
      return { partition, errorCode: 0, stableOffset: stableOffset(), log, aborted: [], divergesAt: undefined };
    },
  };
  return broker as Broker;
}

/** Returns the reports of the first minutes, and the offset that the copy has reached. */
async function copyFor(minutes: number, transactionMs: number) {
  vi.useFakeTimers();
  const closing = new AbortController();
  const { reports, reporter } = newReporter();
  const settings = settingsOf({ topic: 'orders', client: { bootstrapBrokers: ['one'] }, onError: () => undefined }, 0);
  const leaders = new Leaders(
    LAYOUT,
    async () => LAYOUT,
    () => brokerWith(transactionMs),
  );
  const history = { fromTimeMs: () => undefined, checkGap: async () => undefined, storedRecord: async () => undefined };
  const partitions = new Partitions(settings, leaders, CODECS, history, reporter, closing.signal);
  let nextOffset: bigint | undefined;
  const copying = forwardTopic(() => partitions.list(LAYOUT, 'all'), newStore().destination, {
    wait,
    signal: closing.signal,
    onError(ofLoop) {
      const report = inOffsets('orders', ofLoop);
      if (report !== undefined && !partitions.isWaitForTransaction(report)) reporter.pass(report);
    },
    onStatus(all) {
      nextOffset = partitions.observe(all)[0]?.status.nextOffset;
    },
  });
  await vi.advanceTimersByTimeAsync(minutes * MINUTE_MS);
  closing.abort();
  await vi.advanceTimersByTimeAsync(MINUTE_MS);
  await copying;
  return { reports: reports.map(({ code, message }) => `${code}: ${message}`), nextOffset };
}

it.each([
  [3, 50n],
  [14, 10n],
])('healthy transactions of %i minutes draw no report', async (minutes, nextOffset) => {
  expect(await copyFor(16, minutes * MINUTE_MS)).toEqual({ reports: [], nextOffset });
});

it('a transaction that stays open for more than 15 minutes draws one report, with the advice to abort it', async () => {
  const { reports } = await copyFor(17, 60 * MINUTE_MS);
  expect(reports).toEqual([
    expect.stringMatching(/^stalled: .*an open transaction at offset 0 .* for 15 minutes.*find-hanging.*abort it/),
  ]);
});
