/** A move between a broker of Pulsar 4.0 and one of 5.0, judged by the Java clients of both versions. */
import { afterAll, beforeAll, it } from 'vitest';
import { MoveStage } from '../move-stage.js';
import { expectExact } from '../move-under-load.js';

let stage: MoveStage;
beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

it('a move under load, with two kills and a cut-over, takes 3 partitions on Pulsar 4.0 into a scalable topic on 5.0', async () => {
  const topic = await stage.classic(stage.old, 3);
  const as = `${topic}-scalable`;
  const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onScalable(as) };
  await expectExact(stage, { ...story, producer: { compression: 'lz4' } }, { from: 'old', to: 'a', as, segments: 2 });
});
