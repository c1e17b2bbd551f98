/** A stream with file storage for each topic, and its mirror on a leaf node. JetStream does not flush its writes by default. */
import { AckPolicy, type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import { connect, createInbox, type NatsConnection } from '@nats-io/transport-node';
import { LOOPBACK } from './loopback.js';
import { startNats } from './nats-server.js';
import type { Pair } from './pair.js';
import { type Heat, topicsOf } from './rows.js';
import type { Stage } from './stage.js';
import { TopicCheck, unitBytesOf, writesOf } from './units.js';
import { until } from './until.js';

const TIMEOUT_MS = 60_000;
const BYTES_IN_A_PULL = 4_000_000;

interface Client {
  readonly connection: NatsConnection;
  readonly manager: JetStreamManager;
}

export async function startJetStream(stage: Stage): Promise<Pair> {
  const eastPorts = await startNats(stage, 'east');
  const westPorts = await startNats(stage, 'west', await stage.linkTo(eastPorts.leafNodes));
  const east = await clientOf(stage, eastPorts.clients);
  const west = await clientOf(stage, westPorts.clients);
  await until('the leaf node is connected', () =>
    west.connection.request('$JS.east.API.INFO').then(Boolean, () => false),
  );

  let sourceBytes = 0;
  return {
    async fill(heat) {
      await Promise.all(topicsOf(heat).map((topic) => fillStream(east, topic, heat)));
      sourceBytes = await storedBytes(east);
    },
    async copy(heat) {
      const external = { api: '$JS.east.API' };
      await Promise.all(topicsOf(heat).map((name) => west.manager.streams.add({ name, mirror: { name, external } })));
      await until('the mirrors have all units', async () => (await storedBytes(west)) >= sourceBytes);
    },
    async check(heat) {
      for (const topic of topicsOf(heat)) await checkStream(west, topic, heat);
    },
    async produce(topic, unit) {
      await east.connection.request(topic, unit, { timeout: TIMEOUT_MS });
    },
    async subscribe(topic, onUnit) {
      const inbox = createInbox();
      west.connection.subscribe(inbox, { callback: onUnit });
      await west.manager.consumers.add(topic, {
        deliver_subject: inbox,
        ack_policy: AckPolicy.None,
        mem_storage: true,
      });
    },
  };
}

async function clientOf(stage: Stage, port: number): Promise<Client> {
  const connection = await connect({ servers: `${LOOPBACK}:${port}` });
  stage.onClose(() => connection.close());
  return { connection, manager: await jetstreamManager(connection, { timeout: TIMEOUT_MS }) };
}

/** One cheap request covers all streams. A mirror needs the same bytes as its source. */
async function storedBytes({ manager }: Client): Promise<number> {
  return (await manager.getAccountInfo()).storage;
}

async function fillStream({ connection, manager }: Client, name: string, heat: Heat): Promise<void> {
  await manager.streams.add({ name, subjects: [name] });
  for (const units of writesOf(heat)) {
    for (const unit of units.slice(0, -1)) connection.publish(name, unit);
    // The acknowledgement of the last unit stands for all earlier units.
    await connection.request(name, units.at(-1), { timeout: TIMEOUT_MS });
  }
}

async function checkStream({ manager }: Client, name: string, heat: Heat): Promise<void> {
  const check = new TopicCheck({ ...heat, destinationSegments: 1 });
  const consumer = await manager.jetstream().consumers.get(name);
  for await (const message of await consumer.consume({
    max_messages: Math.ceil(BYTES_IN_A_PULL / unitBytesOf(heat)),
  })) {
    check.add(message.data);
    if (message.info.pending === 0) break;
  }
  check.end();
}
