/** Moves within one cluster, judged by the Java clients. The gate has those between two clusters. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { MoveStage } from '../move-stage.js';
import { BY_KEY, expectExact } from '../move-under-load.js';

let stage: MoveStage;
beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

describe('a move under load, with two kills and a cut-over', () => {
  it('takes 8 partitions into 2 within one cluster of Pulsar 4.0, and opens no batch', async () => {
    const topic = await stage.classic(stage.old, 8);
    const as = `${topic}-2`;
    const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.old, as) };
    // With transactions, Pulsar 4.0 remembers which messages of a batch are acknowledged, but only until an unload.
    const beforeVerdict = () => rest(stage.old, 'PUT', `persistent/${topic}/unload`);
    const counters = await expectExact(
      stage,
      { ...story, beforeVerdict, producer: BY_KEY },
      { from: 'old', to: 'old', as, partitions: 2 },
    );
    expect(counters?.rebatchedEntries).toBe(0);
  });

  it('takes a scalable topic into 4 partitions, with Murmur3', async () => {
    const topic = await stage.scalable(2);
    const as = `${topic}-classic`;
    const story = { topic, source: stage.onScalable(topic), destination: stage.onClassic(stage.new, as) };
    const laterProducer = { hash: 'Murmur3_32Hash', batching: 'byKey' } as const;
    // On a broker with transactions, a partly acknowledged batch of a segment comes again as a whole.
    const producer = { batching: 'none' } as const;
    await expectExact(
      stage,
      { ...story, producer, laterProducer },
      { from: 'a', to: 'a', as, partitions: 4, hash: 'murmur3' },
    );
  });
});
