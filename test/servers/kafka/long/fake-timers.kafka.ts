/** A host's test with fake timers can open a Kafka topic, copy it, and close it. */
import { type KafkaRecord, openKafkaTopic } from 'isthmus/adapters/kafka';
import type { TopicDestination } from 'isthmus/forwarding';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Kafka, startKafka } from '../../../../scripts/kafka/cluster.js';
import { newStore } from '../../../forwarding/kafka/store.js';
import { bothVersions, stopTimers } from '../../../support/fake-timers.js';

let kafka: Kafka;
beforeAll(async () => {
  kafka = await startKafka();
  await kafka.call('create', 'orders', { partitions: 1 });
  await kafka.call('send', 'orders', { first: 0, count: 1, keys: 1, bytes: 100 });
});
afterAll(() => kafka?.stop());

const versions = await bothVersions({ openKafkaTopic }, ['adapters/kafka']);

it.each(versions)('%s', { timeout: 30_000 }, async (_, sdk) => {
  stopTimers();
  const client = { bootstrapBrokers: [kafka.address] };
  const topic = await sdk.openKafkaTopic({ topic: 'orders', client, onError: ({ message }) => expect.fail(message) });
  const store = newStore().destination;
  const copied = Promise.withResolvers<bigint>();
  const destination: TopicDestination<KafkaRecord> = {
    ...store,
    storeSpans(segmentId, offers, sources) {
      for (const { offset } of offers.flatMap(({ records }) => records)) copied.resolve(offset);
      return store.storeSpans(segmentId, offers, sources);
    },
  };
  const stop = new AbortController();
  const copying = topic.forwardTo(destination, { signal: stop.signal });
  expect(await copied.promise).toBe(0n);
  stop.abort();
  await copying;
  await topic.close();
});
