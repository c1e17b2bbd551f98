/** Measures `isthmus verify` of a million messages that Pulsar's own replicator has copied from 4.0 to 5.0. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createPulsarClient } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../../scripts/real-brokers/brokers.js';
import { replicatedNamespace, startReplicating } from '../../../scripts/real-brokers/replicating.js';
import { rest } from '../../../scripts/real-brokers/rest.js';
import type { Closers } from '../testbed.js';
import { Stage, say } from './stage.js';
import { Writer } from './writer.js';

const TOPIC = 'geo/bench/compared';
/** Each message is an entry of its own, which costs the most memory. */
const [PARTITIONS, MESSAGES] = [4, 1_000_000];

export async function measureClassicVerify(closers: Closers): Promise<void> {
  const stage = await Stage.around(await startReplicating({ optimised: true }), closers);
  const [east] = stage.brokers as [Broker];
  await replicatedNamespace(stage.brokers, 'geo/bench', { retains: true });
  await rest(east, 'PUT', `persistent/${TOPIC}/partitions`, PARTITIONS);
  await fill(east);
  say('all is replicated');
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-bench-'));
  closers.push(async () => rmSync(folder, { recursive: true }));
  const file = join(folder, 'isthmus.json');
  const clusters = stage.brokers.map(({ name, serviceUrl, adminUrl }) => [
    name,
    { serviceUrls: serviceUrl, adminUrls: adminUrl },
  ]);
  writeFileSync(file, JSON.stringify({ clusters: Object.fromEntries(clusters) }));
  say(`RESULT one direction: ${await stage.command({ file }, ['verify', TOPIC, '--rate', '10GB', '--to', 'west'])}`);
  say(`RESULT both directions: ${await stage.command({ file }, ['verify', TOPIC, '--rate', '10GB'])}`);
}

async function fill(broker: Broker): Promise<void> {
  const client = createPulsarClient({ serviceUrls: [broker.serviceUrl] });
  const writes = Array.from({ length: PARTITIONS }, async (_, i) => {
    const writer = new Writer(`persistent://${TOPIC}-partition-${i}`, 1);
    await writer.open(client);
    await writer.fillTo(MESSAGES / PARTITIONS, 500);
  });
  await Promise.all(writes);
  await client.close();
  for (;;) {
    const { replication } = (await rest(broker, 'GET', `persistent/${TOPIC}/partitioned-stats`)) as {
      readonly replication: { readonly west?: { readonly replicationBacklog: number } };
    };
    if (replication.west?.replicationBacklog === 0) return;
    await sleep(1_000);
  }
}
