/** Batches that are divided on other threads. */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { createLayout, createReplicator, defaultCodecs, readEntry, SharedLimit, writeEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { splitSegment } from 'isthmus/core';
import { build } from 'tsup';
import { beforeAll, expect, it } from 'vitest';
import type { Plan } from '../../../../src/supervisor/core/replication/index.js';
import { DivisionThreads } from '../../../../src/supervisor/runtime/division/threads.js';
import { tryTransfer } from '../../../support/transfer.js';

const FOLDER = new URL('../../../../node_modules/.cache/isthmus-division/', import.meta.url);
const [BATCHES, MESSAGES, KEYS] = [40, 200, 50];
const COMPRESSED = { compression: 'zlib' as 'zlib' | 'none', count: MESSAGES };
const codecs = await defaultCodecs();

beforeAll(async () => {
  const entry = { worker: 'src/supervisor/runtime/division/worker.ts' };
  await build({
    config: false,
    entry,
    format: 'esm',
    outDir: fileURLToPath(FOLDER),
    outExtension: () => ({ js: '.mjs' }),
    silent: true,
  });
  writeFileSync(new URL('dying.mjs', FOLDER), 'process.exit(3);');
});

/** Returns the copies in the order of the segments, and how many batches the main thread has opened. */
async function replicate(file?: string, splits = false, shapeOf = (_batch: number) => COMPRESSED) {
  const source = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, buckets: 1, nowMs: 0 }) });
  const remote = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 2, buckets: 4, nowMs: 0 }) });
  for (let first = 0; first < BATCHES * MESSAGES; first += MESSAGES) {
    const { compression, count } = shapeOf(first / MESSAGES);
    const messages = Array.from({ length: count }, (_, i) => ({
      partitionKey: `k${i % KEYS}`,
      sequenceId: BigInt(first + i),
      payload: new Uint8Array(300).fill(i),
    }));
    source.append(0, writeEntry(messages, { producerName: 'app', publishTimeMs: 1, compression, codecs }));
  }
  const failures: unknown[] = [];
  const threads = file ? new DivisionThreads(new URL(file, FOLDER), (error) => failures.push(error), 3) : undefined;
  const handedOver: Plan[] = [];
  const batchesHandedOver: number[] = [];
  if (threads) {
    const plan = threads.plan.bind(threads);
    threads.plan = (inputs, bytes, onPlan) => {
      if (splits && remote.layout.epoch === 0) remote.change((layout) => splitSegment(layout, 0, { nowMs: 1 }));
      return plan(inputs, bytes, (input, made) => {
        handedOver.push(made);
        batchesHandedOver.push(Number(input.position.entryId));
        onPlan(input, made);
      });
    };
  }
  let opened = 0;
  const zlib = codecs.zlib as NonNullable<typeof codecs.zlib>;
  const decompress: typeof zlib.decompress = (...args) => {
    opened++;
    return zlib.decompress(...args);
  };
  const replicator = createReplicator(
    {
      source: source.source('b'),
      cursors: source.cursors('b'),
      remote: remote.remote('a'),
      slowPath: new SharedLimit({}),
      threads,
    },
    { codecs: { zlib: { ...zlib, decompress } }, permitBytes: 2_000_000 },
  );
  replicator.start();
  await replicator.untilReplicated();
  await replicator.stop();
  threads?.close();
  const copies = [...remote.layout.segments.keys()].flatMap((id) => remote.entries(id).map(({ bytes }) => bytes));
  return { copies, all: Buffer.concat(copies).toString('hex'), opened, failures, handedOver, batchesHandedOver };
}

it('the threads make the same bytes in the same order, and the main thread opens no batch', async () => {
  const [alone, helped] = [await replicate(), await replicate('worker.mjs')];
  expect([helped.all === alone.all, alone.opened, helped.opened, helped.failures]).toEqual([true, BATCHES, 0, []]);
});

it('the threads get compressed batches and those of 500 messages, and the main thread divides the others', async () => {
  const shapes = [COMPRESSED, ...[499, 500, 10].map((count) => ({ compression: 'none' as const, count }))];
  const shapeOf = (batch: number) => shapes[batch % 4] ?? COMPRESSED;
  const [alone, helped] = [await replicate(undefined, false, shapeOf), await replicate('worker.mjs', false, shapeOf)];
  expect(helped.batchesHandedOver.sort((a, b) => a - b)).toEqual(Array.from({ length: BATCHES / 2 }, (_, i) => 2 * i));
  expect(helped.all === alone.all).toBe(true);
});

it('a transfer of one part from a thread leaves the other parts whole', async () => {
  const { handedOver } = await replicate('worker.mjs');
  const payloads = handedOver
    .flatMap((plan) => (plan.kind === 'send' ? plan.sends : []))
    .map(({ buffers }) => buffers.payload);
  for (const payload of payloads.slice(0, 1)) tryTransfer(payload);
  expect(payloads.length).toBeGreaterThan(BATCHES);
  expect(payloads.slice(1).filter(({ length }) => length === 0).length).toBe(0);
});

it('parts for a layout that has changed meanwhile are not sent', async () => {
  const { copies } = await replicate('worker.mjs', true);
  const ids = copies.flatMap((bytes) => readEntry(bytes, codecs)).map(({ sequenceId }) => Number(sequenceId));
  const byKey = (all: number[]) => all.sort((x, y) => (x % KEYS) - (y % KEYS));
  expect(byKey(ids)).toEqual(byKey(Array.from({ length: BATCHES * MESSAGES }, (_, i) => i)));
});

it('the main thread takes over when another dies, and that is reported once', async () => {
  const [alone, failed] = [await replicate(), await replicate('dying.mjs')];
  expect([failed.all === alone.all, failed.failures.map(String)]).toEqual([
    true,
    [expect.stringContaining('ended with 3')],
  ]);
});
