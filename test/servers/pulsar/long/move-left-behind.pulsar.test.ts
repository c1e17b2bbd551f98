/** A move from Pulsar 4.0 names what it leaves behind, and its cut-over stops if that can lose a message. */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { isCaughtUp, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { createPulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import type { PlannedMove } from '../../../../src/supervisor/ports/index.js';
import { numbered, numbersOf } from '../judge/index.js';
import {
  type App,
  ends,
  FOR_EVER,
  from,
  judge,
  onNamespace,
  openPlaces,
  range,
  region,
  to,
  WAIT,
} from '../move-places.js';
import { cutOverAll, expectCall, settingsOf, startMoves, unwrapped } from '../move-stage.js';

openPlaces();

const check = (source: App, destination: App, moves?: Record<string, object>, ...flags: string[]) =>
  ReplicatorProcess.run(settingsOf(source, destination, moves), 'check', ...flags).then(({ code, output }) => ({
    code,
    output: unwrapped(output),
  }));

async function expectStopped(isthmus: ReplicatorProcess, kind: string, text: string | RegExp): Promise<void> {
  await isthmus.until('all is copied', (now) => now.topics.length > 0 && isCaughtUp(now));
  const output = await expectCall(isthmus, 'cutover --all --force', 1, text);
  expect(output).toContain(`accept: [${kind}]`);
  expect(output).not.toContain('all equal');
}

describe('retention', () => {
  async function consumed(app: App, owner: 'topic' | 'namespace') {
    await app.create('ledger', 0, ['app']);
    await (owner === 'topic'
      ? app.admin('POST', 'ledger', 'retention', FOR_EVER)
      : onNamespace(app, 'POST', 'retention', FOR_EVER));
    await app.send('ledger', numbered(0, 100));
    await app.consume('ledger', 'app', { atLeast: 100 });
  }

  it('a destination that keeps less is in the plan and the status, and stops the cut-over until it is accepted', async () => {
    const [source, destination] = await ends();
    await consumed(source, 'topic');

    const checked = await check(source, destination);
    expect(checked.output).toContain('left behind: the policy retention of the topic');
    expect(checked.output).not.toMatch(/\bready\b/);
    const { moves } = JSON.parse((await check(source, destination, undefined, '--json')).output) as {
      moves: PlannedMove[];
    };
    expect(moves[0]?.inventory.filter(({ fate }) => fate === 'leftBehind')).toMatchObject([
      { kind: 'retention', canLose: true, isAccepted: false },
    ]);

    const isthmus = await startMoves(source, destination);
    await isthmus.until('the status names it', ({ problems = [] }) =>
      problems.some(({ code, cause }) => code === 'leftBehind' && cause.includes('retention')),
    );
    await expectStopped(isthmus, 'retention', 'it deletes messages that the source keeps');
    await expectCall(isthmus, 'cutover --all --dry-run', 1, 'accept: [retention]');
    await source.send('ledger', numbered(100, 101));

    isthmus.configure(settingsOf(source, destination, { '*': { accept: 'retention' } }).more);
    const output = await cutOverAll(isthmus);
    expect(output).toContain('left behind, as accepted: the policy retention');
    expect(output).toContain('all equal');
  });

  it('with copyAttributes, a replay gets the whole history after the move has ended and the topic was trimmed', async () => {
    const seen = await judge.expectSame({
      ...{ client: 'java', from, to },
      before: (app) => consumed(app, 'namespace'),
      async move(source, destination) {
        const isthmus = await startMoves(source, destination, { ledger: { copyAttributes: true } });
        expect(await cutOverAll(isthmus)).toContain('all equal');
        isthmus.configure({ moves: {} });
        await expectCall(isthmus, 'end --all', 0, '');
        expect(await onNamespace(destination, 'GET', 'retention')).toBeUndefined();
      },
      async after(app) {
        await app.admin('PUT', 'ledger', 'unload');
        await app.admin('POST', 'ledger', 'trim');
        return numbersOf(await app.replay('ledger', { atLeast: 100 }));
      },
    });

    expect(seen).toEqual(range(0, 100));
  });
});

it("Pulsar's replicator from another region stops the cut-over, and can go on sending", async () => {
  const tenant = `regions-${randomUUID().slice(0, 8)}`;
  const appOn = (cluster: Cluster) => judge.application('java', { cluster, namespace: `${tenant}/shop` });
  // The replicator connects two brokers of one version.
  const [far, source, destination] = [appOn(region), appOn(to), appOn(from)];
  // Other tests register this cluster under its own name.
  await rest(region, 'PUT', `clusters/${tenant}`, { serviceUrl: to.adminUrl, brokerServiceUrl: to.serviceUrl });
  onTestFinished(async () => {
    await onNamespace(far, 'POST', 'replication', [region.name]);
    await rest(region, 'DELETE', `clusters/${tenant}`);
  });
  for (const cluster of [from, to, region]) {
    const allowedClusters = cluster === region ? [region.name, tenant] : [cluster.name];
    await rest(cluster, 'PUT', `tenants/${tenant}`, { allowedClusters });
    await rest(cluster, 'PUT', `namespaces/${tenant}/shop`, { bundles: { numBundles: 1 } });
  }
  await Promise.all([source.create('orders', 0, ['app']), far.create('orders', 0, ['app'])]);
  await onNamespace(far, 'POST', 'replication', [region.name, tenant]);
  // Pulsar's replicator copies only the messages that are sent after its start.
  await expect.poll(() => far.admin('GET', 'orders', 'stats'), WAIT).toHaveProperty(['replication', tenant]);
  await far.send('orders', numbered(0, 10));
  await expect.poll(() => source.admin('GET', 'orders', 'stats'), WAIT).toHaveProperty(['replication', region.name]);

  await expectStopped(await startMoves(source, destination), 'replicators', `Pulsar's replication with ${region.name}`);

  await far.send('orders', numbered(10, 30));
  expect(numbersOf(await source.consume('orders', 'app', { atLeast: 30 }))).toEqual(range(0, 30));
});

it('more ranges of acknowledgements than the destination stores stop the cut-over', async () => {
  const [source, destination] = await ends(from);
  const messages = numbered(0, 20_800, 4);
  await source.create('orders', 4, ['app']);
  await source.send('orders', messages);
  const acknowledges = messages.flatMap(({ value }, i) => (i % 8 < 4 ? [] : String(value)));
  await source.consume('orders', 'app', { type: 'Shared', atLeast: messages.length, acknowledges });

  const isthmus = await startMoves(source, destination, { orders: { partitions: 1 } });

  await expectStopped(
    isthmus,
    'acknowledgements:app',
    'gets 10400 separate ranges of them, and its broker stores 10000',
  );
});

it('the sequence id of a named producer stops the cut-over, and producers without a name do not', async () => {
  const [source, destination] = await ends();
  await onNamespace(source, 'POST', 'deduplication', true);
  await Promise.all([source.create('named', 0, ['app']), source.create('unnamed', 0, ['app'])]);
  const messages = numbered(0, 50).map((message, sequenceId) => ({ ...message, sequenceId }));
  await source.send('named', messages, { name: 'shipper' });
  await source.send('unnamed', numbered(0, 5));
  const isthmus = await startMoves(source, destination, { '*named': { copyAttributes: true } });
  await isthmus.until('both are copied', (now) => now.topics.length === 2 && isCaughtUp(now));

  await expectCall(isthmus, ['cutover', source.nameOf('unnamed')], 0, 'all equal');
  await expectCall(isthmus, ['cutover', source.nameOf('named')], 1, /shipper is at 49\): no request sets them/);
  expect(await destination.admin('GET', 'unnamed', 'deduplicationEnabled')).toBe(true);
});

it('an open transaction stops the cut-over, and its messages arrive when it is committed', async () => {
  const [source, destination] = await ends();
  await source.create('orders', 0, ['app']);
  await source.send('orders', numbered(0, 5));
  await source.send('orders', numbered(5, 10), { transaction: 'open' });
  const isthmus = await startMoves(source, destination);
  await isthmus.until('the status names it', ({ problems = [] }) =>
    problems.some(({ cause }) => cause.includes('open transactions')),
  );

  await expectCall(isthmus, 'cutover --all', 1, /only the coordinator of the source[\s\S]*accept: \[transactions\]/);

  await source.end('open', 'commit');
  expect(await cutOverAll(isthmus)).toContain('10 messages compared, all equal');
  expect(numbersOf(await destination.consume('orders', 'app', { atLeast: 10 }))).toEqual(range(0, 10));
});

it('check names the policies of single topics with which a move cannot end', async () => {
  const [source, destination] = await ends();
  await Promise.all([
    source.create('expiring'),
    destination.create('expiring', 0, ['app']),
    source.create('idle', 0, ['app']),
  ]);
  await destination.admin('POST', 'expiring', 'messageTTL?messageTTL=20');
  await source.admin('POST', 'idle', 'inactiveTopicPolicies', {
    inactiveTopicDeleteMode: 'delete_when_subscriptions_caught_up',
    maxInactiveDurationSeconds: 3_600,
    deleteWhileInactive: true,
  });

  const { output } = await check(source, destination);

  expect(output).toMatch(/topic \S+\/expiring on cluster a: the destination has a time to live of 20 s/);
  expect(output).toContain('accept: [expiry]');
  expect(output).toMatch(/topic \S+\/idle on cluster old: the brokers delete the source/);
  expect(output).not.toMatch(/\bready\b/);
});

it('check refuses to divide encrypted batches, and allows a move that keeps them whole', async () => {
  const [source, destination] = await ends();
  await source.create('letters', 2, ['app']);
  const client = createPulsarClient({ serviceUrls: [from.serviceUrl] });
  onTestFinished(() => client.close());
  const topic = `persistent://${source.nameOf('letters')}-partition-0`;
  await new Promise((onReceipt, reject) => {
    const batch = readFileSync(new URL('../../../fixtures/pulsar/entries/cap-v4-encrypted-batch.bin', import.meta.url));
    client
      .openProducer({ topic }, { onReceipt, onSendError: reject, onClosed: reject })
      .then(
        (result) =>
          result.type === 'opened'
            ? result.producer.send(0n, 1, { head: batch, payload: new Uint8Array() })
            : reject(result),
        reject,
      );
  });

  const divided = await check(source, destination, { letters: { partitions: 3, hash: 'java' } });

  expect(divided).toMatchObject({ code: 1, output: expect.stringContaining('only the consumers can decrypt them') });
  expect(await check(source, destination)).toMatchObject({ code: 0, output: expect.stringContaining('ready to move') });
});
