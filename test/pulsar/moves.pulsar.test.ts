import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type MoveStory, runMoveStory } from '../../scripts/pulsar/move-story.js';
import { MoveStage } from './move-stage.js';

let stage: MoveStage;

beforeAll(async () => {
  stage = await MoveStage.open();
});
afterEach(() => stage.clear());
afterAll(() => stage?.close());

describe('a move under load, with two kills and a cut-over', () => {
  async function expectExact(story: Omit<MoveStory, 'start'>, move: Parameters<MoveStage['start']>[0][string]) {
    let isthmus: Awaited<ReturnType<MoveStage['start']>> | undefined;
    const start = async () => (isthmus = await stage.start({ [story.topic]: move }));
    const { subscriptions, sent, producersStoppedMs, output } = await runMoveStory({ ...story, start });
    console.log(producersStoppedMs, sent, output.split('\n').slice(0, 5).join('\n'), JSON.stringify(subscriptions));
    const exact = { lost: 0, doubled: 0, outOfOrder: 0, misplacedKeys: 0, splitKeys: 0 };
    expect(subscriptions).toMatchObject({ Key_Shared: exact, Shared: exact, Failover: exact });
    for (const { onSource, onDestination } of Object.values(subscriptions)) {
      expect(onSource).toBeGreaterThanOrEqual(700);
      expect(onDestination).toBeLessThan(sent - 300);
    }
    const status = await isthmus?.status();
    expect(status?.problems).toEqual([]);
    expect(status?.topics[0]?.move?.stage).toBe('done');
    return status?.topics[0]?.directions[0]?.counters;
  }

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
    const move = { from: 'old', to: 'old', as, partitions: 2 };
    const counters = await expectExact({ ...story, producer: { batching: 'byKey', batchDelayMs: 400 } }, move);
    expect(counters?.rebatchedEntries).toBe(0);
  });

  it('takes 3 partitions on Pulsar 4.0 into 5 on 5.0 under the same name', async () => {
    const topic = await stage.classic(stage.old, 3);
    const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.new, topic) };
    await expectExact(
      { ...story, producer: { batching: 'byKey', batchDelayMs: 400 } },
      { from: 'old', to: 'a', partitions: 5, hash: 'java' },
    );
  });

  it('takes a scalable topic into 4 partitions', async () => {
    const topic = await stage.scalable(2);
    const as = `${topic}-classic`;
    const story = { topic, source: stage.onScalable(topic), destination: stage.onClassic(stage.new, as) };
    const laterProducer = { hash: 'Murmur3_32Hash', batching: 'byKey' } as const;
    await expectExact({ ...story, laterProducer }, { from: 'a', to: 'a', as, partitions: 4, hash: 'murmur3' });
  });
});
