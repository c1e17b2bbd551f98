/** The faults that can delete messages. Each one tells the judges that a loss has a cause. */
import type { Kind } from './happening.js';
import { type Mix, NAMESPACE } from './mix.js';
import { sourcesOf } from './work.js';

/** A time to live on a destination can make isthmus store copies again, as the manual says. So it is set only on pure sources. */
const pureSources = (mix: Mix) => sourcesOf(mix).filter((name) => mix.directions.every(([, to]) => to !== name));
const ON_PURE_SOURCES = { destroys: true, clusters: pureSources, fits: (mix: Mix) => pureSources(mix).length > 0 };

function policyForAWhile(share: number, policy: 'messageTTL' | 'subscriptionExpirationTime', values: number[]): Kind {
  return {
    ...ON_PURE_SOURCES,
    share,
    ms: [30_000, 300_000],
    apply(world, { ms, choice, cluster }, broker) {
      const set = (value: number) => Object.assign(broker.disk.namespaces.get(NAMESPACE) ?? {}, { [policy]: value });
      world.record.addCause({ kind: 'policy', cluster });
      set(values[choice % values.length] ?? 0);
      world.loop.after(ms, () => set(0));
    },
  };
}

export const LOSSES = {
  timeToLive: policyForAWhile(0.3, 'messageTTL', [2, 10]),
  expireSubscriptions: policyForAWhile(0.1, 'subscriptionExpirationTime', [1]),
  deleteSubscription: {
    ...ON_PURE_SOURCES,
    share: 0.15,
    apply(world, { cluster, topic }, broker) {
      if (!broker.isUp) return;
      world.record.addCause({ kind: 'policy', cluster, topic });
      for (const to of world.mix.clusters) broker.controller.unsubscribe(topic, `isthmus.${to}`);
    },
  },
  clearBacklog: {
    ...ON_PURE_SOURCES,
    share: 0.25,
    apply(world, { cluster, topic }, broker) {
      world.record.addCause({ kind: 'policy', cluster, topic });
      for (const { subscriptions, ledgers } of broker.isUp ? broker.controller.segmentsOf(topic) : []) {
        for (const to of world.mix.clusters)
          subscriptions.get(`isthmus.${to}`)?.acknowledgeUpTo(ledgers.last, 'operator');
      }
    },
  },
  /** Takes a backup now, and restores it when the time has passed. */
  restore: {
    share: 0.2,
    ms: [2_000, 200_000],
    destroys: true,
    apply(world, { cluster, ms, choice }, broker) {
      const [backup, backupAtMs] = [structuredClone(broker.disk), world.loop.nowMs];
      world.loop.after(ms, () => {
        if (world.broken.has(cluster)) return;
        world.loop.trace(() => `${cluster} is restored from the backup of ${ms} ms ago`);
        world.interrupt(broker, 'killed', 2_000 + (choice % 20_000));
        world.record.addCause({ kind: 'restore', cluster, backupAtMs });
        broker.disk = backup;
      });
    },
  },
  recreateTopic: {
    share: 0.12,
    destroys: true,
    apply(world, { cluster, topic, choice }, broker) {
      if (!broker.isUp || !broker.disk.scalables.has(topic)) return;
      world.record.addCause({ kind: 'recreation', cluster, topic });
      broker.controller.delete(topic, true);
      world.createTopic(broker, topic, 1 + (choice % 2));
    },
  },
} satisfies Record<string, Kind>;
