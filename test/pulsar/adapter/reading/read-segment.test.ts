/** A read up to the present end of a segment must end, also if that end is the start of an empty ledger. */
import { expect, it } from 'vitest';
import { createPulsarClient, PulsarAdmin, readSegment } from '../../../../src/pulsar/adapter/index.js';
import { required } from '../../../../src/pulsar/adapter/topic/index.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const topic = 'public/default/orders';

it('the read of an empty active segment ends', () =>
  onModel(async (broker) => {
    broker.disk.namespaces.set('public/default', {});
    broker.controller.create(topic, 1);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const layout = required(await new PulsarAdmin({ urls: [ADDRESSES.adminUrl] }).layout(topic), topic);
    const read = [];
    for (const segment of layout.active) {
      for await (const entry of readSegment({ client, topic, segment, name: 'test', onWaiting: () => undefined }))
        read.push(entry);
    }
    expect([layout.active.length, read]).toEqual([1, []]);
    await client.close();
  }));
