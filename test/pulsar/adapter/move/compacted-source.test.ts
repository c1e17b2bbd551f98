/** A move of a partition whose oldest messages exist only in its compacted view. */
import { expect, it, onTestFinished } from 'vitest';
import {
  batchMessage,
  encodeBatch,
  encodeMessage,
  isAfter,
  joinBuffers,
  parseEntry,
  readBatch,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import { hasPassedView, withCompactedView } from '../../../../src/pulsar/adapter/move/compacted-source.js';
import type { PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import { createReplicator } from '../../../../src/supervisor/runtime/index.js';
import { classicLayout } from '../../../support/moves.js';
import { OUTER } from '../../../support/rebatch.js';
import { until } from '../../../support/until.js';
import { FakeConsumer } from '../fake-client.js';

class Partition {
  readonly source = new MemoryTopic({ cluster: 'a', layout: classicLayout(1) });
  readonly destination = new MemoryTopic({ cluster: 'b', layout: classicLayout(1) });
  readonly cursors = this.source.cursors('b');
  /** The entries that compaction has kept. */
  view: (SourcePosition & { bytes: Uint8Array })[];
  /** A reader gets only this number of entries. */
  served = Number.POSITIVE_INFINITY;
  readonly end: SourcePosition;

  /** The log had the messages 0 to 5, and has deleted them. */
  constructor(kept: readonly number[]) {
    const all = [0, 1, 2, 3, 4, 5].map((number) => this.write(number));
    this.view = all.filter((_, number) => kept.includes(number));
    const { ledgerId, entryId } = all[5] as SourcePosition;
    this.end = { ledgerId, entryId };
    this.source.trim(0, this.end, { force: true });
  }

  write(number: number) {
    const buffers = encodeMessage(Buffer.from(`${number}`), { outer: OUTER });
    return { ...(this.source.append(0, buffers) as SourcePosition), bytes: joinBuffers(buffers) };
  }

  start() {
    const subscribe: PulsarClient['subscribe'] = async (options, events) => {
      const consumer = new FakeConsumer(options, events);
      consumer.answer = { type: 'answered', last: this.view.at(-1), markDelete: undefined };
      const left = this.view.filter((entry) => !options.durable && !isAfter(options.from, entry)).slice(0, this.served);
      consumer.flow = (permits) => void setImmediate(() => left.splice(0, permits).map(events.onEntry));
      return { type: 'subscribed', consumer };
    };
    const { cursors, end } = this;
    const options = {
      client: { subscribe },
      cursors,
      readerName: 'r',
      partitions: new Map([[0, { topic: 't', end }]]),
    };
    const { source } = withCompactedView(this.source.source('b'), options);
    const remote = this.destination.remote('a', { dedup: 'readBack' });
    const replicator = createReplicator({ source, remote, cursors }, { codecs: {}, move: {} });
    onTestFinished(() => replicator.stop());
    replicator.start();
    return { source, replicator };
  }

  get copies(): string {
    const entries = this.destination.entries(0).map(({ bytes }) => parseEntry(bytes));
    return entries.map(({ payload }) => Buffer.from(payload).toString()).join('');
  }
}

it('a move copies the view before the log, and goes on after a restart and another compaction', async () => {
  const partition = new Partition([0, 2, 3, 4]);
  partition.served = 2;
  const first = partition.start();
  await until(() => partition.copies === '02');
  expect(await first.source.backlog(0)).toBe(1);
  await first.replicator.stop();

  partition.view = [...partition.view.slice(2), partition.write(6)];
  partition.served = Number.POSITIVE_INFINITY;
  const { replicator } = partition.start();
  await until(() => partition.copies.endsWith('6'));
  expect(partition.copies).toBe('02346');
  expect(replicator.status().segments[0]?.losses).toBeUndefined();
});

it.each([[[1, 3]], [[]]])('the cursor passes the view %j if the log has no entry after it', async (kept) => {
  const partition = new Partition(kept);
  const { source } = partition.start();
  await until(async () => hasPassedView((await partition.cursors.load()).get(0), partition.end));
  expect([partition.copies, await source.backlog(0)]).toEqual([kept.join(''), 0]);
});

it('the copy of a compacted batch has only the messages that compaction has kept', async () => {
  const partition = new Partition([1]);
  const [kept, gone] = [
    { partitionKey: 'k', payload: Buffer.from('v') },
    { payload: Buffer.of(), compactedOut: true },
  ];
  const bytes = joinBuffers(
    encodeBatch([gone, kept, gone].map(batchMessage), { outer: OUTER, compression: 'none', codecs: {} }),
  );
  partition.view = partition.view.map((entry) => ({ ...entry, bytes }));
  partition.start();
  await until(() => partition.copies !== '');
  const copy = parseEntry(partition.destination.entries(0).at(-1)?.bytes ?? bytes);
  expect(readBatch(copy, {}).map(({ partitionKey }) => partitionKey)).toEqual(['k']);
  expect(copy.metadata.publishTimeMs).toBe(OUTER.publishTimeMs);
});
