/** Two clusters on SQLite, connected over HTTP. They replicate 10,000 messages, and a segment is split halfway. */
import { createServer } from 'node:http';
import { createSupervisor } from 'isthmus';
import { createHttpCluster, createHttpExchangeHandler, nodeListener } from 'isthmus/adapters/http';
import { openBroker } from 'isthmus/adapters/storage';
import { sqliteStorage } from './storage.js';

/** Starts one cluster. In production, use a file, HTTPS and random tokens. */
async function start(cluster: string, port: number, peer: string, peerPort: number) {
  const broker = await openBroker(sqliteStorage(':memory:'), { cluster, remotes: [peer] });
  const topic = await broker.createTopic('orders');
  const other = createHttpCluster({ name: peer, url: `http://127.0.0.1:${peerPort}`, token: `token-of-${cluster}` });
  const supervisor = createSupervisor({ clusters: [broker, other] }, { topics: { orders: {} } });
  const handler = createHttpExchangeHandler({
    cluster,
    credentials: { [peer]: `token-of-${peer}` },
    handler: supervisor.exchangeHandler(cluster),
    copies: (name) => (name === topic.name ? topic.copyStore() : undefined),
  });
  const server = createServer(nodeListener(handler)).listen(port, '127.0.0.1');
  supervisor.start();
  return { topic, stop: () => supervisor.stop().then(() => server.close().closeAllConnections()) };
}

const [eastPort = 7001, westPort = 7002] = process.argv.slice(2).map(Number);
const [east, west] = await Promise.all([
  start('east', eastPort, 'west', westPort),
  start('west', westPort, 'east', eastPort),
]);

const producer = east.topic.producer('app');
for (let first = 0; first < 10_000; first += 100) {
  const ids = Array.from({ length: 100 }, (_, i) => first + i);
  await producer.send(ids.map((id) => ({ partitionKey: `key ${id % 1_000}`, payload: Buffer.from(`message ${id}`) })));
  if (first === 5_000) await east.topic.split(0);
}

const consumer = await west.topic.subscribe('reader');
let arrived = 0;
while (arrived < 10_000) {
  const { messages, acknowledge } = await consumer.receive();
  arrived += messages.length;
  await acknowledge();
}
console.log(`${arrived} messages have arrived on west`);
await Promise.all([east.stop(), west.stop()]);
