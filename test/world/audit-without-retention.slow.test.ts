/** The audit and `verify` of a scalable topic on brokers without a retention, which delete a ledger soon after they close it. */
import { expect, it } from 'vitest';
import { createSupervisor } from '../../src/index.js';
import { PulsarConnection, supervisedCluster } from '../../src/pulsar/adapter/cluster/index.js';
import { CODECS } from './actors/product.js';
import type { Broker } from './broker/broker.js';
import { readEntry, writeEntry } from './broker/entries.js';
import { addressesOf, onModels } from './on-model.js';
import { furnish } from './plan/furnish.js';
import { NAMESPACE } from './plan/mix.js';
import { PLAIN, TOPIC } from './plan/plain.js';

const INTERVAL_SECONDS = 120;
const SETTINGS = {
  topics: { [TOPIC]: { audit: true, auditIntervalSeconds: INTERVAL_SECONDS } },
  defaults: {
    directions: [
      ['a', 'b'],
      ['b', 'a'],
    ],
  },
} as const;

const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1_000));

function cluster(name: string) {
  const { serviceUrl, adminUrl } = addressesOf(name);
  return supervisedCluster(new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl] }));
}

/** Starts a process that replicates in both directions, and waits until its audits have begun. Applications write only on `a`. */
async function sceneOn(brokers: readonly [Broker, Broker]) {
  const segmentOn = (broker: Broker) => broker.topic(`segment://${TOPIC}/0000-ffff-0`) ?? expect.unreachable();
  const retain = (minutes: number) => {
    const retention = { retentionTimeInMinutes: minutes, retentionSizeInMB: minutes === 0 ? 0 : 100 };
    for (const { disk } of brokers) disk.namespaces.set(NAMESPACE, { retention });
  };
  for (const broker of brokers) furnish(broker, PLAIN);
  retain(0);
  for (const { controller } of brokers) controller.create(TOPIC, 1);
  const supervisor = createSupervisor({ clusters: ['a', 'b'].map(cluster) }, { ...SETTINGS, codecs: CODECS });
  await supervisor.start();
  const audit = () => supervisor.status().audits.find(({ from }) => from === 'a');
  const untilCompared = async () => {
    for (const nowMs = Date.now(); (audit()?.verifiedUpToMs ?? 0) <= nowMs;) await wait(1);
  };
  await untilCompared();
  let sequenceId = 0;
  return {
    ...{ audit, retain, untilCompared },
    problems: () => supervisor.status().problems.map(({ code, place }) => `${code} from ${place.from}`),
    verify: async (sinceMs: number) => (await supervisor.verify(TOPIC, { sinceMs })).map(({ result }) => result),
    /** Returns when the clusters could delete the messages. */
    async send() {
      for (const end = sequenceId + 5; sequenceId < end; sequenceId++) {
        const outer = { producerName: 'shop', sequenceId, publishedAtMs: Date.now() };
        segmentOn(brokers[0]).append(readEntry(writeEntry(outer, [{ key: 'k', payload: `${sequenceId}` }], false)));
      }
      await wait(20);
    },
    closeLedgers() {
      for (const broker of brokers) segmentOn(broker).roll();
    },
  };
}

const onScene = (script: (scene: Awaited<ReturnType<typeof sceneOn>>) => Promise<void>) =>
  onModels({ a: {}, b: {} }, async ({ a, b }) => script(await sceneOn([a, b])));

it('a ledger that is deleted between two comparisons is reported, and a retention brings a verdict', () =>
  onScene(async (scene) => {
    const begunAtMs = Date.now();
    await scene.send();
    scene.closeLedgers();
    await scene.send();
    await scene.untilCompared();
    expect([scene.audit()?.compared, scene.problems()]).toEqual([5, ['messagesNotVerified from a']]);
    expect(scene.audit()?.verifiedSinceMs).toBeGreaterThan(begunAtMs);
    expect(await scene.verify(begunAtMs)).toEqual(['cannotTell', 'equal']);

    scene.retain(6);
    await scene.untilCompared();
    const retainedAtMs = Date.now();
    await scene.send();
    scene.closeLedgers();
    await wait(600);
    expect([scene.audit()?.compared, await scene.verify(retainedAtMs)]).toEqual([10, ['equal', 'equal']]);
  }));

it('a ledger that is deleted after its comparison raises no problem, and verify excuses its messages', () =>
  onScene(async (scene) => {
    const begunAtMs = Date.now();
    await scene.send();
    await scene.untilCompared();
    await wait(INTERVAL_SECONDS);
    scene.closeLedgers();
    await scene.send();
    await scene.untilCompared();
    expect([scene.audit()?.compared, scene.problems()]).toEqual([10, []]);
    expect(scene.audit()?.verifiedSinceMs).toBeLessThanOrEqual(begunAtMs);
    expect(await scene.verify(begunAtMs)).toEqual(['equal', 'equal']);
  }));
