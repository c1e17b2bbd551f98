/** Pulsar loses messages of a standby while isthmus is down, and the cluster of the consumers deletes all messages of that time. */
import { routeBetween } from '../broker/replication.js';
import { chosen } from '../plan/happening.js';
import { dropBacklog, trimTopic } from './dropped-backlog.js';
import type { Kind } from './kinds.js';

/** The loss begins and ends at these times after isthmus has gone down. */
const LOSS_MS = { first: 2_000, last: 6_000 };

export const UNSEEN_LOSS: Kind = {
  share: 0.6,
  most: 1,
  ms: [30_000, 100_000],
  disturbs: true,
  fits: ({ follows, isOneWay, writesEverywhere, retentionMinutes }) =>
    follows && !isOneWay && writesEverywhere && retentionMinutes === 0,
  apply(world, happening) {
    const { topic, ms, choice } = happening;
    const application = world.application(topic);
    const { home } = application;
    const standbys = world.brokers.filter((broker) => broker !== home);
    const standby = chosen(happening, standbys) ?? home;
    const lossMs = LOSS_MS.last - LOSS_MS.first;
    for (const program of world.programs) program.restart('killed', ms);
    world.later(LOSS_MS.first, () => {
      if (choice % 4 < 2 && world.switchedOff === undefined) return world.switchOff(standby.name, home.name, lossMs);
      routeBetween(world.network, standby.name, home.name).cut(true);
      world.stall(standby.name, home.name, lossMs);
      world.later(lossMs - 1, () => dropBacklog(world, 'replicator', standby, topic, home.name));
    });
    for (const atMs of [LOSS_MS.first + 2_000, LOSS_MS.last + 2_000])
      world.later(atMs, () => application.send({}, 1, standby));
    world.later(ms - 1_000, () => trimTopic(home, topic));
  },
};
