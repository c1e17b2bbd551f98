/** The hooks of `testSourceLog` on a real broker. A partition is never sealed, so there is no `seal`. */
import type { Broker } from '@platformatic/kafka';
import type { KafkaRecord, KafkaTopic } from 'isthmus/adapters/kafka';
import type { Kafka } from '../../../scripts/kafka/cluster.js';
import { settingsOf } from '../../../src/forwarding/kafka/decide/options.js';
import { offsetOf } from '../../../src/forwarding/kafka/decide/positions.js';
import { openTopicWith } from '../../../src/forwarding/kafka/topic.js';
import { loadClient } from '../../../src/forwarding/kafka/wire/client.js';

const client = await loadClient();

let topics = 0;

export async function logSetup({ call, address }: Kafka) {
  const topic = `log-${topics++}`;
  await call('create', topic, { partitions: 2 });
  let step = (): Promise<void> | undefined => undefined;
  /** Each request takes a connection first. */
  class ConnectionPool extends client.ConnectionPool {
    override async get(broker: Broker) {
      await step();
      return super.get(broker);
    }
  }
  const onError = (report: Error) => {
    throw report;
  };
  const opened: KafkaTopic[] = [];
  const open = async () => {
    const settings = settingsOf({ topic, client: { bootstrapBrokers: [address] }, onError }, Date.now());
    const reader = await openTopicWith({ ...client, ConnectionPool }, settings);
    opened.push(reader);
    const [log, sibling] = await reader.shards();
    if (log === undefined || sibling === undefined) throw new Error('a partition is not listed');
    return { log, sibling, reader };
  };
  const send = (partition: number, first: number, count: number, how = {}) =>
    call('send', topic, { partition, first, count, keys: 7, bytes: 100, ...how });
  const appendTo = (partition: number) => (ids: readonly number[]) => send(partition, ids[0] ?? 0, ids.length);
  const { log, sibling, reader } = await open();
  return {
    topic,
    log,
    positionOf: reader.positionOf,
    idOf: ({ value }: KafkaRecord) => Number.parseInt(`${value}`, 10),
    append: appendTo(0),
    appendSkipped: (count: number) => send(0, 5_000, count, { transaction: 'abort' }),
    async beginAppend(ids: readonly number[]) {
      await send(0, ids[0] ?? 0, ids.length, { transaction: 'open' });
      return () => call('commit', topic);
    },
    maxRecords: Number.POSITIVE_INFINITY,
    trim: (upTo: bigint) => call('expire', topic, { before: Number(offsetOf(upTo)) + 1 }),
    reopen: async () => (await open()).log,
    sibling: { log: sibling, append: appendTo(1) },
    intercept: (given: typeof step) => {
      step = given;
    },
    patienceMs: 10_000,
    teardown: async () => void (await Promise.all(opened.map((one) => one.close()))),
  };
}
