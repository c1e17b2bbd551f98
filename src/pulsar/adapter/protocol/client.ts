import { detached, sharedAbortController } from '../../../platform/index.js';
import { Brokers } from './brokers.js';
import { CheckedWatches } from './checked-watches.js';
import { Connection } from './connection.js';
import { checkSubscribeOptions, openConsumer } from './consumer.js';
import { layoutStream } from './layout-stream.js';
import { checkProducerOptions, openProducer } from './producer.js';
import { getOrCreateSchema, getSchema } from './schemas.js';
import { readSettings } from './settings.js';
import { openStream } from './stream.js';
import { Throttling } from './throttling.js';
import { topicsStream } from './topics-stream.js';
import { type PulsarClient, type PulsarClientOptions, SERVER_ERROR } from './types.js';

/** Creates a client, which connects when it is first used. Throws `invalidArgument` for invalid options. */
export function createPulsarClient(options: PulsarClientOptions): PulsarClient {
  const closing = sharedAbortController();
  const settings = readSettings(options, closing.signal);
  const brokers = new Brokers(settings);
  const throttling = new Throttling(brokers.pool, settings);

  const watches = new CheckedWatches(async (kind, events) => {
    const connection = await brokers.anyBroker();
    return connection instanceof Connection ? openStream(connection, kind, events) : connection;
  }, settings.clock);
  let onEnded: ((topic: string) => void) | undefined;
  const ended = (topic: string) => {
    watches.segmentEnded(topic);
    onEnded?.(topic);
  };

  return {
    async openProducer(given, events) {
      const producer = detached(given);
      checkProducerOptions(producer);
      const { topic, connection = 'sending', isMovable = false } = producer;
      const purpose = isMovable && throttling.isApart(topic) ? 'throttled' : connection;
      const watch = isMovable && purpose === 'sending' ? throttling : undefined;
      const onMoved = () => brokers.forget(topic);
      const result = await brokers.onOwner(topic, purpose, (one) =>
        openProducer(one, producer, events, onMoved, watch),
      );
      if (result.type === 'refused' && result.code === SERVER_ERROR.topicTerminated) ended(topic);
      return result;
    },
    async subscribe(consumer, events) {
      checkSubscribeOptions(consumer);
      const { topic, connection: purpose = 'control' } = consumer;
      const signs = { onEnd: () => ended(topic), onMoved: () => brokers.forget(topic) };
      return brokers.onOwner(topic, purpose, (connection) => openConsumer(connection, consumer, events, signs));
    },
    openLayoutSession: (topic, events) => watches.open(layoutStream(topic), events),
    watchTopics: (namespace, events) => watches.open(topicsStream(namespace), events),
    async getSchema(topic, version) {
      const connection = await brokers.forLookUps();
      return connection instanceof Connection ? getSchema(connection, topic, version) : connection;
    },
    async getOrCreateSchema(topic, given) {
      const schema = detached(given);
      return brokers.onOwner(topic, 'control', (connection) => getOrCreateSchema(connection, topic, schema));
    },
    async maxMessageBytes() {
      const connection = await brokers.anyBroker();
      return connection instanceof Connection ? { type: 'answered', bytes: connection.maxMessageBytes } : connection;
    },
    locate: (topic, purposes) => void brokers.locate(topic, purposes),
    lostConnections: () => brokers.pool.lost,
    onTopicEnded(listener) {
      onEnded = listener;
    },
    stuckTopics: () => settings.failures.stuckTopics(),
    async close() {
      closing.abort();
    },
  };
}
