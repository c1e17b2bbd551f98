/** A cluster is never replicated to itself, even if it has two names. */
import { createLayout, createReplicator, defaultCodecs, type Replicator } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { afterEach, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { until } from '../../../support/until.js';

const codecs = await defaultCodecs();

function topicOf(cluster: string): MemoryTopic {
  const topic = new MemoryTopic({ cluster, layout: createLayout({ segments: 1, buckets: 1, nowMs: 0 }) });
  topic.append(0, encodeMessage(Buffer.from('1'), { outer: { producerName: 'p', sequenceId: 0n, publishTimeMs: 0 } }));
  return topic;
}

const running: Replicator[] = [];
afterEach(async () => {
  for (const replicator of running.splice(0)) await replicator.stop();
});

it('a replicator whose source and remote have the same cluster name is refused', () => {
  const topic = topicOf('a');
  const ports = { source: topic.source('a'), remote: topic.remote('a'), cursors: topic.cursors('a') };
  expect(() => createReplicator(ports, { codecs })).toThrow(expect.objectContaining({ code: 'invalidArgument' }));
});

it('if source and remote are the same cluster under two names, the replicator stops with a reason before it sends anything', async () => {
  const topic = topicOf('a');
  const replicator = createReplicator(
    { source: topic.source('b'), remote: { ...topic.remote('a'), cluster: 'b' }, cursors: topic.cursors('b') },
    { codecs },
  );
  running.push(replicator);
  replicator.start();
  await until(() => replicator.status().state === 'stopped' || topic.entries(0).length > 1);
  expect(replicator.status()).toMatchObject({ state: 'stopped', failure: expect.stringContaining('same topic') });
  expect(topic.entries(0)).toHaveLength(1);
});

it('a replicator sends nothing before it knows that source and remote are different topics', async () => {
  const [a, b] = [topicOf('a'), topicOf('b')];
  let isDown = true;
  const identity = async () => {
    if (isDown) throw new Error('no answer');
    return 'b';
  };
  const replicator = createReplicator(
    { source: a.source('b'), remote: { ...b.remote('a'), identity }, cursors: a.cursors('b') },
    { codecs },
  );
  running.push(replicator);
  replicator.start();
  await until(() => replicator.status().failure !== undefined);
  expect(b.entries(0)).toHaveLength(1);
  isDown = false;
  await until(() => b.entries(0).length === 2);
});
