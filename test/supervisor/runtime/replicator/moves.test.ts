/** A replicator with the option `move`. */
import { createLayout, createReplicator, type Layout, type Replicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import type { MoveOptions } from 'isthmus/core';
import { expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { classicLayout } from '../../../support/moves.js';
import { OUTER } from '../../../support/rebatch.js';
import { until } from '../../../support/until.js';

/** Both topics are on one cluster. Partition 1 of the source has a message with the key `a`, which is a copy itself. The trace is on. */
function prepared(from: Layout, to: Layout, move: MoveOptions) {
  const source = new MemoryTopic({ cluster: 'a', layout: from });
  const destination = new MemoryTopic({ cluster: 'a', layout: to });
  source.append(1, encodeMessage(Buffer.from('1'), { outer: { ...OUTER, partitionKey: 'a', replicatedFrom: 'c' } }));
  const ports = {
    source: source.source('a'),
    remote: destination.remote('a', { dedup: 'readBack' }),
    cursors: source.cursors('a'),
  };
  const replicator = createReplicator(ports, { codecs: {}, move, trace: () => undefined });
  onTestFinished(() => replicator.stop());
  replicator.start();
  const copies = () =>
    destination.layout.active.map(
      ({ segmentId }) =>
        destination.entries(segmentId).filter(({ bytes }) => Buffer.from(bytes).includes('REPL_SOURCE')).length,
    );
  return { source, destination, replicator, copies };
}

async function failureOf(replicator: Replicator): Promise<string | undefined> {
  await until(() => replicator.status().state === 'stopped');
  return replicator.status().failure;
}

it.each([
  [4, 2, {}, [0, 1]],
  [3, 5, { hash: 'java' }, [0, 0, 1, 0, 0]],
] as const)('a move from %i to %i partitions with %j copies within one cluster', async (from, to, move, expected) => {
  const { copies } = prepared(classicLayout(from), classicLayout(to), move);
  await until(() => copies().includes(1));
  expect(copies()).toEqual(expected);
});

it.each([
  ['3', classicLayout(3)],
  ['a scalable topic', createLayout({ segments: 2, nowMs: 0 })],
])('a move from %s to 5 partitions stops without a hash, before it sends anything', async (name, layout) => {
  const { replicator, copies } = prepared(layout, classicLayout(5), {});
  expect(await failureOf(replicator)).toBe(`a move from ${name} to 5 partitions needs a hash: java, go, murmur3`);
  expect(copies()).toEqual([0, 0, 0, 0, 0]);
});

it('createReplicator refuses an unknown hash', () => {
  const move = { hash: 'boost' } as unknown as MoveOptions;
  expect(() => prepared(classicLayout(3), classicLayout(5), move)).toThrow('hash is "boost": java, go, murmur3');
});

it.each(['source', 'destination'] as const)('a move stops if its %s gets more partitions', async (end) => {
  const move = prepared(classicLayout(2), classicLayout(2), { hash: 'java' });
  await until(() => move.copies().includes(1));
  move[end].change(() => classicLayout(3));
  expect(await failureOf(move.replicator)).toBe(
    `the ${end} has 3 partitions instead of 2, so the move cannot keep the order of keys`,
  );
});

it('a move stops if its source becomes a scalable topic', async () => {
  const move = prepared(classicLayout(2), classicLayout(2), { hash: 'java' });
  await until(() => move.copies().includes(1));
  move.source.change(() => createLayout({ segments: 2, nowMs: 0 }));
  expect(await failureOf(move.replicator)).toContain('the source has become a scalable topic');
});
