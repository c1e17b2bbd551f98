/** The kinds of happenings in a world whose topics Pulsar replicates. */
import type { Broker } from '../broker/broker.js';
import { routeBetween } from '../broker/replication.js';
import { cursorName } from '../broker/replicator.js';
import { BY_OPERATOR } from '../broker/subscription.js';
import { chosen, type Happening } from '../plan/happening.js';
import { partitionsOf } from './disks.js';
import { DRILLS } from './drills.js';
import { dropBacklog, trimTopic } from './dropped-backlog.js';
import { PEOPLE } from './people.js';
import type { Mix } from './plan.js';
import { mistypeFile, TYPOS, type Typo } from './typo.js';
import { UNSEEN_LOSS } from './unseen-loss.js';
import type { World } from './world.js';

export interface Kind {
  /** The share of the seeds that have it, and how often it happens in one at most. */
  readonly share: number;
  readonly most?: number;
  readonly ms?: readonly [number, number];
  /** True if isthmus may be late because of it. */
  readonly disturbs?: boolean;
  /** True if it disturbs the cluster of the application, whichever cluster was drawn. */
  readonly hitsHome?: boolean;
  /** True if it can wait for a step of a broker. */
  readonly isSudden?: boolean;
  fits?(mix: Mix): boolean;
  apply(world: World, happening: Happening, broker: Broker): void;
}

const otherThan = ({ mix }: World, happening: Happening, cluster = happening.cluster) =>
  chosen(
    happening,
    mix.clusters.filter((name) => name !== cluster),
  ) as string;

const fault = (share: number, ms: readonly [number, number], apply: Kind['apply']): Kind => ({
  ...{ share, ms, most: 2, disturbs: true, isSudden: true, apply },
});

/** The cluster of the application gets a small quota, and the outage lasts until the traffic can have filled it. */
const busyOutage = (share: number, apply: Kind['apply']): Kind => ({
  ...{ share, most: 1, ms: [120_000, 200_000], disturbs: true },
  fits: ({ audit }) => audit !== false,
  apply(world, happening, broker) {
    const application = world.application(happening.topic);
    const backlogQuota = { limitSize: 1_500, limitTime: -1, policy: 'producer_request_hold' };
    world.setPolicies(application.home, { backlogQuota });
    application.produce(happening.ms);
    apply(world, happening, broker);
  },
});

const WORK: Readonly<Record<string, Kind>> = {
  traffic: {
    share: 1,
    most: 9,
    ms: [1_000, 60_000],
    apply: (world, { topic, ms }) => world.application(topic).produce(ms),
  },
  /** The next message stays open, or a part of the next batch. */
  leaveOpen: {
    share: 0.5,
    ms: [5_000, 300_000],
    apply: (world, { topic, ms }) => world.application(topic).leaveOpen(ms),
  },
  pauseConsumers: {
    share: 0.6,
    ms: [5_000, 120_000],
    apply: (world, { topic, ms }) => world.application(topic).pause(ms),
  },
  delayedMessage: {
    share: 0.25,
    ms: [5_000, 300_000],
    apply: (world, { topic, ms }) => world.application(topic).send({ deliverAtMs: world.loop.nowMs + ms }),
  },
  excludeClusters: {
    share: 0.3,
    apply: (world, { topic, cluster, choice }) =>
      world.application(topic).send({ replicateTo: [choice % 2 === 0 ? '__local__' : cluster] }),
  },
  /** A retry is a new message with the properties of an old one. */
  retryWithOldStamp: {
    share: 0.35,
    most: 6,
    apply: (world, { topic, choice }) => world.application(topic).retry(choice),
  },
  lag: {
    share: 0.2,
    most: 1,
    ms: [10_000, 60_000],
    // The model searches its ledgers one by one.
    fits: ({ broker, receiverQueue }) => broker.entriesPerLedger >= 500 && receiverQueue >= 100,
    apply: (world, { topic, ms, choice }) => world.application(topic).lag(2_000 + (choice % 2_000), ms),
  },
  moveWithoutCommand: {
    share: 0.5,
    isSudden: true,
    apply(world, happening) {
      const application = world.application(happening.topic);
      application.moveTo(world.broker(otherThan(world, happening, application.home.name)));
    },
  },
  switch: {
    share: 0.45,
    apply(world, happening) {
      const application = world.application(happening.topic);
      world.operator.switch(application, otherThan(world, happening, application.home.name), {
        isForced: happening.choice % 4 === 0,
        confirms: happening.choice % 5 > 0,
      });
    },
  },
  dryRun: {
    share: 0.5,
    most: 6,
    apply(world, happening) {
      const application = world.application(happening.topic);
      world.operator.dryRun(application, otherThan(world, happening, application.home.name));
    },
  },
  verify: { share: 0.5, apply: (world, { topic }) => world.operator.verify(topic) },
};

const FAULTS: Readonly<Record<string, Kind>> = {
  /** The cluster of the consumers. It is in most seeds, also in the calm ones. */
  loseCluster: {
    ...fault(2.5, [5_000, 120_000], (world, { topic, ms }) =>
      world.interrupt(world.application(topic).home, 'killed', ms),
    ),
  },
  killBroker: fault(0.25, [2_000, 100_000], (world, { ms }, broker) => world.interrupt(broker, 'killed', ms)),
  stopBroker: fault(0.1, [2_000, 100_000], (world, { ms }, broker) => world.interrupt(broker, 'stopped', ms)),
  unload: fault(0.4, [1, 1], (_, __, broker) => {
    for (const name of [...broker.loaded.keys()]) broker.unload(name);
  }),
  overload: fault(0.15, [500, 60_000], ({ loop }, { ms }, broker) => {
    broker.overloadedUntilMs = Math.max(broker.overloadedUntilMs, loop.nowMs + ms);
  }),
  killProcess: fault(0.35, [200, 100_000], (world, { process, ms }) => world.program(process).restart('killed', ms)),
  loseHost: fault(0.15, [200, 100_000], (world, { process, ms }) => world.program(process).restart('hostLost', ms)),
  stopProcess: fault(0.15, [200, 100_000], (world, { process, ms }) => world.program(process).restart('stopped', ms)),
  suspendProcess: fault(0.2, [500, 100_000], (world, { process, ms }) => world.program(process).suspend(ms)),
  mistypeFile: {
    share: 0.4,
    most: 1,
    ms: [2_000, 100_000],
    disturbs: true,
    apply: (world, happening) => mistypeFile(world, chosen(happening, TYPOS) as Typo, happening.ms),
  },
  loseWithoutProcesses: UNSEEN_LOSS,
  killAllProcesses: busyOutage(0.15, ({ programs }, { ms }) => {
    for (const program of programs) program.restart('killed', ms);
  }),
  blockAllRoutes: busyOutage(0.2, ({ network, loop, mix }, { cluster, ms }) => {
    for (const process of mix.processes) loop.after(ms, network.route(process, cluster).block());
  }),
  cutConnections: fault(0.3, [1, 1], ({ network }, { process, cluster, choice }) =>
    network.route(process, cluster).cut(choice % 4 > 0),
  ),
  blockRoute: fault(0.2, [500, 100_000], ({ network, loop }, { process, cluster, ms }) =>
    loop.after(ms, network.route(process, cluster).block()),
  ),
};

/** They hit Pulsar's replicator. isthmus has to keep up meanwhile. */
const OF_REPLICATOR: Readonly<Record<string, Kind>> = {
  stallReplicator: {
    share: 0.4,
    ms: [2_000, 100_000],
    apply: (world, happening) => world.stall(happening.cluster, otherThan(world, happening), happening.ms),
  },
  /** The receipts for some copies are lost, so these are stored twice. */
  reconnectReplicator: {
    share: 0.3,
    apply(world, happening, broker) {
      const route = routeBetween(world.network, broker.name, otherThan(world, happening));
      world.onNextCopy.set(`${broker.name} ${otherThan(world, happening)}`, () => route.cut(true));
    },
  },
  /** The replicator stands still. Then its backlog is cleared, and it loses the copies that were on their way. */
  clearReplicator: {
    share: 0.25,
    most: 1,
    ms: [1_000, 30_000],
    apply(world, happening) {
      const application = world.application(happening.topic);
      const { home } = application;
      const to = otherThan(world, happening, home.name);
      world.loop.after(happening.ms, () => {
        for (const { subscriptions, ledgers } of partitionsOf(home, happening.topic))
          subscriptions.get(cursorName(to))?.acknowledgeUpTo(ledgers.last, BY_OPERATOR);
        routeBetween(world.network, home.name, to).cut(true);
      });
      world.stall(home.name, to, happening.ms);
      application.produce(happening.ms);
    },
  },
  /** The same, but all subscriptions of the topic lose their backlogs, also that of the audit. The ledger is then closed. */
  dropAllBacklogs: {
    share: 0.4,
    most: 1,
    ms: [1_000, 30_000],
    fits: ({ audit }) => audit !== false,
    apply(world, happening) {
      const { topic, ms, choice } = happening;
      const application = world.application(topic);
      const { home } = application;
      const to = otherThan(world, happening, home.name);
      world.later(ms, () => {
        dropBacklog(world, choice % 4 < 2 ? 'cleared' : 'expired', home, topic, to);
        trimTopic(home, topic);
      });
      world.stall(home.name, to, ms);
      application.produce(ms);
    },
  },
};

/** They let positions repeat. */
export const SETBACKS: Readonly<Record<string, Kind>> = {
  restore: {
    share: 0.35,
    most: 1,
    ms: [2_000, 100_000],
    disturbs: true,
    apply(world, { ms, choice }, broker) {
      const backup = structuredClone(broker.disk);
      world.loop.after(ms, () => world.replaceDisk(broker, backup, 2_000 + (choice % 20_000)));
    },
  },
  /** The cluster starts on an empty storage, so its ledger ids begin again. */
  rebuild: {
    share: 0.15,
    most: 1,
    ms: [2_000, 60_000],
    disturbs: true,
    apply: (world, { ms }, broker) => world.replaceDisk(broker, undefined, ms),
  },
  recreateTopic: {
    share: 0.2,
    most: 1,
    disturbs: true,
    apply: (world, { topic }, broker) => world.recreate(broker, topic),
  },
};

export const KINDS: Readonly<Record<string, Kind>> = {
  ...WORK,
  ...PEOPLE,
  ...DRILLS,
  ...FAULTS,
  ...OF_REPLICATOR,
  ...SETBACKS,
};
