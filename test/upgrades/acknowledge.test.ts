/** A consumer that acknowledges only each tenth delivery, which 0.12.0 took for all ten. */
import { memoryStorage } from 'isthmus/adapters/memory';
import { type BrokerTopic, type Delivery, openBroker } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { releasedBroker } from '../support/released-broker.js';
import { drain, numbered, upTo } from '../support/storage.js';

const openReleased = await releasedBroker('159466fc');

/** Both versions have stored messages, and the release has consumed the first 100. */
async function afterRelease() {
  const [storage, options] = [memoryStorage(), { cluster: 'east', remotes: [] }];
  const release = await (await openReleased(storage, options)).createTopic('orders');
  const today = (await openBroker(storage, options)).openTopic('orders');
  for (const id of upTo(1_500)) await (id % 2 === 0 ? release : today).producer('app').send(numbered(id, 1));
  await consume(release, 100, (delivery) => delivery.acknowledge());
  const left = async () => {
    await today.prune();
    return drain(await release.subscribe('s'));
  };
  return { today, left };
}

async function consume(topic: BrokerTopic, count: number, acknowledge: (last: Delivery) => Promise<void>) {
  const consumer = await topic.subscribe('s', { maxEntries: 1 });
  for (const i of upTo(count)) {
    const delivery = await consumer.receive();
    if (i % 10 === 9) await acknowledge(delivery);
  }
}

it('the unchanged consumer loses nothing, and fails with an error that names its upgrade step', async () => {
  const { today, left } = await afterRelease();
  await expect(consume(today, 1_400, (delivery) => delivery.acknowledge())).rejects.toThrow('{ withEarlier: true }');
  expect(await left()).toEqual(upTo(1_500).slice(100));
});

it('with `withEarlier`, the consumer continues where the release has stopped', async () => {
  const { today, left } = await afterRelease();
  await consume(today, 1_300, (delivery) => delivery.acknowledge({ withEarlier: true }));
  expect(await left()).toEqual(upTo(1_500).slice(1_400));
});
