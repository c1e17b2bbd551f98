/** Two brokers with default options on storages that can be restored, and one supervisor on a virtual clock. */
import { type BrokerStorage, createSupervisor, type StorageChange, type SupervisorOptions } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { type Broker, type BrokerOptions, openBroker } from 'isthmus/adapters/storage';
import { drain, numbered, upTo } from '../../../support/storage.js';
import { virtualTime } from '../../runtime/supervisor/stage.js';

/** `backUp` returns the function that restores the backup, also under running processes. */
export function restorableStorage() {
  let inner = memoryStorage();
  let changes: StorageChange[] = [];
  const storage: BrokerStorage = {
    get: (keys) => inner.get(keys),
    read: (...call) => inner.read(...call),
    update: (keys, decide) => {
      const log = changes;
      return inner.update(keys, (values) => {
        const change = decide(values);
        log.push(change);
        return change;
      });
    },
  };
  const backUp = () => {
    const backup = [...changes];
    return async () => {
      const restored = memoryStorage();
      for (const change of backup) await restored.update([], () => change);
      [inner, changes] = [restored, [...backup]];
    };
  };
  return { storage, backUp };
}

/** The functions of one version of isthmus. */
export interface Version {
  readonly openBroker: typeof openBroker;
  readonly createSupervisor: typeof createSupervisor;
}

export const TODAY: Version = { openBroker, createSupervisor };

export interface StageOptions {
  readonly segments?: number;
  readonly broker?: Partial<BrokerOptions>;
  readonly supervisor?: Partial<SupervisorOptions>;
  /** Changes the broker of east, as the supervisor gets it. */
  readonly wrap?: (broker: Broker) => Broker;
  readonly versions?: Readonly<Record<Side, Version>>;
}

export type Side = 'east' | 'west';

export async function restoreStage({ segments = 1, broker, supervisor: options, ...given }: StageOptions = {}) {
  const { timeline, clock: virtual } = virtualTime();
  const time = { shiftMs: 0 };
  const clock = { ...virtual, timeOfDay: () => Date.UTC(2030, 0) + Math.floor(virtual.now()) + time.shiftMs };
  const storages = { east: restorableStorage(), west: restorableStorage() };
  const advance = (seconds: number) => timeline.advance(seconds * 1_000);

  async function open(versions = given.versions ?? { east: TODAY, west: TODAY }) {
    const brokerOf = (cluster: Side, remote: Side) =>
      versions[cluster].openBroker(storages[cluster].storage, { cluster, remotes: [remote], clock, ...broker });
    const clusters = [await brokerOf('east', 'west'), await brokerOf('west', 'east')] as const;
    const east = await clusters[0].createTopic('orders', { segments });
    const west = await clusters[1].createTopic('orders', { segments });
    const ports = {
      clusters: [given.wrap?.(clusters[0]) ?? clusters[0], clusters[1]],
      clock,
      random: { next: () => 0.01 },
    };
    const supervisor = versions.east.createSupervisor(ports, { topics: { orders: {} }, ...options });
    // Without a reader of its events, the supervisor would log the problems.
    void (async () => {
      for await (const _ of supervisor);
    })();
    return { east, west, supervisor, brokers: { east: clusters[0], west: clusters[1] } };
  }

  let sent = 0;
  const stage = {
    ...(await open()),
    time,
    advance,
    /** Prepares another process on the same storages. */
    open,
    backUp: (side: Side) => storages[side].backUp(),
    /** Starts a new process. */
    async start(versions?: StageOptions['versions']) {
      Object.assign(stage, await open(versions));
      stage.supervisor.start();
    },
    /** A stop can wait for a check, so the clock runs until the stop has ended. */
    async stop() {
      let isStopped = false;
      const stopping = stage.supervisor.stop().finally(() => {
        isStopped = true;
      });
      do await advance(2);
      while (!isStopped);
      await stopping;
    },
    /** Sends numbered messages on east, each in its own entry and millisecond. Returns their numbers. */
    async send(count: number, producer = 'shop') {
      const numbers = upTo(count).map(() => sent++);
      for (const number of numbers) {
        await stage.east.producer(producer).send(numbered(number, 1));
        await timeline.advance(1);
      }
      return numbers;
    },
    /** Lets the consumer of east finish all messages, and prunes. */
    async prune() {
      await drain(await stage.east.subscribe('billing'));
      await stage.east.prune();
    },
    /** The numbers of the messages that a cluster has, ascending. */
    async stored(side: Side) {
      const numbers = await drain(await stage[side].subscribe('look'));
      await stage[side].unsubscribe('look');
      return numbers.sort((a, b) => a - b);
    },
    problems: () => stage.supervisor.status().problems,
    codes: (): string[] => [...new Set(stage.problems().map(({ code }) => code))].sort(),
  };
  stage.supervisor.start();
  await advance(1);
  return stage;
}
