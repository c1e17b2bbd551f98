/** Continues with two storages that a release has filled. test/fixtures/releases/write-storage.mjs says what they contain. */
import type { BrokerStorage } from 'isthmus';
import { expect, onTestFinished } from 'vitest';
import type { Release } from '../../scripts/releases.js';
import { byKey, drain, numbered, upTo } from '../support/storage.js';
import { storagePair } from '../support/storage-pair.js';

/** Produces, consumes and replicates. Returns the broker of east, while replication still runs. */
export async function continueSample(release: Release, eastStorage: BrokerStorage, westStorage: BrokerStorage) {
  const { east, west, start, stop } = await storagePair({ storage: eastStorage }, { storage: westStorage });
  onTestFinished(stop);
  if (release !== '851e82d6') {
    const named = east.broker.openTopic('named');
    for (const i of upTo(40)) await named.producer(`app ${i}`).send(numbered(i, 1), { sequence: 1 });
    expect(byKey(await drain(await named.subscribe('billing')))).toEqual(upTo(40));
    await east.broker.deleteTopic('named');
  }
  const topic = east.broker.openTopic('orders');
  for (const sequence of [3, 4]) await topic.producer('app').send(numbered(sequence * 50 - 50, 50), { sequence });
  expect(byKey(await drain(await topic.subscribe('billing')))).toEqual(byKey(upTo(200).slice(50)));

  start();
  const [arrived, numbers] = [await west.broker.openTopic('orders').subscribe('arrived'), [] as number[]];
  await expect.poll(async () => numbers.push(...(await drain(arrived)))).toBeGreaterThanOrEqual(200);
  expect(byKey(numbers)).toEqual(byKey(upTo(200)));
  return { broker: east.broker, stop };
}
