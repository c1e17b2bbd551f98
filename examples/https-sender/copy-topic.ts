/**
 * Copies a scalable topic of Pulsar to a topic of Narad, until it gets SIGINT or SIGTERM. Usage: `copy-topic.ts CONFIG`. The
 * configuration is JSON with `serviceUrl`, `adminUrl`, `topic`, `folder` and `remote`, and optionally `maxUnsent`.
 */
import { readFileSync } from 'node:fs';
import { createReplicator, defaultCodecs } from 'isthmus';
import { createPulsarClient, PulsarAdmin, PulsarLayouts, pulsarSource, topicRequests } from 'isthmus/adapters/pulsar';
import { createHttpsSender } from 'isthmus/https-sender';

const { serviceUrl, adminUrl, topic, folder, remote, maxUnsent } = JSON.parse(
  readFileSync(process.argv[2] ?? '', 'utf8'),
);

// 1. The source is a subscription of the Pulsar topic.
const client = createPulsarClient({ serviceUrls: [serviceUrl] });
const layouts = new PulsarLayouts({ client, topic });
const requests = topicRequests(new PulsarAdmin({ urls: [adminUrl] }), topic);
const source = pulsarSource({ client, cluster: 'pulsar', topic, subscription: 'isthmus.narad', requests, layouts });

// 2. The destination is the folder of the sender, which delivers from there. A message with more than a key and a payload,
// such as properties, is held until you add the option `toRecord`.
const sender = createHttpsSender({ folder, remote });
const ports = sender.replicatorPorts({ source: topic, maxUnsent });
const replicator = createReplicator({ source, ...ports }, { codecs: await defaultCodecs() });
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => replicator.stop());
replicator.start();

// 3. Print the events. They end when the replicator has stopped.
for await (const event of replicator) if (event.type !== 'drained') console.error(event);
const { failure } = replicator.status();
if (failure !== undefined) console.error(failure);
await Promise.all([source.close(), sender.stop()]);
await layouts.close();
await client.close();
