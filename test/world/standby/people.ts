/** What people do to a subscription and its namespace, on any cluster and without a thought for isthmus. */
import type { Subscription } from '../broker/subscription.js';
import { Dice } from '../machine/dice.js';
import { chosen } from '../plan/happening.js';
import { BILLING } from '../plan/mix.js';
import { Client } from './client.js';
import { messagesOn, partitionsOf } from './disks.js';
import type { Kind } from './kinds.js';
import { drawLimit, NO_LIMITS, retentionOf } from './policies.js';

type Act = Kind['apply'];

/** A consumer with the defaults of a client, so a new subscription begins at the end. It acknowledges up to `count` entries. */
const visit =
  (count: number): Act =>
  (world, { topic, ms }, broker) => {
    const record = world.record(broker, topic);
    const clients = partitionsOf(broker, topic).flatMap((one) => Client.connect(world, one, BILLING, 'latest') ?? []);
    record.visitors++;
    world.later(ms / 2, () => {
      for (const client of clients) client.consume(count);
    });
    world.later(ms, () => {
      for (const client of clients) client.close();
      record.visitors--;
      record.onUpset();
    });
  };

const onEach =
  (act: (subscription: Subscription, choice: number) => void): Act =>
  (_, { topic, choice }, broker) => {
    for (const { subscriptions } of partitionsOf(broker, topic)) {
      const subscription = subscriptions.get(BILLING);
      if (subscription !== undefined) act(subscription, choice);
    }
  };

const clear = onEach((subscription) => subscription.clear());
const skip = onEach((subscription, choice) => subscription.skip(1 + (choice % 5)));

const rewind: Act = (world, happening, broker) => {
  const record = world.record(broker, happening.topic);
  const done = messagesOn(broker, happening.topic, BILLING).filter(({ isOpen }) => !isOpen);
  for (const [index, { subscriptions }] of partitionsOf(broker, happening.topic).entries()) {
    const subscription = subscriptions.get(BILLING);
    const entries = done.flatMap(({ partition, entry }) => (partition === index ? entry : []));
    const passed = entries.filter(({ position }) => position <= (subscription?.cursor.markDelete ?? 0));
    const start = chosen(happening, passed)?.position;
    if (start === undefined) continue;
    subscription?.seek(start);
    for (const { position, payloads } of entries)
      for (const payload of position >= start ? payloads : []) record.rewound.add(payload);
    record.onUpset();
    world.changes++;
  }
};

const unsubscribe: Act = (world, { topic, choice }, broker) => {
  const partitions = partitionsOf(broker, topic).filter(({ subscriptions }) => subscriptions.has(BILLING));
  const isForced = choice % 3 === 0;
  if (!isForced && partitions.some(({ subscriptions }) => subscriptions.get(BILLING)?.consumers.size)) return;
  for (const partition of partitions) {
    partition.subscriptions.get(BILLING)?.closeConsumers();
    partition.unsubscribe(BILLING);
    world.record(broker, topic).onLost();
    world.changes++;
  }
};

const subscribeAtEnd: Act = (world, happening, broker) => {
  unsubscribe(world, happening, broker);
  for (const partition of partitionsOf(broker, happening.topic)) world.subscribe(partition, BILLING, 'latest');
};

/** Most acts do nothing without a backlog. */
const onBacklog = (share: number, act: Act): Kind => ({
  share,
  most: 2,
  apply: (world, happening, broker) =>
    world.application(happening.topic).backlogOn(() => act(world, happening, broker)),
});

const wrongArgument: Act = (world, { topic, cluster, choice }) =>
  world.operator.switchWrongly(world.application(topic), cluster, choice % 4 === 0 ? 'biling' : BILLING);

const ACTS = { look: visit(0), consumeSome: visit(3), clear, skip, rewind, unsubscribe, subscribeAtEnd, wrongArgument };

export const PEOPLE: Readonly<Record<string, Kind>> = {
  stopApplication: {
    share: 0.3,
    ms: [2_000, 150_000],
    apply: (world, { topic, ms }) => world.application(topic).stop(ms),
  },
  /** The application is stopped while messages arrive, and people do up to four things on one cluster. */
  maintenance: {
    share: 0.4,
    most: 2,
    ms: [20_000, 90_000],
    apply(world, happening, broker) {
      const dice = new Dice(happening.choice, 'maintenance');
      const application = world.application(happening.topic);
      application.stop(happening.ms);
      application.produce(happening.ms / 2);
      for (const [name, act] of dice.shuffled(Object.entries(ACTS)).slice(0, dice.int(2, 4))) {
        world.later(dice.int(2_000, happening.ms), () => {
          world.loop.trace(() => `HAPPENS ${name} on ${broker.name}`);
          act(world, { ...happening, ms: dice.span(500, 10_000) }, broker);
        });
      }
    },
  },
  look: { share: 0.25, ms: [500, 10_000], apply: ACTS.look },
  standBy: { share: 0.1, most: 1, ms: [20_000, 200_000], apply: ACTS.look },
  consumeSome: { share: 0.15, ms: [500, 10_000], apply: ACTS.consumeSome },
  clearBacklog: onBacklog(0.25, clear),
  skip: onBacklog(0.15, skip),
  /** The consumers go on meanwhile. */
  skipWhileConsuming: { share: 0.15, apply: skip },
  subscribeAtEnd: onBacklog(0.2, subscribeAtEnd),
  unsubscribe: onBacklog(0.1, unsubscribe),
  /** The stopped application loses its subscription in one partition or in all. That returns at the end, or at the first entry. */
  deleteOriginal: {
    share: 0.2,
    most: 1,
    ms: [20_000, 150_000],
    apply(world, { topic, ms, choice }) {
      const application = world.application(topic);
      const { home } = application;
      const hit = () => partitionsOf(home, topic).slice(choice % 4 < 2 ? -1 : 0);
      application.stop(ms + 1_000);
      application.produce(ms);
      for (const partition of hit()) if (partition.unsubscribe(BILLING)) world.record(home, topic).onLost();
      world.changes++;
      // After a forced deletion, a running consumer creates it again at once.
      world.later(choice % 8 > 4 ? 100 : ms, () => {
        for (const partition of choice % 2 === 1 ? hit() : []) world.subscribe(partition, BILLING, 'latest');
      });
    },
  },
  rewind: { share: 0.2, apply: rewind },
  wrongArgument: { share: 0.2, apply: wrongArgument },
  changePolicy: {
    share: 0.25,
    apply(world, { choice }, broker) {
      const dice = new Dice(choice, 'policy');
      const others = [NO_LIMITS, retentionOf(0), retentionOf(-1)];
      world.setPolicies(broker, dice.chance(0.7) ? drawLimit(dice) : dice.pick(others));
    },
  },
  /** A cluster loses a destination from its policy while messages arrive. The operator looks before it is put back. */
  switchOff: {
    share: 0.12,
    most: 1,
    ms: [40_000, 200_000],
    disturbs: true,
    apply(world, happening) {
      const { topic, ms } = happening;
      const application = world.application(topic);
      const from = application.home.name;
      const to = chosen(
        happening,
        world.mix.clusters.filter((name) => world.replicates(from, name)),
      );
      if (to === undefined) return;
      world.switchOff(from, to, ms);
      application.produce(ms / 4);
      world.later(ms / 2, () => {
        world.operator.verify(topic);
        world.operator.dryRun(application, to);
      });
    },
  },
  timeToLive: {
    share: 0.1,
    most: 1,
    ms: [30_000, 200_000],
    apply(world, { ms, choice }, broker) {
      world.setPolicies(broker, { messageTTL: 2 + (choice % 20) });
      world.loop.after(ms, () => world.setPolicies(broker, { messageTTL: 0 }));
    },
  },
};
