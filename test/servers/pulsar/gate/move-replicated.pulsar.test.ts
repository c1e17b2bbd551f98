/** A move to more partitions in a namespace that Pulsar replicates, judged by the Java clients of Pulsar 4.0 and 5.0. */
import { afterAll, beforeAll, it } from 'vitest';
import { replicatedNamespace, sharedTenant } from '../../../../scripts/real-brokers/replicating.js';
import { judgeBystanders } from '../bystanders.js';
import { MoveStage } from '../move-stage.js';
import { BY_KEY, expectExact } from '../move-under-load.js';

let stage: MoveStage;
beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

it('a move under load, with two kills and a cut-over, takes 3 partitions on Pulsar 4.0 into 5 replicated ones on 5.0, and harms no bystander', async () => {
  const clusters = [stage.new, stage.old];
  const tenant = stage.name('replicated');
  await sharedTenant(clusters, tenant);
  await replicatedNamespace(clusters, `${tenant}/shop`);
  const topic = await stage.classic(stage.old, 3);
  const as = `${tenant}/shop/orders`;
  const story = { topic, source: stage.onClassic(stage.old, topic), destination: stage.onClassic(stage.new, as) };
  await expectExact(
    stage,
    { ...story, producer: BY_KEY },
    { from: 'old', to: 'a', as, partitions: 5, hash: 'java', accept: ['standby'] },
  );
  await judgeBystanders(clusters, { namespaces: [`${tenant}/shop`], drainsOwn: true, patienceMs: 60_000 });
}, 360_000);
