/** `isthmus verify` and the continuous audit on real brokers, with copies that are damaged on purpose. */
import { encodeMessage, hashKey, joinBuffers, parseEntry, restamp, type Segment, type StoredEntry } from 'isthmus/core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { auditPorts, PulsarConnection } from '../../../../src/adapters/pulsar/cluster/index.js';
import { addEntry, createPulsarClient, readSegment } from '../../../../src/adapters/pulsar/index.js';
import type { StatusDocument } from '../../../../src/cli/status/index.js';
import { defaultCodecs, sharedAbortController, systemClock } from '../../../../src/platform/index.js';
import { verifyDirection } from '../../../../src/runtime/audit/index.js';
import { FORTH, settle, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it.concurrent('verify finds messages that were removed, doubled or swapped on the destination, and with --repair it sends removed ones again', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('damaged', 1);
  const replicator = await stage.replicate(topic, FORTH);
  await write(a, topic, { count: 500, seed: 1 });
  expectOk(await a.admin.split(topic, 0));
  // isthmus replaces both new segments to restore their buckets. A producer would then store some messages twice.
  await waitFor('the buckets are restored', async () => expectOk(await a.admin.scalableLayout(topic)).epoch >= 3);
  await write(a, topic, { count: 500, seed: 2 });
  await settle(stage, topic, replicator);
  expect(await replicator.call('verify', topic)).toEqual({
    code: 0,
    output: expect.stringContaining(`${topic}, a -> b: equal: 1,000 messages compared: no difference\n`),
  });

  // Corrupt the destination: pause replication, copy new entries manually with errors, and make the replicator skip them.
  expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
  const producer = await a.java.producer(`topic://${topic}`, { batching: false });
  const texts = ['first', 'second', 'removed', 'doubled'];
  const sent = await producer.send(texts.map((text) => ({ key: 'damaged', text })));
  await copyByHand(topic, [1, 0, 3, 3]);
  expect(await replicator.call('reset', topic, '--from', 'latest')).toMatchObject({ code: 0 });
  expect(await replicator.call('resume', topic)).toMatchObject({ code: 0 });
  await write(a, topic, { count: 500, seed: 3 });
  await settle(stage, topic, replicator);

  const writing = producer.generate({ count: 2_000, seed: 4, ratePerSecond: 100 });
  const doubled = `too many on b: 1 message of entry ${sent[3]} in segment`;
  const swapped = `out of order on b: entry ${sent[0]} in segment`;
  const found = '1 message too many, 1 copy out of order';
  const before = await replicator.call('verify', topic);
  expect(before).toMatchObject({ code: 1, output: expect.stringContaining(`: 1 message missing, ${found}\n`) });
  for (const line of [`missing on b: 1 message of entry ${sent[2]} in segment`, doubled, swapped]) {
    expect(before.output).toContain(line);
  }
  const command = /isthmus (verify .* --repair)/.exec(before.output)?.[1] ?? '';
  expect(await replicator.call(...command.split(' '))).toMatchObject({
    code: 1,
    output: expect.stringContaining(`: 1 message missing, ${found}, 1 message sent again\n`),
  });
  expect(await replicator.call('verify', topic)).toMatchObject({
    code: 1,
    output: expect.stringContaining(`messages compared: ${found}\n`),
  });
  await writing;
  await producer.close();
  const consumer = await b.java.streamConsumer(`topic://${topic}`, CHECK);
  const { messages } = await consumer.read({ count: 3_505 });
  const values = messages.flatMap(({ key, hex = '' }) => (key === 'damaged' ? Buffer.from(hex, 'hex').toString() : []));
  expect(values.sort()).toEqual(['doubled', 'doubled', 'first', 'removed', 'second']);
});

const auditOf = ({ audits }: StatusDocument) => audits?.[0];
const hasAlert = ({ problems = [] }: StatusDocument) => problems.some(({ code }) => code === 'copiesDiffer');

it.concurrent('the audit compares each message once across splits and a kill, and finds one that was removed, doubled or changed', {
  timeout: 400_000,
}, async () => {
  const { a, b } = stage;
  const topic = await stage.topic('audited', 1);
  const replicator = await stage.replicate(topic, {
    defaults: { ...FORTH.defaults, audit: true, auditIntervalSeconds: 2 },
  });
  const until = (what: string, isSo: (status: StatusDocument) => boolean) => replicator.until(what, isSo, 120_000);
  const verifiedUpToNow = (nowMs = Date.now()) =>
    until('the audit has caught up', (status) => (auditOf(status)?.verifiedUpToMs ?? 0) > nowMs);
  await verifiedUpToNow();
  const writing = write(a, topic, { count: 2_000, seed: 1, ratePerSecond: 200 });
  await until('the audit has compared messages', (status) => (auditOf(status)?.compared ?? 0) > 0);
  expectOk(await b.admin.split(topic, 0));
  await replicator.kill();
  await replicator.restart();
  await writing;
  const clean = await verifiedUpToNow();
  const { compared = 0, notCompared } = auditOf(clean) ?? {};
  expect([notCompared, hasAlert(clean)]).toEqual([0, false]);
  // A producer can store a message twice when its segment is split, so the source can have more than 2,000.
  expect(compared).toBeGreaterThanOrEqual(2_000);
  const all = `equal: ${compared.toLocaleString('en-US')} messages compared`;
  expect(await replicator.call('verify', topic)).toEqual({ code: 0, output: expect.stringContaining(all) });
  expect((await replicator.call('status')).output).toMatch(/verified up to: \S+T\d\d:\d\d:\d\d/);

  expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
  await until('replication is paused', ({ problems = [] }) => problems.some(({ code }) => code === 'paused'));
  const producer = await a.java.producer(`topic://${topic}`, { batching: false });
  await producer.send(['kept', 'removed', 'doubled', 'changed'].map((text) => ({ key: 'damaged', text })));
  await producer.close();
  await copyByHand(topic, [0, 2, 2, 3], 3);
  expect(await replicator.call('reset', topic, '--from', 'latest')).toMatchObject({ code: 0 });
  const damagedAtMs = Date.now();
  expect(await replicator.call('resume', topic)).toMatchObject({ code: 0 });
  await until('the audit raises an alert', hasAlert);
  process.stdout.write(`the audit has raised its alert ${Date.now() - damagedAtMs} ms after the damage\n`);
  const found = '1 message missing, 1 message changed, 1 message too many';
  expect(auditOf(await verifiedUpToNow())).toMatchObject({
    compared: compared + 4,
    difference: expect.stringContaining(`${found};`),
  });
  expect(await (await fetch(`${replicator.url}metrics`)).text()).toMatch(/^isthmus_problem\{.*copiesDiffer.* 1$/m);

  const repaired = await replicator.call('verify', topic, '--repair');
  expect(repaired).toMatchObject({ code: 1, output: expect.stringContaining(`${found}, 2 messages sent again\n`) });
  await verifiedUpToNow();
  await until('the alert has ended', (status) => !hasAlert(status));
});

it.concurrent('messages that a reset has left out are missing, and those that the destination has deleted are missing only if it should retain them', {
  timeout: 400_000,
}, async () => {
  const { a, b } = stage;
  const namespace = `public/verify-${Date.now().toString(36)}`;
  for (const { admin } of [a, b]) expectOk(await admin.createNamespace(namespace));
  const topic = await stage.topic('emptied', 1, namespace);
  const replicator = await stage.replicate(topic, FORTH);
  const verified = (code: number, text: string) => ({ code, output: expect.stringContaining(text) });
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
  const missing = '70 messages compared: 50 messages missing';
  expect(await replicator.call('verify', topic)).toEqual(verified(1, `different: ${missing}\n`));
  expect(await replicator.call('verify', topic, '--repair')).toEqual(
    verified(0, `equal: ${missing}, 50 messages sent again\n`),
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
  expect(output).toContain('not compared: 20 messages that b does not have, and may have deleted');
  expectOk(
    await b.admin.setNamespacePolicy(namespace, 'retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }),
  );
  expect(await replicator.call('verify', topic)).toEqual(verified(1, '70 messages compared: 70 messages missing'));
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

/** Copies source entries to the destination, bypassing the replicator. `order` lists the indexes of the entries to send, and the entry `changed` gets another payload. */
async function copyByHand(topic: string, order: readonly number[], changed = -1): Promise<void> {
  const open = async ({ admin, broker }: Side) => {
    const { active } = expectOk(await admin.scalableLayout(topic));
    return { active, client: createPulsarClient({ serviceUrls: [broker.serviceUrl] }) };
  };
  const [source, destination] = [await open(stage.a), await open(stage.b)];
  const hash = hashKey('damaged') >>> 16;
  const access = { topic, name: 'by-hand', onWaiting: () => undefined };
  for (const segment of source.active) {
    const entries: StoredEntry[] = [];
    for await (const stored of readSegment({ ...access, client: source.client, segment })) {
      if (parseEntry(stored.bytes).metadata.partitionKey === 'damaged') entries.push(stored);
    }
    const target = destination.active.find(({ range }) => range.start <= hash && hash <= range.end) as Segment;
    for (const { bytes, position } of order.flatMap((index) => entries[index] ?? [])) {
      const entry = parseEntry(bytes);
      const { producerName, sequenceId, publishTimeMs } = entry.metadata;
      const outer = { producerName, sequenceId, publishTimeMs, partitionKey: 'damaged' };
      const other = parseEntry(joinBuffers(encodeMessage(Buffer.from('forged'), { outer })));
      const buffers = restamp(position === entries[changed]?.position ? other : entry, {
        replicatedFrom: 'a',
        sourcePosition: position,
      });
      const send = { position, previous: undefined, lowestHash: undefined, buffers };
      expect(await addEntry({ ...access, client: destination.client, segment: target }, send)).toMatchObject({
        type: 'stored',
      });
    }
  }
  await Promise.all([source.client.close(), destination.client.close()]);
}
