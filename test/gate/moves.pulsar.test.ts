/** Moves between a broker of Pulsar 4.0 and one of 5.0, judged by the Java clients of both versions. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type MoveStory, runMoveStory } from '../../scripts/real-brokers/move-story.js';
import type { ReplicatorProcess } from '../../scripts/real-brokers/replicator.js';
import { rest } from '../../scripts/real-brokers/rest.js';
import { MoveStage } from '../pulsar/move-stage.js';

let stage: MoveStage;
beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

describe('a move under load, with two kills and a cut-over', () => {
  async function expectExact(story: Omit<MoveStory, 'start'>, move: Parameters<MoveStage['start']>[0][string]) {
    let isthmus: ReplicatorProcess | undefined;
    onTestFinished(async () => void (await isthmus?.stop()));
    const { subscriptions, sent, commandMs, producersStoppedMs, status } = await runMoveStory({
      ...story,
      start: async () => (isthmus = await stage.start({ [story.topic]: move })),
    });
    console.log(`the cut-over took ${Math.round(commandMs)} ms, and producers paused for ${producersStoppedMs} ms`);
    const exact = { lost: 0, doubled: 0, outOfOrder: 0, misplacedKeys: 0, splitKeys: 0 };
    expect(subscriptions).toMatchObject({ Key_Shared: exact, Shared: exact, Failover: exact });
    for (const [type, { onSource, onDestination }] of Object.entries(subscriptions)) {
      expect(onSource).toBeGreaterThanOrEqual(700);
      // The Shared consumers leave a hole in most batches, and Pulsar 4.0 keeps such a batch unacknowledged as a whole.
      if (type !== 'Shared') expect(onDestination).toBeLessThan(sent - 100);
    }
    expect(status.topics[0]?.move?.stage).toBe('done');
    expect(status.problems?.filter(({ severity }) => severity === 'critical')).toEqual([]);
    return status.topics[0]?.directions[0]?.counters;
  }

  const BY_KEY = { batching: 'byKey', batchDelayMs: 400 } as const;

  it('takes 3 partitions on Pulsar 4.0 into a scalable topic on 5.0', async () => {
    const topic = await stage.classic(stage.old, 3);
    const as = `${topic}-scalable`;
    const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onScalable(as) };
    await expectExact({ ...story, producer: { compression: 'lz4' } }, { from: 'old', to: 'a', as, segments: 2 });
  });

  it('takes 8 partitions into 2 within one cluster of Pulsar 4.0, and opens no batch', async () => {
    const topic = await stage.classic(stage.old, 8);
    const as = `${topic}-2`;
    const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.old, as) };
    // With transactions, Pulsar 4.0 remembers which messages of a batch are acknowledged, but only until an unload.
    const beforeVerdict = () => rest(stage.old, 'PUT', `persistent/${topic}/unload`);
    const counters = await expectExact(
      { ...story, beforeVerdict, producer: BY_KEY },
      { from: 'old', to: 'old', as, partitions: 2 },
    );
    expect(counters?.rebatchedEntries).toBe(0);
  });

  it('takes 3 partitions on Pulsar 4.0 into 5 on 5.0, with the hash of the Java client', async () => {
    const topic = await stage.classic(stage.old, 3);
    const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.new, topic) };
    await expectExact({ ...story, producer: BY_KEY }, { from: 'old', to: 'a', partitions: 5, hash: 'java' });
  });

  it('takes a scalable topic into 4 partitions, with Murmur3', async () => {
    const topic = await stage.scalable(2);
    const as = `${topic}-classic`;
    const story = { topic, source: stage.onScalable(topic), destination: stage.onClassic(stage.new, as) };
    const laterProducer = { hash: 'Murmur3_32Hash', batching: 'byKey' } as const;
    // On a broker with transactions, a partly acknowledged batch of a segment comes again as a whole.
    const producer = { batching: 'none' } as const;
    await expectExact(
      { ...story, producer, laterProducer },
      { from: 'a', to: 'a', as, partitions: 4, hash: 'murmur3' },
    );
  });
});
