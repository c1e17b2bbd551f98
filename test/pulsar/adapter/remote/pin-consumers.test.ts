import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { PinConsumers } from '../../../../src/pulsar/adapter/remote/pin-consumers.js';
import { SegmentTopics } from '../../../../src/pulsar/adapter/topic/index.js';
import { FakeClient } from '../fake-client.js';

it('a consumer of the pin is closed at the end, although the attempt before it fails late', async () => {
  const client = new FakeClient();
  const topics = new SegmentTopics('topic://shop/eu/orders', { load: vi.fn(), watch: vi.fn() });
  const lateCheck = Promise.withResolvers<string | undefined>();
  vi.spyOn(topics, 'whyReplaced').mockReturnValueOnce(lateCheck.promise);
  const consumers = new PinConsumers({ client, topics, subscription: 'pin', clock: systemClock });

  const first = consumers.open(0, 'segment');
  await vi.waitFor(() => expect(topics.whyReplaced).toHaveBeenCalled());
  client.consumers[0]?.events.onClosed({ type: 'closedByBroker' });
  await consumers.open(0, 'segment');
  lateCheck.resolve('the layout is not known');
  expect(await first).toMatchObject({ type: 'unreachable' });

  expect(await consumers.disconnect()).toBe(true);
  expect(client.consumers.map(({ closes }) => closes)).toEqual([1, 1]);
});
