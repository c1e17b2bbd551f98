/** Measures `isthmus verify` of a topic that three clusters replicate to each other, and that was split while they wrote to it. */
import { createPulsarClient, PulsarAdmin, segmentTopic } from 'isthmus/adapters/pulsar';
import type { Broker } from '../../../scripts/real-brokers/brokers.js';
import { isCaughtUp, ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import { expectOk, subscribeCheck } from '../../../scripts/real-brokers/rest.js';
import type { Closers } from '../testbed.js';
import { Stage, say } from './stage.js';
import { keyIn, Writer } from './writer.js';

const TOPIC = 'public/default/compared';
/** Two segments become twelve, before isthmus converges the layouts. Each cluster writes this many single messages before each split, and after the last one. */
const [SPLITS, MESSAGES] = [5, 7_000];
const ROUNDS = 3;

export async function measureVerify(closers: Closers): Promise<void> {
  const stage = await Stage.start({ a: 5, b: 5, c: 5 }, closers);
  await Promise.all(stage.brokers.map(fill));
  const settings = { clusters: stage.brokers, topics: [TOPIC], routes: stage.routes };
  const isthmus = await ReplicatorProcess.start(settings);
  closers.push(async () => void (await isthmus.stop()));
  await isthmus.until('all is replicated', isCaughtUp, 240_000);
  for (let round = 0; round < ROUNDS; round++) {
    const before = await stage.network.carriedBytes();
    const cost = await stage.command(isthmus, ['verify', TOPIC, '--rate', '10GB']);
    say(
      `RESULT verify: ${cost}; ${(((await stage.network.carriedBytes()) - before) / 1e6).toFixed(0)} MB crossed the link`,
    );
  }
}

async function fill(broker: Broker): Promise<void> {
  const admin = new PulsarAdmin({ urls: [broker.adminUrl] });
  const client = createPulsarClient({ serviceUrls: [broker.serviceUrl] });
  expectOk(await admin.createScalable(TOPIC, 2));
  await subscribeCheck(broker, TOPIC);
  for (let splits = 0; splits <= SPLITS; splits++) {
    const { active } = expectOk(await admin.scalableLayout(TOPIC));
    const writes = active.map(async (segment, i) => {
      const writer = new Writer(segmentTopic(TOPIC, segment), 1, keyIn(segment.range));
      await writer.open(client);
      await writer.fillTo(Math.floor((MESSAGES + i) / active.length));
    });
    await Promise.all(writes);
    if (splits < SPLITS) expectOk(await admin.split(TOPIC, splits));
  }
  await client.close();
}
