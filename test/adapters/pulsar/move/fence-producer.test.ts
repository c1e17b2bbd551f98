import { expect, it } from 'vitest';
import { createPulsarClient } from '../../../../src/adapters/pulsar/index.js';
import { holdFence } from '../../../../src/adapters/pulsar/move/fence-producer.js';
import { systemClock } from '../../../../src/platform/index.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://shop/eu/orders';
/** Pulsar's clients wait 100 ms before they connect again, less a tenth at random. */
const RETURN_MS = 90;

const wait = (ms: number) => systemClock.sleep(ms, new AbortController().signal);

it.each([1, 20, 70, 110, 150])('a fence that is forgotten after %i ms holds again before a client returns', (afterMs) =>
  onModel(async (broker) => {
    const { producers } = broker.createTopic(TOPIC);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const lifting = new AbortController();
    const names: string[] = [];
    const place = { client, topic: TOPIC, subscriptionPrefix: 'isthmus' };
    const holding = holdFence(place, lifting.signal, (name) => names.push(name));
    while (!producers.isLocked) await wait(1);
    await wait(afterMs);
    producers.forgetLock();
    await wait(RETURN_MS);
    expect(producers.isLocked).toBe(true);

    await wait(10_000);
    expect(names).toEqual(producers.all.map(({ name }) => name));
    lifting.abort();
    await holding;
    expect(producers.all).toEqual([]);
    await client.close();
  }),
);
