/**
 * Tests a topic that is deleted and recreated on both clusters. Its first segment is split and drained beforehand, to provoke a
 * broker defect: the segment's terminated backing topic can survive the deletion (see `src/pulsar/adapter/admin/leftovers.ts`).
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { isConverged, type ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, settle, write } from '../scenario.js';
import { expectOk, Stage, subscribeCheck } from '../stage.js';

const TIMES = 10;
const MESSAGES = 300;

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());

it.concurrent.each([
  ['keeps running', false],
  ['is killed before and started after', true],
])(
  `all messages of a topic that is created again ${TIMES} times are replicated if the program %s`,
  async (_, isKilled) => {
    const topic = await stage.topic(isKilled ? 'recreated-stopped' : 'recreated-running', 1);
    const replicator = await stage.replicate(topic);
    for (let life = 0; life <= TIMES; life++) {
      if (life > 0) {
        if (isKilled) await replicator.kill();
        await recreate(topic);
        if (isKilled) await replicator.restart();
      }
      await write(stage.a, topic, { count: MESSAGES, seed: life, tally: `${topic} ${life}` });
      await settle(stage, topic, replicator, BOTH);
      await expectEqual(stage, topic, [`${topic} ${life}`], MESSAGES);
      await drainFirstSegment(topic, replicator);
    }
    expect(await replicator.stop()).toBe(0);
  },
  600_000,
);

async function recreate(topic: string): Promise<void> {
  for (const { admin } of [stage.a, stage.b]) expectOk(await admin.deleteScalable(topic));
  for (const { admin, broker } of [stage.a, stage.b]) {
    expectOk(await admin.createScalable(topic, 1));
    await subscribeCheck(broker, topic);
  }
}

async function drainFirstSegment(topic: string, replicator: ReplicatorProcess): Promise<void> {
  await replicator.until('the layouts are equal', isConverged);
  const { admin } = stage.a;
  const firstActive = async () => expectOk(await admin.scalableLayout(topic)).active[0]?.segmentId ?? 0;
  let first = await firstActive();
  let split = await admin.split(topic, first);
  // isthmus may concurrently replace an unwritable segment, which makes the split fail. Retry on the new segment.
  while (split.type !== 'ok' && first !== (await firstActive())) {
    first = await firstActive();
    split = await admin.split(topic, first);
  }
  expectOk(split);
  await replicator.until('the segment that was split has drained', ({ topics }) => {
    const segments = topics[0]?.directions[0]?.segments ?? [];
    return segments.some(({ segmentId, state }) => segmentId === first && state === 'drained');
  });
}
