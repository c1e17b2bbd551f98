/** Chunked messages of several partitions that meet in one, and the time of the barriers before them. */
import { createReplicator, type RemoteTopic } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { joinBuffers, parseEntry, restamp } from 'isthmus/core';
import { expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { classicLayout } from '../../../support/moves.js';
import { OUTER } from '../../../support/rebatch.js';
import { until } from '../../../support/until.js';

class Move {
  readonly source: MemoryTopic;
  readonly destination = new MemoryTopic({ cluster: 'b', layout: classicLayout(1) });
  readonly barrierTimes: (number | undefined)[] = [];
  stored = 0;

  constructor(partitions: number) {
    this.source = new MemoryTopic({ cluster: 'a', layout: classicLayout(partitions) });
  }

  /** As in Pulsar's clients, the uuid is the same in each partition. Returns the chunks. */
  write(partition: number, number: number, chunkIds = [0, 1, 2]) {
    return chunkIds.map((chunkId) => {
      const chunk = { uuid: `p-${number}`, chunkId, numChunks: 3, totalSize: 9 };
      const buffers = encodeMessage(Buffer.from(`${partition}.${number} `), { outer: { ...OUTER, chunk } });
      return { position: this.source.append(partition, buffers), entry: parseEntry(joinBuffers(buffers)) };
    });
  }

  /** The remote takes one entry of each producer in turn, as a broker does. */
  start(clock?: HandClock) {
    const remote = this.destination.remote('a', { dedup: 'readBack' });
    const open: RemoteTopic['open'] = async (...args) => {
      const opened = await remote.open(...args);
      if (opened.type !== 'opened') return opened;
      const { producer } = opened;
      let line = Promise.resolve();
      const send: typeof producer.send = (entry) => {
        line = line.then(async () => {
          await new Promise(setImmediate);
          this.stored++;
          producer.send(entry);
        });
      };
      const barrier = (timeMs?: number) => {
        this.barrierTimes.push(timeMs);
        return producer.barrier();
      };
      return { ...opened, producer: { send, barrier, close: () => producer.close() } };
    };
    const replicator = createReplicator(
      {
        source: this.source.source('b'),
        remote: Object.assign(Object.create(remote), { open }),
        cursors: this.source.cursors('b'),
        ...(clock && { clock }),
      },
      { codecs: {}, move: {} },
    );
    onTestFinished(() => void replicator.stop());
    replicator.start();
    return replicator;
  }

  /** The messages that a consumer assembles if it keeps a number of incomplete ones, and drops the oldest. */
  assembled(capacity: number): string[] {
    const incomplete = new Map<string, string[]>();
    const messages: string[] = [];
    for (const { metadata, payload } of this.destination.entries(0).map(({ bytes }) => parseEntry(bytes))) {
      if (metadata.chunk === undefined) continue;
      const { uuid, chunkId } = metadata.chunk;
      if (chunkId === 0) incomplete.set(uuid, []);
      if (incomplete.size > capacity) incomplete.delete([...incomplete.keys()][0] as string);
      const chunks = incomplete.get(uuid);
      if (chunks?.length !== chunkId || chunks.push(Buffer.from(payload).toString()) < 3) continue;
      messages.push(chunks.join(''));
      incomplete.delete(uuid);
    }
    return messages.sort();
  }
}

const whole = (partition: number, number: number) => `${partition}.${number} `.repeat(3);
const range = (length: number) => Array.from({ length }, (_, i) => i);

it('the chunked messages of 12 partitions reach one partition whole, and one at a time', async () => {
  const move = new Move(12);
  for (const partition of range(12)) for (const number of range(3)) move.write(partition, number);
  move.start();
  await until(() => move.stored === 108);
  expect(move.assembled(1)).toEqual(
    range(12)
      .flatMap((partition) => range(3).map((n) => whole(partition, n)))
      .sort(),
  );
});

it('a message whose next chunk is late loses its turn, and is not mixed with one that has the same uuid', async () => {
  const [move, clock] = [new Move(2), new HandClock()];
  const passTime = (stored: number) =>
    until(() => {
      clock.advance(200);
      return move.stored === stored;
    });
  move.write(0, 0, [0]);
  move.start(clock);
  await passTime(1);
  move.write(1, 0);
  await passTime(4);
  move.write(0, 0, [1, 2]);
  await passTime(6);
  expect(move.assembled(2)).toEqual([whole(0, 0), whole(1, 0)]);
});

it('while the source delivers no further chunks, only a few messages are begun', async () => {
  const [move, clock] = [new Move(12), new HandClock()];
  for (const partition of range(12)) move.write(partition, 0, [0]);
  move.start(clock);
  const endMs = clock.now() + 14_000;
  await until(() => {
    clock.advance(100);
    return clock.now() >= endMs;
  });
  expect(move.stored).toBe(4);
});

it('a replicator that stops begins no message that it cannot complete, and its successor sends the rest', async () => {
  const move = new Move(12);
  for (const partition of range(12)) move.write(partition, 0, [0, 1]);
  const first = move.start();
  await until(() => move.stored === 2 && first.status().segments.every(({ lanes }) => lanes[0]?.state === 'open'));
  await first.stop();
  expect(move.stored).toBe(2);
  for (const partition of range(12)) move.write(partition, 0, [2]);
  move.start();
  await until(() => move.stored === 36);
  expect(move.assembled(2)).toEqual(
    range(12)
      .map((partition) => whole(partition, 0))
      .sort(),
  );
});

it('a message whose first chunk an earlier release has copied keeps its uuid', async () => {
  const move = new Move(1);
  const [first] = move.write(0, 0);
  if (first === undefined || first.position === 'sealed') throw new Error('the chunk was not stored');
  move.destination.append(0, restamp(first.entry, { replicatedFrom: 'a', sourcePosition: first.position }));
  const record = { session: 1, drained: false, checkpoints: new Map(), skipped: [] };
  await move.source.cursors('b').write(new Map([[0, record]]));
  move.start();
  await until(() => move.stored === 2);
  expect(move.assembled(1)).toEqual([whole(0, 0)]);
});

it('the first barrier in a partition has the publish time of the copies after it', async () => {
  const move = new Move(1);
  move.write(0, 0);
  move.start();
  await until(() => move.stored === 3);
  expect(move.barrierTimes).toEqual([OUTER.publishTimeMs]);
});
