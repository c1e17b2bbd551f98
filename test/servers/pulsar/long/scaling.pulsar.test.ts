/** The brokers of two clusters split segments under load. `a` allows 8 segments, and `b` allows 4. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startNamed } from '../../../../scripts/real-brokers/brokers.js';
import { isConverged, type ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { shapeOf } from '../../../../src/modules/join-lattice/index.js';
import { BOTH, expectEqual, settle, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

const QUICK = {
  statsUpdateInitialDelayInSecs: 2,
  statsUpdateFrequencyInSecs: 2,
  scalableTopicLoadReportIntervalSeconds: 2,
  scalableTopicSplitCooldownSeconds: 5,
  scalableTopicMergeCooldownSeconds: 1,
  scalableTopicMergeWindowSeconds: 10,
};
const SENSITIVE = { splitMsgRateInThreshold: 10, mergeMsgRateInThreshold: 4 };
const LONG = { timeout: 420_000 };

let stage: Stage;
beforeAll(async () => {
  const options = (i: number) => ({
    shortChecks: true,
    settings: { ...QUICK, scalableTopicMaxSegments: i === 0 ? 8 : 4 },
  });
  stage = await Stage.open(await startNamed(['a', 'b'], options));
});
afterAll(() => stage?.close());

const layoutOn = async ({ admin }: Side, topic: string) => expectOk(await admin.scalableLayout(topic));
const counts = (topic: string) =>
  Promise.all(stage.sides.map(async (side) => (await layoutOn(side, topic)).active.length));
const policies = (topic: string) =>
  Promise.all(stage.sides.map(async ({ admin }) => expectOk(await admin.autoScalePolicy(topic))));

/** Writes on `a` until `isEnough` returns true. Returns a function that compares both clusters with what was written. */
async function load(topic: string, replicator: ReplicatorProcess, isEnough: () => Promise<boolean>) {
  const written: string[] = [];
  const round = async () => {
    const seed = written.length + 1;
    written.push(
      await write(stage.a, topic, {
        count: 1_000,
        seed,
        ratePerSecond: 200,
        batchDelayMs: 50,
        tally: `${topic}-${seed}`,
      }),
    );
    return isEnough();
  };
  await waitFor('the load has had its effect', round, 180_000);
  return async () => {
    await settle(stage, topic, replicator, BOTH);
    await expectEqual(stage, topic, written, written.length * 1_000);
  };
}

it.concurrent(
  'a topic splits under load on one cluster, the other follows, and both merge when the load has ended',
  LONG,
  async () => {
    const topic = await stage.topic('tide', 1);
    const own = { ...SENSITIVE, maxSegments: 2 };
    expectOk(await stage.a.admin.setAutoScalePolicy(topic, own));
    const first = shapeOf(await layoutOn(stage.a, topic));
    const replicator = await stage.replicate(topic, { defaults: { mergeColdSegments: true } }, 'tide');
    await replicator.until('the layouts are compared', isConverged);
    const expectAll = await load(topic, replicator, async () => String(await counts(topic)) === '2,2');
    const shapes = () => Promise.all(stage.sides.map(async (side) => shapeOf(await layoutOn(side, topic))));
    await expect.poll(shapes, { timeout: 200_000, interval: 1_000 }).toEqual([first, first]);
    await expectAll();
    expect(await shapes()).toEqual([first, first]);
    expect(await policies(topic)).toEqual([{ ...own, maxDagDepth: 0 }, { maxDagDepth: 0 }]);
  },
);

it.concurrent(
  'with caps of 8 and 4, no cluster gets more than 4 segments; check names the change, and end gives it back',
  LONG,
  async () => {
    const [topic, other] = [await stage.topic('capped', 1), await stage.topic('other', 1)];
    expectOk(await stage.a.admin.setAutoScalePolicy(topic, SENSITIVE));
    const replicator = await stage.replicate(topic, { defaults: { keepLowestCap: true } }, 'capped');
    await replicator.until('the layouts are compared', isConverged);
    expect(await replicator.call('check')).toMatchObject({
      code: 0,
      output: expect.stringMatching(/on cluster a: in its autoScalePolicy, isthmus sets .*maxSegments to 4/),
    });
    const isHeldBack = async () => {
      const { autoScale } = expectOk(
        await stage.a.admin.readTopic(topic, '/stats', (value) => value as { autoScale: { blockedReason?: string } }),
      );
      return autoScale.blockedReason === 'max_segments' && String(await counts(topic)) === '4,4';
    };
    await (await load(topic, replicator, isHeldBack))();
    expect(await counts(topic)).toEqual([4, 4]);

    replicator.configure({ topics: [other] });
    expect(await replicator.call('end', topic, '--yes')).toMatchObject({ code: 0 });
    expect(await policies(topic)).toEqual([SENSITIVE, undefined]);
  },
);
