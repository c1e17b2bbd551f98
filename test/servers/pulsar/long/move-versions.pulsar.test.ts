/** Moves from other releases of Pulsar, with authentication, and from a cluster of two brokers. Each test starts its source. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import type { BrokerOptions } from '../../../../scripts/real-brokers/broker-settings.js';
import { type Cluster, type Clusters, openClusters, startNamed } from '../../../../scripts/real-brokers/brokers.js';
import { type Deployment, startDeployments } from '../../../../scripts/real-brokers/deployments.js';
import { OTHER_RELEASES, type OtherRelease } from '../../../../scripts/real-brokers/java.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { type Application, type Client, Judge, numbered, numbersOf, outcomeOf } from '../judge/index.js';
import { cutOverAll, expectCall, settingsOf, startMoves, untilFenced } from '../move-stage.js';
import { waitFor } from '../scenario.js';

// The first run downloads the jars of each release.
vi.setConfig({ testTimeout: 600_000 });

const judge = new Judge();
let shared: Clusters;
let to: Cluster;

beforeAll(async () => {
  shared = await openClusters(1);
  to = shared.all[0] as Cluster;
});
afterAll(() => Promise.all([judge.close(), shared?.stop()]));

async function startSource(options: BrokerOptions): Promise<Cluster> {
  const brokers = await startNamed(['source'], () => options);
  onTestFinished(brokers.stop);
  return brokers.all[0] as Cluster;
}

const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }] };
const send = (app: Application) => outcomeOf(app.send('orders', numbered(999, 1_000), { timeoutMs: 3_000 }));

/** A partitioned topic whose subscription has holes, a topic with a schema, and an empty one. */
async function expectUnnoticed(
  trial: { client: Client; from: Cluster; role?: string; bundles?: number },
  move: (source: Application, destination: Application) => Promise<unknown>,
  { partitions = 3, prepare = async (_: Application): Promise<unknown> => undefined } = {},
): Promise<void> {
  const seen = await judge.expectSame({
    ...{ ...trial, to, move },
    async before(app) {
      await prepare(app);
      await Promise.all([
        app.create('orders', partitions, ['app']),
        app.create('typed'),
        app.create('empty', 2, ['app']),
      ]);
      await app.send('orders', numbered(0, 30, 30));
      await app.consume('orders', 'app', { type: 'Shared', atLeast: 30, atMost: 30, acknowledges: ['0', '7', '29'] });
      await app.send('orders', numbered(30, 130, 30), { batchMessages: 10 });
      await app.consume('typed', 'app', { schema, atMost: 0 });
      await app.send('typed', [{ value: { id: 'a' } }], { schema });
    },
    after: async (app) => ({
      orders: await app.consume('orders', 'app', { atLeast: 127 }),
      typed: await app.consume('typed', 'app', { schema, atLeast: 1 }),
      empty: await app.consume('empty', 'app'),
    }),
  });
  expect(numbersOf(seen.orders)).toEqual(numbersOf(numbered(0, 130)).filter((number) => ![0, 7, 29].includes(number)));
  expect(seen).toMatchObject({ typed: [{ value: { id: 'a' } }], empty: [] });
}

it.for(Object.keys(OTHER_RELEASES) as OtherRelease[])(
  'a source on Pulsar %s is checked, moved, fenced, opened again and terminated',
  async (version) => {
    const from = await startSource({ version });
    await expectUnnoticed({ client: 'java', from }, async (source, destination) => {
      const quota = `namespaces/${source.place.namespace}/backlogQuota`;
      const check = () => ReplicatorProcess.run(settingsOf(source, destination), 'check');
      await rest(from, 'POST', quota, { limitSize: 100, policy: 'producer_exception' });
      expect(await check()).toMatchObject({ code: 1, output: expect.stringContaining('backlog quota of 100 bytes') });
      await rest(from, 'DELETE', quota);
      const checked = await check();
      expect(checked.code, checked.output).toBe(0);

      const isthmus = await startMoves(source, destination);
      const idle = await source.producer('orders');
      await cutOverAll(isthmus, 3).finally(idle.close);
      expect(await send(source)).toBe('ProducerBusyException');
      await expectCall(isthmus, 'cutover --all --undo', 0, '3 done');
      await (await source.producer('orders')).close();
      await cutOverAll(isthmus, 3, '--terminate');
      await isthmus.stop();
      expect(await send(source)).toBe('TopicTerminatedException');
    });
  },
);

it('a source with TLS and tokens is moved by a role that may produce and consume, and a tenant admin', async () => {
  const from = await startSource({ version: 4, secure: true });
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-tokens-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const tokenOf = (role: string) => {
    writeFileSync(join(folder, role), from.secure?.token(role) ?? '');
    return { file: join(folder, role) };
  };
  const urlsOf = ({ serviceUrl, adminUrl }: Cluster) => ({ serviceUrls: serviceUrl, adminUrls: adminUrl });
  const access = { caFile: from.secure?.caFile, token: tokenOf('worker'), layoutToken: tokenOf('owner') };
  const clusters = { source: { ...urlsOf(from), ...access }, [to.name]: urlsOf(to) };
  const grant = (namespace: string, role: string) =>
    rest(from, 'POST', `namespaces/${namespace}/permissions/${role}`, ['produce', 'consume']);
  await rest(from, 'POST', 'tenants/public', { adminRoles: ['owner'], allowedClusters: ['source'] });

  await expectUnnoticed(
    { client: 'python', from, role: 'shop' },
    async (source, destination) => {
      const { stateNamespace } = settingsOf(source, destination).more;
      await rest(from, 'PUT', `namespaces/${stateNamespace}`);
      for (const namespace of [stateNamespace, source.place.namespace]) await grant(namespace, 'worker');
      await cutOverAll(await startMoves(source, destination, { '*': {} }, { clusters }), 3);
      expect(await send(source)).toBe('ProducerBusy');
    },
    { prepare: ({ place }) => grant(place.namespace, 'shop') },
  );
});

it('a source with partitions on two brokers is moved, and is fenced again when one broker has stopped', async () => {
  const deployments = await startDeployments(1, { name: 'source' });
  onTestFinished(deployments.stop);
  const from = deployments.all[0] as Deployment;
  const partitions = Array.from({ length: 12 }, (_, index) => `orders-partition-${index}`);
  await rest(from, 'PUT', 'tenants/public', { allowedClusters: [from.name] }).catch(() => undefined);

  await expectUnnoticed(
    { client: 'java', from, bundles: 8 },
    async (source, destination) => {
      const lookUp = (name = '', part = '') => `/lookup/v2/topic/persistent/${source.nameOf(name)}${part}`;
      const ownerOf = async (name?: string) =>
        ((await rest(from, 'GET', lookUp(name))) as { brokerId: string }).brokerId;
      const bundle = await (await fetch(`${from.adminUrl}${lookUp(partitions[0], '/bundle')}`)).text();
      // The load balancer may give all bundles to one broker, so one bundle changes its broker until both have some.
      await waitFor('both brokers own partitions', async () => {
        const owner = await ownerOf(partitions[0]);
        const other = ((await rest(from, 'GET', `brokers/${from.name}`)) as string[]).find((id) => id !== owner);
        await rest(from, 'PUT', `namespaces/${source.place.namespace}/${bundle}/unload?destinationBroker=${other}`);
        // A lookup fails if both brokers try to take the bundle.
        return new Set(await Promise.all(partitions.map(ownerOf)).catch(() => [])).size === 2;
      });
      await cutOverAll(await startMoves(source, destination), 3);
      await from.brokers[0]?.stop();
      for (const name of partitions) await untilFenced(source, name);
      expect(await send(source)).toBe('ProducerBusyException');
    },
    { partitions: partitions.length },
  );
});
