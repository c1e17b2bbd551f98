/** The repair of messages that Pulsar's replicator has lost, when no audit has run and the destination has no retention. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Cluster, openClusters, openOldCluster } from '../../../../scripts/real-brokers/brokers.js';
import { startOrders } from '../../../../scripts/real-brokers/orders.js';
import { replicatedNamespace, sharedTenant } from '../../../../scripts/real-brokers/replicating.js';
import { installedIn } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { waitFor } from '../scenario.js';

interface Statistics {
  readonly cursors: Readonly<Record<string, unknown>>;
  readonly numberOfEntries: number;
  readonly replication: Readonly<Record<string, { readonly connected: boolean; readonly replicationBacklog: number }>>;
}

/** Returns a function that starts a command. Its configuration has only these clusters. */
function programFor(clusters: readonly Cluster[]) {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-doubts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const entries = clusters.map((one) => [one.name, { serviceUrls: one.serviceUrl, adminUrls: one.adminUrl }]);
  writeFileSync(join(folder, 'isthmus.yaml'), JSON.stringify({ clusters: Object.fromEntries(entries) }));
  const program = join(installedIn(), 'node_modules/isthmus/dist/cli/index.js');
  return (line: string, interruptsAt?: string) =>
    new Promise<{ readonly end: unknown; readonly output: string }>((resolve) => {
      const child = execFile(process.execPath, [program, ...line.split(' ')], { cwd: folder }, (error, out, errors) =>
        resolve({ end: error?.signal ?? error?.code ?? 0, output: errors + out }),
      );
      child.stderr?.on('data', (text: string) => interruptsAt && text.includes(interruptsAt) && child.kill('SIGINT'));
    });
}

it('the command that a repair prints brings all lost messages once, also after Ctrl-C and a second run', async () => {
  const opened = await Promise.all([openOldCluster(), openClusters(1)]);
  for (const clusters of opened) onTestFinished(() => clusters.stop());
  const [source, destination] = opened.flatMap(({ all }) => all) as [Cluster, Cluster];
  const tenant = `doubts-${Date.now().toString(36)}`;
  const topic = `${tenant}/shop/orders`;
  const path = `persistent/${topic}`;
  const read = async (cluster: Cluster, page: string) => (await rest(cluster, 'GET', `${path}/${page}`)) as Statistics;
  const replicateTo = (...names: string[]) => rest(source, 'POST', `namespaces/${tenant}/shop/replication`, names);
  const untilReplicated = () =>
    waitFor('the replicator has no backlog', async () => {
      const state = (await read(source, 'stats')).replication[destination.name];
      return state?.connected === true && state.replicationBacklog === 0;
    });
  const orders = await startOrders(topic);
  onTestFinished(() => orders.stop());
  await sharedTenant([source, destination], tenant);
  await replicatedNamespace([source, destination], `${tenant}/shop`, { isOneWay: true });
  await rest(destination, 'PUT', `${path}/subscription/archive`);
  await rest(source, 'PUT', `${path}/subscription/nightly`);

  // The destination gets 100 messages, loses 40, and then deletes the 100.
  await orders.produce(source, 0, { count: 100, version: 'first' });
  await untilReplicated();
  await replicateTo(source.name);
  await waitFor('the replicator is gone', async () => {
    return !(`pulsar.repl.${destination.name}` in (await read(source, 'internalStats')).cursors);
  });
  await orders.produce(source, 100, { count: 40, version: 'first' });
  await replicateTo(source.name, destination.name);
  await untilReplicated();
  await orders.consume(destination, { subscription: 'archive', count: 100 });
  await waitFor('the destination has deleted its messages', async () => {
    await rest(destination, 'PUT', `${path}/unload`);
    await read(destination, 'stats');
    await rest(destination, 'POST', `${path}/trim`);
    return (await read(destination, 'internalStats')).numberOfEntries === 0;
  });
  await untilReplicated();

  const isthmus = programFor([source, destination]);
  const first = await isthmus(`verify ${topic} --repair --yes`);
  expect(first).toEqual({
    end: 3,
    output: expect.stringContaining('140 messages are in doubt, and the repair has sent none of them'),
  });
  expect((await read(destination, 'internalStats')).numberOfEntries).toBe(0);
  const command = /isthmus (verify .*--assume-missing.*)/.exec(first.output)?.[1] ?? '';
  // The rate keeps the repair busy until the signal arrives.
  const rate = `namespaces/${tenant}/shop/publishRate`;
  await rest(destination, 'POST', rate, { publishThrottlingRateInMsg: 10, publishThrottlingRateInByte: -1 });
  expect(await isthmus(command, 'about to send')).toEqual({
    end: 'SIGINT',
    output: expect.stringMatching(/the repair was interrupted, with \d+ messages? sent again so far/),
  });
  await rest(destination, 'DELETE', rate);
  expect(await isthmus(command)).toEqual({ end: 0, output: expect.stringContaining('equal: 140 messages compared') });
  expect(await isthmus(command)).toEqual({ end: 0, output: expect.stringContaining('no difference') });
  const got = await orders.consume(destination, { subscription: 'archive', count: 140, drains: true });
  expect(got.toSorted()).toEqual(Array.from({ length: 140 }, (_, i) => `${i} first`).sort());
});
