/** `isthmus verify` on real brokers, where messages are left out, deleted, pruned or too old to compare. */
import type { StoredEntry } from 'isthmus/core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { defaultCodecs, sharedAbortController, systemClock } from '../../../../src/platform/index.js';
import { auditPorts, PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { verifyDirection } from '../../../../src/supervisor/runtime/audit/index.js';
import { FORTH, settle, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it.concurrent('messages that a reset has left out are missing after an older copy, and those that the destination has deleted are missing only if it should retain them', {
  timeout: 400_000,
}, async () => {
  const { a, b } = stage;
  const namespace = `public/verify-${Date.now().toString(36)}`;
  for (const { admin } of [a, b]) expectOk(await admin.createNamespace(namespace));
  const topic = await stage.topic('emptied', 1, namespace);
  const replicator = await stage.replicate(topic, FORTH);
  const verified = (code: number, text: string) => ({ code, output: expect.stringContaining(text) });
  // An older copy proves that the destination has not deleted the later ones.
  await write(a, topic, { count: 1, seed: 0 });
  await settle(stage, topic, replicator);
  expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
  await replicator.until(
    'replication is paused',
    ({ problems = [] }) => problems.some(({ code }) => code === 'paused'),
    120_000,
  );
  await write(a, topic, { count: 50, seed: 1 });
  expect(await replicator.call('verify', topic)).toEqual(verified(3, 'not compared: 50 messages not replicated yet'));
  expect(await replicator.call('reset', topic, '--from', 'latest')).toMatchObject({ code: 0 });
  expect(await replicator.call('resume', topic)).toMatchObject({ code: 0 });
  await write(a, topic, { count: 20, seed: 2 });
  await settle(stage, topic, replicator);
  const missing = '71 messages compared: 50 messages missing';
  expect(await replicator.call('verify', topic)).toEqual(verified(1, `different: ${missing}\n`));
  expect(await replicator.call('verify', topic, '--repair')).toEqual(
    verified(0, 'now equal: 71 messages compared: 50 messages were missing, 50 messages sent again\n'),
  );

  // Without a subscription, the broker deletes a ledger after it has loaded the topic again.
  await replicator.kill();
  const unload = () => rest(b.broker, 'PUT', `namespaces/${namespace}/unload`);
  await unload();
  for (const name of [CHECK, 'isthmus.pin.a']) expectOk(await b.admin.deleteSubscription(topic, name));
  let output = '';
  await waitFor('the destination has deleted its messages', async () => {
    await unload();
    ({ output } = await replicator.call('verify', topic));
    return !output.includes('equal: ');
  });
  expect(output).toContain('not compared: 71 messages that b does not have, and may have deleted');
  expectOk(
    await b.admin.setNamespacePolicy(namespace, 'retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }),
  );
  expect(await replicator.call('verify', topic)).toEqual(verified(1, '71 messages compared: 71 messages missing'));
});

it.concurrent('verify goes on when the source prunes its sealed segments meanwhile', { timeout: 400_000 }, async ({
  onTestFinished,
}) => {
  const { a, b } = stage;
  const topic = await stage.topic('pruned', 2);
  const replicator = await stage.replicate(topic, FORTH);
  await write(a, topic, { count: 200, seed: 1 });
  for (const segmentId of [0, 1]) expectOk(await a.admin.split(topic, segmentId));
  await write(a, topic, { count: 200, seed: 2 });
  await settle(stage, topic, replicator);
  const stateNamespace = `public/state-${topic.split('/').at(-1)}`;
  const [from, to] = [a, b].map(
    ({ broker: { name, serviceUrl, adminUrl } }) =>
      new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl], stateNamespace }),
  ) as [PulsarConnection, PulsarConnection];
  onTestFinished(async () => void (await Promise.all([from.close(), to.close()])));
  const prune = async () => {
    expectOk(await a.admin.deleteSubscription(topic, CHECK));
    const isPruned = async () =>
      [...expectOk(await a.admin.scalableLayout(topic)).segments.keys()].every((id) => id > 1);
    await waitFor('the sealed segments are pruned', isPruned, 240_000);
  };
  let pruning: Promise<void> | undefined;
  const { result, compared, notCompared, doubt } = await verifyDirection(
    await auditPorts(from, to, { topic, name: 'verify' }),
    {
      ...{ clock: systemClock, signal: sharedAbortController().signal, codecs: await defaultCodecs() },
      ...{ ttlMs: 0, senders: ['a'], patienceMs: 60_000, onEvent: () => undefined },
      // The second sealed segment must be pruned before its read begins.
      segmentsAtOnce: 1,
      pace: () => (pruning ??= prune()),
    },
  );
  expect({ result, notCompared }, `${doubt}\n${replicator.log}`).toMatchObject({
    result: 'equal',
    notCompared: [{ reason: 'gone', messages: 400 - compared }],
  });
  expect(compared).toBeGreaterThan(200);
});

it.concurrent('a comparison of recent messages finds its start in sealed and active segments, and reads few older entries', async ({
  onTestFinished,
}) => {
  const { a, b } = stage;
  const topic = await stage.topic('recent', 1);
  const replicator = await stage.replicate(topic, FORTH);
  const send = async (count: number) => {
    const producer = await a.java.producer(`topic://${topic}`, { batching: false });
    await producer.generate({ count, seed: count });
    await producer.close();
    await settle(stage, topic, replicator);
  };
  await send(1_500);
  const sinceMs = Date.now();
  await send(200);
  expectOk(await a.admin.split(topic, 0));
  const stateNamespace = `public/state-${topic.split('/').at(-1)}`;
  const [from, to] = [a, b].map(
    ({ broker: { name, serviceUrl, adminUrl } }) =>
      new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl], stateNamespace }),
  ) as [PulsarConnection, PulsarConnection];
  onTestFinished(async () => void (await Promise.all([from.close(), to.close()])));
  const read: StoredEntry[] = [];
  const result = await verifyDirection(await auditPorts(from, to, { topic, name: 'verify' }), {
    ...{ clock: systemClock, signal: sharedAbortController().signal, codecs: await defaultCodecs() },
    ...{ ttlMs: 0, senders: ['a'], patienceMs: 60_000, onEvent: () => undefined, sinceMs },
    pace: async (page) => void read.push(...page),
  });
  expect(result).toMatchObject({ result: 'equal', compared: 200, notCompared: [] });
  expect(read.length).toBeLessThan(1_000);
});
