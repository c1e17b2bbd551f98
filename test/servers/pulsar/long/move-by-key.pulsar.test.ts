/** A move to more partitions, judged by the Java clients of Pulsar 4.0 and 5.0. */
import { afterAll, beforeAll, it } from 'vitest';
import { MoveStage } from '../move-stage.js';
import { BY_KEY, expectExact } from '../move-under-load.js';

let stage: MoveStage;
beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

it('a move under load, with two kills and a cut-over, takes 3 partitions on Pulsar 4.0 into 5 on 5.0, with the hash of the Java client', async () => {
  const topic = await stage.classic(stage.old, 3);
  const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.new, topic) };
  await expectExact(stage, { ...story, producer: BY_KEY }, { from: 'old', to: 'a', partitions: 5, hash: 'java' });
});
