/** The changes of an auto-scale policy. test/servers/pulsar/long/scaling.pulsar.test.ts has their effect on real brokers. */
import { expect, it } from 'vitest';
import type { AutoScalePolicy, PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { NO_MERGES } from '../../../../src/pulsar/adapter/layout/host.js';
import { PulsarScaling } from '../../../../src/pulsar/adapter/layout/index.js';

function topicWith(policy: AutoScalePolicy | undefined) {
  const stored = { policy, record: undefined as unknown, writesLeft: Number.POSITIVE_INFINITY };
  const write = (change: object) => {
    if (stored.writesLeft-- <= 0) throw new Error('killed');
    Object.assign(stored, change);
  };
  const ok = <T>(value: T) => ({ type: 'ok', value }) as const;
  const admin: Partial<PulsarAdmin> = {
    autoScalePolicy: async () => ok(stored.policy),
    setAutoScalePolicy: async (_, policy) => ok(write({ policy })),
    namespacePolicy: async () => ok(undefined),
    readTopic: async (_, __, parse) =>
      ok(parse({ autoScale: { policy: { minSegments: 1, maxSegments: 8, maxDagDepth: 10, ...stored.policy } } })),
  };
  const state = {
    loadScaling: async () => stored.record,
    writeScaling: async (_: string, record?: object) =>
      write({ record: record && JSON.parse(JSON.stringify({ version: 1, ...record })) }),
  };
  return { stored, admin, scaling: new PulsarScaling(admin as PulsarAdmin, state, 't/n/x') };
}

const capped = (maxSegments: number, isPartial = false) => ({ mergesCold: true, cap: { maxSegments, isPartial } });
const OWN = { minSegments: 5, maxSegments: 7, maxDagDepth: 3, mergeMsgRateInThreshold: 50, enabled: true };

it.each([undefined, OWN])('the policy %j is restored after a kill at any write', async (own) => {
  for (let writes = 0, isKilled = true; isKilled; writes++) {
    const { stored, scaling } = topicWith(own);
    stored.writesLeft = writes;
    const course = async () => {
      for (const limits of [{ mergesCold: false }, capped(4), capped(6), { mergesCold: false }])
        await scaling.restrict(limits);
      await scaling.release();
    };
    await course().catch((error) => expect(error.message).toBe('killed'));
    isKilled = stored.writesLeft < 0;
    stored.writesLeft = Number.POSITIVE_INFINITY;
    await scaling.release();
    expect([stored.policy, stored.record]).toEqual([own, undefined]);
  }
});

it('a change that another caller makes during a slow read is not taken for that of an operator', async () => {
  const { stored, admin, scaling } = topicWith(undefined);
  const { autoScalePolicy } = admin;
  admin.autoScalePolicy = async () => {
    Object.assign(admin, { autoScalePolicy });
    await scaling.restrict({ mergesCold: true });
    return { type: 'ok', value: stored.policy };
  };
  await scaling.restrict({ mergesCold: true });
  await scaling.release();
  expect(stored.policy).toBeUndefined();
});

it('a cap lowers the minimum too, and is raised only when all clusters have answered', async () => {
  const { stored, scaling } = topicWith(OWN);
  await scaling.restrict(capped(4));
  await scaling.restrict(capped(64, true));
  expect(stored.policy).toEqual({ ...OWN, minSegments: 4, maxSegments: 4, maxDagDepth: 0 });
  await scaling.restrict(capped(64));
  expect(stored.policy).toEqual({ ...OWN, maxDagDepth: 0 });
});

it('a value that an operator sets meanwhile is the one that is restored', async () => {
  const { stored, scaling } = topicWith(undefined);
  await scaling.restrict(capped(4));
  stored.policy = { maxSegments: 16 };
  await scaling.restrict(capped(4));
  expect(stored.policy).toEqual({ maxSegments: 4, maxDagDepth: 0 });
  await scaling.release();
  expect(stored.policy).toEqual({ maxSegments: 16 });
});

it('the thresholds of 0 that an earlier release has set need no write, and are removed for cold merges', async () => {
  const { stored, scaling } = topicWith(NO_MERGES);
  stored.writesLeft = 2;
  for (const mergesCold of [false, true, true]) await scaling.restrict({ mergesCold });
  expect(stored.policy).toEqual({ maxDagDepth: 0 });
});

it('a record of a later version changes nothing', async () => {
  const { stored, scaling } = topicWith(OWN);
  stored.record = { version: 2 };
  await expect(scaling.restrict(capped(4))).rejects.toThrow(/version/);
  expect(stored.policy).toBe(OWN);
});
