/** Brokers on storages in memory, with supervisors on one virtual clock. */
import { type BrokerStorage, createSupervisor, type StorageChange, type SupervisorOptions } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Broker, BrokerOptions, BrokerTopic } from 'isthmus/adapters/storage';
import { brokerOn, drain, numbered } from '../../../support/storage.js';
import { virtualTime } from '../../runtime/supervisor/stage.js';

/** A storage that can be copied, as by a dump. */
export function clonable() {
  const inner = memoryStorage();
  const changes: StorageChange[] = [];
  const update: BrokerStorage['update'] = (keys, decide) =>
    inner.update(keys, (values) => {
      const change = decide(values);
      changes.push(change);
      return change;
    });
  const clone = async () => {
    const copy = memoryStorage();
    for (const change of changes) await copy.update([], () => change);
    return copy;
  };
  return { ...inner, update, clone };
}

interface Destination {
  openTopic(name: string): Pick<BrokerTopic, 'remote'>;
}

export function virtualClusters() {
  const { timeline, clock } = virtualTime();
  const advance = (seconds: number) => timeline.advance(seconds * 1_000);

  async function open(cluster: string, storage: BrokerStorage, segments = 1, options: Partial<BrokerOptions> = {}) {
    const remotes = cluster === 'east' ? ['west'] : [];
    const broker = await brokerOn(storage, { cluster, remotes, clock, pollMs: 1_000, ...options });
    await broker.createTopic('orders', { segments });
    return broker;
  }

  /** Replicates from east to west, which is reached only as a destination. */
  function supervise(east: Broker, west: Destination, options: Partial<SupervisorOptions> = {}) {
    const remote = {
      name: 'west',
      isRemote: true,
      openTopic: (name: string) => ({ remote: west.openTopic(name).remote }),
    };
    const supervisor = createSupervisor(
      { clusters: [east, remote], clock, random: { next: () => 0.01 } },
      { codecs: {}, topics: { orders: {} }, defaults: { convergeLayouts: false }, ...options },
    );
    supervisor.start();
    const problems = () => supervisor.health().problems.map(({ code }) => code);
    return { supervisor, problems, stop: () => Promise.all([supervisor.stop(), advance(1)]) };
  }

  return { advance, open, supervise };
}

/** Sends each message as an entry of its own, all at once. */
export async function produce(broker: Broker, from: number, count: number, topic = 'orders'): Promise<void> {
  const producer = broker.openTopic(topic).producer('app');
  await Promise.all(numbered(from, count).map((message) => producer.send([message])));
}

export const consumed = async (broker: Broker, topic = 'orders') => drain(await broker.openTopic(topic).subscribe('s'));
