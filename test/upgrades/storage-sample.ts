/** Continues with two storages that a release has filled. test/fixtures/releases/write-storage.mjs says what they contain. */
import { type BrokerStorage, createReplicator, SubscriptionFollower, systemClock } from 'isthmus';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, onTestFinished } from 'vitest';
import { RELEASES, type Release } from '../../scripts/releases.js';
import { byKey, drain, numbered, upTo } from '../support/storage.js';
import { storagePair } from '../support/storage-pair.js';
import { type Broker, replicate, sync } from './sample-topics.js';
import { NOTED_AT_MS, SENDS_OF_A_LONG_NAME, silentSendsOf } from './sample-values.js';

const TODAY = { createReplicator, SubscriptionFollower };

/** Produces, consumes and replicates. Returns the broker of east, while replication still runs. */
export async function continueSample(release: Release, eastStorage: BrokerStorage, westStorage: BrokerStorage) {
  const { east, west, start, stop } = await storagePair(
    { storage: eastStorage, broker: { maxReplicaLagMs: 0 } },
    { storage: westStorage },
  );
  onTestFinished(stop);
  if (release !== '851e82d6') {
    const named = east.broker.openTopic('named');
    for (const i of upTo(40)) await named.producer(`app ${i}`).send(numbered(i, 1), { sequence: 1 });
    expect(byKey(await drain(await named.subscribe('billing')))).toEqual(upTo(40));
    await east.broker.deleteTopic('named');
  }
  if (RELEASES.indexOf(release) >= 5) {
    await continueAfterMerge(east.broker, west.broker);
    await continueSyncing(east.broker, west.broker);
    for (const { broker } of [east, west]) for (const name of ['merged', 'synced']) await broker.deleteTopic(name);
  }
  if (RELEASES.indexOf(release) >= 11) await continueSilentNames(eastStorage, silentSendsOf(release));
  if (RELEASES.indexOf(release) >= 12) await continueLongName(east.broker);
  if (RELEASES.indexOf(release) >= 13) await continueChecks(eastStorage, west.broker);
  const topic = east.broker.openTopic('orders');
  for (const sequence of [3, 4]) await topic.producer('app').send(numbered(sequence * 50 - 50, 50), { sequence });
  expect(byKey(await drain(await topic.subscribe('billing')))).toEqual(byKey(upTo(200).slice(50)));

  start();
  const [arrived, numbers] = [await west.broker.openTopic('orders').subscribe('arrived'), [] as number[]];
  await expect.poll(async () => numbers.push(...(await drain(arrived)))).toBeGreaterThanOrEqual(200);
  expect(byKey(numbers)).toEqual(byKey(upTo(200)));
  return { broker: east.broker, stop };
}

/** The floors keep the replicator from sending the earlier messages again. */
async function continueAfterMerge(east: Broker, west: Broker): Promise<void> {
  await east.openTopic('merged').producer('app').send(numbered(50, 1));
  const replicator = replicate(TODAY, 'merged', east, west);
  await replicator.untilReplicated().finally(() => replicator.stop());
  expect(await drain(await west.openTopic('merged').subscribe('arrived'))).toEqual([50]);
}

/** The stored roles make west a mirror, without the setting `active`. */
async function continueSyncing(east: Broker, west: Broker): Promise<void> {
  const [topic, copy] = [east.openTopic('synced'), west.openTopic('synced')];
  const [billing, standby] = [await topic.subscribe('billing'), await copy.subscribe('billing')];
  await topic.producer('app').send(numbered(100, 50));
  const replicator = replicate(TODAY, 'synced', east, west);
  await replicator.untilReplicated().finally(() => replicator.stop());
  expect(await standby.backlog()).toBeGreaterThan(0);
  const stop = sync(TODAY, east, west);
  await drain(billing);
  // A consumer counts as connected while it waits for a message.
  const backlog = () => billing.receive(AbortSignal.timeout(50)).catch(() => standby.backlog());
  try {
    await expect.poll(backlog, { timeout: 20_000 }).toBe(0);
  } finally {
    await stop();
  }
}

/** Both names keep their numbers. The week of silence of `noted` counts from the note of the release. */
async function continueSilentNames(storage: BrokerStorage, sends: number): Promise<void> {
  const clock = { ...systemClock, timeOfDay: () => NOTED_AT_MS + 7 * 24 * 3_600_000 };
  const broker = await openBroker(storage, { cluster: 'east', remotes: ['west'], clock });
  const topic = broker.openTopic('silent');
  const reuseNumber = () => topic.producer('noted').send(numbered(7, 1), { sequence: 2 });
  await expect(reuseNumber()).rejects.toMatchObject({ code: 'invalidState' });
  const hashBytes = async () => (await storage.get(['topic/silent/producers/noted/0']))[0]?.length ?? 0;
  const before = await hashBytes();
  await topic.prune();
  expect(await hashBytes()).toBeLessThan(before);
  for (const name of ['shrunk', 'noted']) {
    for (const id of upTo(sends + 1)) await topic.producer(name).send(numbered(id, 1), { sequence: id + 1 });
  }
  expect(await drain(await topic.subscribe('billing'))).toEqual([...upTo(sends), ...upTo(sends), sends, sends]);
  await broker.deleteTopic('silent');
}

/** The hashes of the first sends still distinguish a retry from other messages. */
async function continueLongName(broker: Broker): Promise<void> {
  const topic = broker.openTopic('long');
  const send = (id: number, sequence: number) => topic.producer('app').send(numbered(id, 1), { sequence });
  await expect(send(7, 2)).rejects.toMatchObject({ code: 'invalidState' });
  await send(0, 2);
  await send(1, SENDS_OF_A_LONG_NAME + 1);
  expect(await drain(await topic.subscribe('billing'))).toEqual([1]);
  await broker.deleteTopic('long');
}

/** Pruning deletes only the entries whose copies have lasted. A send without a number keeps the receipts of other processes. */
async function continueChecks(storage: BrokerStorage, west: Broker): Promise<void> {
  const east = await openBroker(storage, { cluster: 'east', remotes: ['west'] });
  const topic = east.openTopic('checked');
  await topic.prune();
  expect(byKey(await drain(await topic.subscribe('late')))).toEqual(byKey(upTo(100).slice(50)));

  const receipts = async () => JSON.parse(String((await storage.get(['topic/checked/segments/0']))[0])).receipts;
  const before: readonly string[] = await receipts();
  await topic.producer('app').send(numbered(100, 50));
  expect(await receipts()).toEqual([...before, expect.any(String)]);

  const replicator = replicate(TODAY, 'checked', east, west);
  await replicator.untilReplicated().finally(() => replicator.stop());
  expect(byKey(await drain(await west.openTopic('checked').subscribe('arrived')))).toEqual(byKey(upTo(150)));
  for (const broker of [east, west]) await broker.deleteTopic('checked');
}
