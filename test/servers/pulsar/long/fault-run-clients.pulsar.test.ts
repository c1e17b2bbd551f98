/** Tests the readers by which a fault run decides that a message is lost. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Clients } from '../../../../scripts/chaos/clients.js';
import { History } from '../../../../scripts/chaos/history.js';
import { type Cluster, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { javaTools } from '../../../../scripts/real-brokers/java.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { Topic } from '../remote-stage.js';

it('after an unload, the readers open an empty sealed segment, and read all messages of the others', async () => {
  const clusters = await openClusters(1);
  const cluster = clusters.all[0] as Cluster;
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-clients-'));
  const history = new History();
  const clients = new Clients(await javaTools(), folder, history);
  onTestFinished(async () => {
    clients.stop();
    await clusters.stop();
    rmSync(folder, { recursive: true, force: true });
  });
  const topic = await Topic.create(cluster, 1);
  await topic.subscribe('keep');
  await topic.split(0);
  await clients.call('open', 'a', cluster.serviceUrl, topic.name, 'NONE');
  await clients.call('writeEachKey', 'a');
  await rest(cluster, 'PUT', `namespaces/${topic.namespace}/unload`);

  for (const segmentId of [0, 1, 2]) await clients.call('read', 'a', segmentId, await topic.segmentTopic(segmentId));

  await expect.poll(() => new Set(history.of('stored', 'a').map(({ id }) => id)).size).toBe(101);
});
