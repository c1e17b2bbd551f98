/**
 * A simulated Pulsar cluster with many empty topics. It runs in a separate process, so that only isthmus is measured, and sends
 * its addresses to the parent process.
 * Arguments: the name of the cluster, the namespace, and the number of topics.
 */
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server } from 'node:net';
import { createLayout } from 'isthmus';
import { MemoryBroker } from '../../../test/adapters/pulsar/memory-broker.js';
import { segmentOf, serveAdmin } from './admin.js';
import { type SimulatedCluster, serveClient } from './wire.js';

const [name = '', namespace, count] = process.argv.slice(2);
const cluster: SimulatedCluster = {
  name,
  broker: new MemoryBroker(),
  topics: new Set(Array.from({ length: Number(count) }, (_, i) => `${namespace}/topic${i}`)),
  layout: createLayout({ segments: 1, buckets: 4, nowMs: Date.now() }),
};
for (const topic of cluster.topics) cluster.broker.create(segmentOf(topic));

async function listen(scheme: string, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('the server has no port');
  return `${scheme}://127.0.0.1:${address.port}`;
}

const serviceUrl: string = await listen(
  'pulsar',
  createServer({ noDelay: true }, (socket) => serveClient(socket, serviceUrl, cluster)),
);
const adminUrl = await listen(
  'http',
  createHttpServer((request, response) => serveAdmin(cluster, request, response)),
);
process.send?.({ name, serviceUrl, adminUrl });
process.on('disconnect', () => process.exit());
