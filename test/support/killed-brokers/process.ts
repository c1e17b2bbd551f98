/** One stateless process of a cluster. It replicates, receives copies, prunes, and produces the batches that its parent allows. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSupervisor } from 'isthmus';
import { createHttpCluster, createHttpExchangeHandler, nodeListener } from 'isthmus/adapters/http';
import { batchOf, brokerOf, type ProcessSettings, TOPIC } from './common.js';

const { cluster, producerName, port, peerPorts } = JSON.parse(process.argv[2] ?? '') as ProcessSettings;
const { broker } = await brokerOf(cluster);
const topic = broker.openTopic(TOPIC);

/** Each request goes to any process of the other cluster, as through a load balancer. */
const balanced: typeof fetch = (_, request) =>
  fetch(`http://127.0.0.1:${peerPorts[Math.floor(Math.random() * peerPorts.length)]}`, request);
const url = `http://127.0.0.1:${peerPorts[0]}`;
const other = createHttpCluster({ name: cluster.peer, url, token: `token-of-${cluster.name}`, fetch: balanced });
const supervisor = createSupervisor({ clusters: [broker, other] }, { topics: { '*': {} } });
const handler = createHttpExchangeHandler({
  cluster: cluster.name,
  credentials: { [cluster.peer]: `token-of-${cluster.peer}` },
  handler: supervisor.exchangeHandler(cluster.name),
  copies: (name) => broker.openTopic(name).copyStore(),
});
await once(createServer(nodeListener(handler)).listen(port, '127.0.0.1'), 'listening');

let allowed = 0;
process.on('message', (batches: number) => {
  allowed = batches;
});
process.on('disconnect', () => process.exit());
setInterval(() => void supervisor.prune(), 1_000);
void (async () => {
  for await (const { type } of supervisor) if (type === 'leading' || type === 'leadershipLost') process.send?.(type);
})();
supervisor.start();
process.send?.('ready');

const producer = topic.producer(producerName, { layoutTimeoutMs: 200_000 });
for (let sequence = (await producer.lastSequence()) + 1; ; await sleep(20)) {
  if (sequence <= allowed) await producer.send(batchOf(sequence), { sequence: sequence++ });
}
