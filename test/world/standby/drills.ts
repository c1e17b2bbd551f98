/** Consumers that run beside the application on another cluster, and the files and commands of the people who manage them. */
import type { Broker } from '../broker/broker.js';
import { Dice } from '../machine/dice.js';
import { chosen, type Happening } from '../plan/happening.js';
import { BILLING } from '../plan/mix.js';
import { Client } from './client.js';
import { partitionsOf } from './disks.js';
import type { Kind } from './kinds.js';
import type { World } from './world.js';

const POLL_MS = 400;

function standbyOf(world: World, happening: Happening): Broker {
  const { home } = world.application(happening.topic);
  return chosen(
    happening,
    world.brokers.filter((one) => one !== home),
  ) as Broker;
}

/** Consumers acknowledge all that they get for `ms`, except while `isAway`. They connect again after a fault. */
function consumeOn(world: World, broker: Broker, { topic, ms }: Happening, isAway = () => false): void {
  const record = world.record(broker, topic);
  let clients: Client[] = [];
  const leave = () => {
    for (const client of clients.splice(0)) client.close();
    record.onUpset();
  };
  const poll = () => {
    if (isAway()) return leave();
    clients = clients.filter(({ isClosed }) => !isClosed);
    for (const partition of partitionsOf(broker, topic).filter((one) => clients.every((c) => c.partition !== one)))
      clients.push(...[Client.connect(world, partition, BILLING, 'earliest') ?? []].flat());
    for (const client of clients) client.consume(100);
  };
  record.visitors++;
  for (let atMs = 0; atMs < ms; atMs += POLL_MS) world.later(atMs, poll);
  world.later(ms + 1, () => {
    leave();
    record.visitors--;
  });
}

/** The application is behind, and may be deployed, while test consumers work off the backlog of a standby. */
function drill(world: World, happening: Happening): void {
  const { topic, ms } = happening;
  const dice = new Dice(happening.choice, 'drill');
  const application = world.application(topic);
  const standby = standbyOf(world, happening);
  application.pause(ms);
  application.produce(ms / 2);
  consumeOn(world, standby, happening);
  if (dice.chance(0.7)) world.later(dice.int(0, ms), () => application.stop(dice.span(5_000, 60_000)));
  if (dice.chance(0.7))
    world.later(ms + dice.span(1_000, 30_000), () => {
      const { home } = application;
      if (home !== standby && world.record(standby, topic).regions === 0)
        world.operator.resync(topic, [home.name, standby.name], true);
    });
}

export const DRILLS: Readonly<Record<string, Kind>> = {
  drill: { share: 0.3, most: 2, ms: [5_000, 60_000], apply: drill },
  /** A second region needs every message too, under the same name. The two are deployed in turn. */
  secondRegion: {
    share: 0.2,
    most: 1,
    ms: [90_000, 200_000],
    apply(world, happening) {
      const { topic, ms } = happening;
      const application = world.application(topic);
      const broker = standbyOf(world, happening);
      const record = world.record(broker, topic);
      const startMs = world.loop.nowMs;
      const isAway = () => Math.floor((5 * (world.loop.nowMs - startMs)) / ms) === 1;
      record.regions++;
      application.produce(ms);
      consumeOn(world, broker, happening, isAway);
      world.later((3 * ms) / 5, () => application.stop(ms / 5));
      world.later(ms + 2, () => record.regions--);
    },
  },
  /** isthmus loses the cluster of the application, which goes on working, and a drill takes place meanwhile. */
  cutOff: {
    share: 0.3,
    most: 1,
    ms: [20_000, 100_000],
    disturbs: true,
    hitsHome: true,
    apply(world, happening) {
      const { home } = world.application(happening.topic);
      for (const process of world.mix.processes)
        world.loop.after(happening.ms, world.network.route(process, home.name).block());
      drill(world, { ...happening, ms: happening.ms / 2 });
    },
  },
  /** The cluster of the application is down for maintenance, and a drill takes place meanwhile. The application waits. */
  drillInMaintenance: {
    share: 0.3,
    most: 1,
    ms: [40_000, 100_000],
    disturbs: true,
    apply(world, happening) {
      const application = world.application(happening.topic);
      application.stop(happening.ms + 40_000);
      application.produce(3_000);
      world.later(5_000, () => {
        world.interrupt(application.home, 'stopped', happening.ms - 5_000);
        consumeOn(world, standbyOf(world, happening), { ...happening, ms: happening.ms / 2 });
      });
    },
  },
  /** A disaster by the runbook: `switch --lost`, and then the consumers. */
  runbook: {
    share: 0.5,
    most: 1,
    ms: [20_000, 120_000],
    disturbs: true,
    apply(world, happening) {
      const application = world.application(happening.topic);
      const { home, topic } = application;
      const standby = standbyOf(world, happening);
      if (application.isStopped || !standby.isUp || !world.areRelated(home.name, standby.name)) return;
      application.stops++;
      world.interrupt(home, 'killed', happening.ms);
      world.operator.failOver(topic, [home.name, standby.name], () => {
        application.stops--;
        application.moveTo(standby);
      });
    },
  },
  /** One process gets a file that names any cluster, or none. */
  editFile: {
    share: 0.3,
    fits: ({ follows }) => follows,
    apply(world, { process, cluster, topic, choice }) {
      const active = choice % 4 === 0 ? undefined : cluster;
      world.product.editFile(process, active);
      world.program(process).reload();
      // Until a role is stored, the setting decides whose consumers the standbys wait for.
      for (const one of world.records) one.isMirror &&= one.isCreated || one.wasGivenUp;
      world.application(topic).produce(5_000);
    },
  },
  /** The operator swaps the clusters of a resync, and notices that only if the command asks. */
  swappedResync: {
    share: 0.15,
    apply(world, happening) {
      const { home } = world.application(happening.topic);
      world.operator.resync(happening.topic, [standbyOf(world, happening).name, home.name], false);
    },
  },
};
