import { createPulsarClient, type PulsarClient } from 'isthmus/adapters/pulsar';
import { expect, it } from 'vitest';
import { after, systemClock } from '../../../../src/platform/index.js';
import { lastOldEntry } from '../../../../src/pulsar/adapter/connection/start-search.js';
import { isOldSample } from '../../../../src/supervisor/core/comparison/index.js';
import type { Broker } from '../../../world/broker/broker.js';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://public/default/orders';
const OLD_ENTRIES = 700;

/** A broker with transactions can report no last entry although it has some. This one also delivers late, by the reader's start. */
function hesitating(client: PulsarClient, delayMs: (fromEntryId: bigint) => number): PulsarClient {
  const subscribe: PulsarClient['subscribe'] = async (options, events) => {
    const result = await client.subscribe(options, events);
    if (result.type !== 'subscribed' || options.durable) return result;
    const { consumer } = result;
    const flow = consumer.flow.bind(consumer);
    const lastMessageId = consumer.lastMessageId.bind(consumer);
    Object.assign(consumer, {
      flow: (permits: number) => after(systemClock, delayMs(options.from.entryId), () => flow(permits)),
      lastMessageId: async () => ({ ...(await lastMessageId()), last: undefined }),
    });
    return result;
  };
  return Object.assign(Object.create(client), { subscribe });
}

async function searchedEntryId(broker: Broker, delayMs: (fromEntryId: bigint) => number) {
  broker.createTopic(TOPIC);
  const topic = broker.topic(TOPIC);
  topic?.subscribe('billing', 'earliest');
  for (let i = 0; i < 900; i++) {
    const outer = { producerName: 'shop', sequenceId: i, publishedAtMs: i };
    topic?.append(readEntry(writeEntry(outer, [{ key: 'k', payload: 'm' }], false)));
  }
  const client = hesitating(createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] }), delayMs);
  const place = { client, topic: TOPIC, segmentId: 0, readerName: 'verify', clock: systemClock };
  const found = await lastOldEntry(
    { ...place, waitingAfterMs: 60_000, onWaiting: () => undefined },
    (sample) => isOldSample(sample, OLD_ENTRIES, 'source'),
    new AbortController().signal,
  );
  return Number(found?.entryId);
}

it('the search for recent entries waits for a slow broker that reports no last entry', () =>
  onModel(async (broker) => {
    const entryId = await searchedEntryId(broker, () => 2_000);
    expect(entryId).toBeLessThan(OLD_ENTRIES);
    expect(entryId).toBeGreaterThan(OLD_ENTRIES - 120);
  }));

it('the search ends with what it knows if the broker withholds entries', () =>
  onModel(async (broker) => {
    expect(await searchedEntryId(broker, (entryId) => (entryId < 600n ? 0 : 3_600_000))).toBe(448);
  }));
