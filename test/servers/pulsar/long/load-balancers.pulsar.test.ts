/** Replication through load balancers that fail, judged by Pulsar's own consumers. */
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../../scripts/free-ports.js';
import { loadBalancer } from '../../../../scripts/real-brokers/gateways.js';
import { expectEqual, FORTH, settle, untilCopied, waitFor } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';
import { activeOn, whileWriting } from '../while-writing.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

it('through load balancers that have a dead member and are down during a split, every message is stored once', async () => {
  const { a, b } = stage;
  const ports = await freePorts('dead', 'aService', 'aAdmin', 'bService', 'bAdmin');
  const fronts = [
    [ports.aService, a.broker.serviceUrl],
    [ports.aAdmin, a.broker.adminUrl],
    [ports.bService, b.broker.serviceUrl],
    [ports.bAdmin, b.broker.adminUrl],
  ] as const;
  const start = () =>
    Promise.all(fronts.map(([port, url]) => loadBalancer(() => [ports.dead, Number(new URL(url).port)], { port })));
  let balancers = await start();
  const stop = () => {
    for (const balancer of balancers) balancer.close();
  };
  onTestFinished(stop);
  const urls = (service: number, admin: number) => ({
    serviceUrls: `pulsar://127.0.0.1:${service}`,
    adminUrls: `http://127.0.0.1:${admin}`,
  });
  const clusters = { a: urls(ports.aService, ports.aAdmin), b: urls(ports.bService, ports.bAdmin) };
  const topic = await stage.topic('balanced');
  const replicator = await stage.replicate(topic, { ...FORTH, clusters });
  const { written, count } = await whileWriting([a], topic, async () => {
    await untilCopied(replicator);
    stop();
    expectOk(await a.admin.split(topic, 0));
    expect(await activeOn(b, topic)).toHaveLength(2);
    balancers = await start();
    await waitFor('the split is copied', async () => (await activeOn(b, topic)).length === 3);
  });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, written, count);
});
