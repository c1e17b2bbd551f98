/** The lock with which a follower advances a mirror. */
import { expect, it } from 'vitest';
import { PulsarConnection, supervisedCluster } from '../../../../src/pulsar/adapter/cluster/index.js';
import { joinBuffers, writeEntry } from '../../../../src/supervisor/core/index.js';
import type { Scalable } from '../../../world/broker/disk.js';
import { readEntry } from '../../../world/broker/entries.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'public/default/orders';
const ENTRY = joinBuffers(writeEntry([{ payload: new Uint8Array(1) }], { producerName: 'shop', publishTimeMs: 0 }));

it('a lock of the backlog leaves out a drained sealed segment, and refuses to acknowledge there after a seek', () =>
  onModel(async ({ controller, disk }) => {
    controller.create(TOPIC, 2);
    const layout = disk.scalables.get(TOPIC) as Scalable;
    controller.subscribe(TOPIC, layout, 'app', 'STREAM');
    const [first] = controller.segmentsOf(TOPIC).map((segment) => segment.append(readEntry(ENTRY)));
    controller.changeAtOnce(TOPIC, layout, { type: 'merge', segmentIds: [0, 1] });
    const subscriptions = controller.segmentsOf(TOPIC).map((segment) => segment.subscriptions.get('app'));
    const consumers = () => subscriptions.map((one) => one?.consumers.size);
    subscriptions[0]?.clear();
    const { serviceUrl, adminUrl } = ADDRESSES;
    const connection = new PulsarConnection({
      name: 'a',
      process: 'p',
      serviceUrls: [serviceUrl],
      adminUrls: [adminUrl],
    });
    const port = supervisedCluster(connection).subscriptions?.(TOPIC);
    const locked = await port?.lock('app');
    await locked?.lockBacklog?.();
    expect(consumers()).toEqual([0, 1, 1]);

    subscriptions[0]?.seek(first?.position ?? 0);
    await locked?.cover?.();
    const upTo = (await port?.ends())?.get(0);
    await expect(locked?.acknowledge(0, { ...(upTo && { upTo }), entries: [] })).rejects.toThrow('it is not locked');
    expect([consumers(), subscriptions[0]?.backlog]).toEqual([[0, 1, 1], 1]);
  }));
