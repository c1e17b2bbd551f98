/** Streams with file storage, and their mirrors on a leaf node. JetStream does not flush its writes by default. */
import { AckPolicy, type JetStreamManager, jetstreamManager, PersistMode } from '@nats-io/jetstream';
import { connect, createInbox, type NatsConnection } from '@nats-io/transport-node';
import { LOOPBACK } from './loopback.js';
import { startNats } from './nats-server.js';
import type { Pair, StartPair } from './pair.js';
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

/**
 * The tuned mirror buffers its writes, because it can fetch them again after a crash. The tuned source has one stream for all topics of a
 * load, with a subject for each topic. The topics then keep their order, but share their retention.
 */
export function jetStreamPair(program: string, setting: 'default' | 'tuned'): StartPair {
  return (stage) => startJetStream(stage, program, setting === 'tuned');
}

async function startJetStream(stage: Stage, program: string, isTuned: boolean): Promise<Pair> {
  const topicsByStream = (heat: Heat) =>
    Map.groupBy(topicsOf(heat), (topic) => (isTuned && heat.topics > 1 ? heat.name : topic));
  const tuning = isTuned ? { persist_mode: PersistMode.Async } : {};
  const eastPorts = await startNats(stage, program, 'east');
  const westPorts = await startNats(stage, program, 'west', await stage.linkTo(eastPorts.leafNodes));
  const east = await clientOf(stage, eastPorts.clients);
  const west = await clientOf(stage, westPorts.clients);
  await until('the leaf node is connected', () =>
    west.connection.request('$JS.east.API.INFO').then(Boolean, () => false),
  );

  let sourceBytes = 0;
  return {
    async fill(heat) {
      await Promise.all(Array.from(topicsByStream(heat), ([name, topics]) => fillStream(east, name, topics, heat)));
      sourceBytes = await storedBytes(east);
    },
    async copy(heat) {
      const external = { api: '$JS.east.API' };
      const addMirror = (name: string) => west.manager.streams.add({ name, mirror: { name, external }, ...tuning });
      await Promise.all(topicsByStream(heat).keys().map(addMirror));
      await until('the mirrors have all units', async () => (await storedBytes(west)) >= sourceBytes);
    },
    async check(heat) {
      for (const [name, topics] of topicsByStream(heat)) await checkStream(west, name, topics, heat);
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

async function fillStream({ connection, manager }: Client, name: string, topics: string[], heat: Heat): Promise<void> {
  await manager.streams.add({ name, subjects: topics });
  for (const topic of topics) {
    for (const units of writesOf(heat)) {
      for (const unit of units.slice(0, -1)) connection.publish(topic, unit);
      // The acknowledgement of the last unit stands for all earlier units.
      await connection.request(topic, units.at(-1), { timeout: TIMEOUT_MS });
    }
  }
}

async function checkStream({ manager }: Client, name: string, topics: string[], heat: Heat): Promise<void> {
  const checks = new Map(topics.map((topic) => [topic, new TopicCheck({ ...heat, destinationSegments: 1 })]));
  const consumer = await manager.jetstream().consumers.get(name);
  for await (const message of await consumer.consume({
    max_messages: Math.ceil(BYTES_IN_A_PULL / unitBytesOf(heat)),
  })) {
    checks.get(message.subject)?.add(message.data);
    if (message.info.pending === 0) break;
  }
  for (const check of checks.values()) check.end();
}
