/** A clone of a source has used the next positions, and the source then sends past them in one burst. */
import { type BrokerStorage, createLayout, directRemote, type RemoteTopic } from 'isthmus';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import type { BrokerTopic } from 'isthmus/adapters/storage';
import { describe, expect, it, onTestFinished } from 'vitest';
import { storeFolder } from '../../../support/lmdb.js';
import { brokerOn } from '../../../support/storage.js';
import { clonable, produce, virtualClusters } from './virtual-clusters.js';

interface Destination {
  /** Each call returns the port of a further sender. */
  connect(): Promise<RemoteTopic>;
  count(): Promise<number>;
}

const layout = createLayout({ nowMs: 1 });

/** Each write takes 12 entries, so the duplicates can end with a write. */
const withSmallWrites = (remoteOf: (topic: BrokerTopic) => RemoteTopic) =>
  onStorage({ ...memoryStorage(), updateLimits: { maxOperations: 16, maxBytes: 65_536 } }, remoteOf);

async function onStorage(storage: BrokerStorage, remoteOf: (topic: BrokerTopic) => RemoteTopic): Promise<Destination> {
  const open = async () => (await brokerOn({ ...storage }, { cluster: 'west' })).createTopic('orders');
  const consumer = await (await open()).subscribe('s');
  return { connect: async () => remoteOf(await open()), count: () => consumer.backlog() };
}

const DESTINATIONS: Record<string, () => Promise<Destination>> = {
  async MemoryTopic() {
    const topic = new MemoryTopic({ cluster: 'west', layout });
    const connect = async () => {
      // An open producer would fence the clone.
      topic.disconnect();
      return topic.remote('east');
    };
    return { connect, count: async () => topic.entries(0).length };
  },
  async lmdbStorage() {
    const folder = storeFolder();
    onTestFinished(folder.remove);
    const storage = await lmdbStorage(folder.path);
    onTestFinished(storage.close);
    return onStorage(storage, (topic) => topic.remote('east'));
  },
  'a broker': () => withSmallWrites((topic) => topic.remote('east')),
  directRemote: () => withSmallWrites((topic) => directRemote('west', topic.copyStore())('east')),
};

describe.each(Object.entries(DESTINATIONS))('%s', (_, create) => {
  it.each([1, 12, 20])('gets the whole burst after %i messages of a clone, with a report', async (count) => {
    const { open, supervise, advance } = virtualClusters();
    const destination = await create();
    const west = () => destination.connect().then((remote) => ({ openTopic: () => ({ remote: () => remote }) }));
    const arrived = (all: number) =>
      expect.poll(() => advance(1).then(destination.count), { interval: 5, timeout: 15_000 }).toBe(all);
    const storage = clonable();
    const east = await open('east', storage);
    const leader = supervise(east, await west());
    await produce(east, 0, 10);
    await arrived(10);
    await advance(5);

    const clone = await open('east', await storage.clone());
    const staging = supervise(clone, await west());
    await produce(clone, 1_000, count);
    await arrived(10 + count);
    await staging.stop();

    await produce(east, 10, 30);
    await arrived(40 + count);
    expect(leader.problems()).toEqual(['clusterWentBack']);
    await leader.stop();
  });
});
