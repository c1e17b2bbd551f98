/** The faults that can delete messages. Each one tells the judges that a loss has a cause. */
import { partsOf } from '../broker/disk.js';
import { EVICTION } from '../broker/topic.js';
import type { World } from '../world.js';
import { liftBlocks } from './faults.js';
import { uses } from './features.js';
import type { Happening, Kind } from './happening.js';
import { type Mix, NAMESPACE } from './mix.js';
import { sourcesOf } from './work.js';

/** A cut-over needs all messages. A reset and a start at the end leave messages out by design, and remove the evidence of losses. */
export const mayLose = (mix: Mix): boolean => !(mix.move || uses(mix, 'resets') || uses(mix, 'startsAtEnd'));

/** A time to live on a destination can make isthmus store copies again, as the manual says. So it is set only on pure sources. */
const pureSources = (mix: Mix) => sourcesOf(mix).filter((name) => mix.directions.every(([, to]) => to !== name));
const ON_PURE_SOURCES = { destroys: true, clusters: pureSources, fits: (mix: Mix) => pureSources(mix).length > 0 };

/** A process reads the limits once a minute, and the judges look at it every 10 s. */
const LOOKS_UNTIL_KNOWN = 9;

/** Sets a policy, and removes it when the time of the happening has passed. Without a time, it stays. */
function policy(share: number, name: string, values: readonly unknown[]): Kind {
  return {
    ...ON_PURE_SOURCES,
    share,
    apply(world, { ms, choice, cluster }, broker) {
      const set = (value: unknown) => {
        const policies = broker.disk.namespaces.get(NAMESPACE) ?? {};
        if (policies[name] === value) return;
        const { limits, limitEndedAtMs } = world.record;
        const key = `${cluster} ${name}`;
        const isKnown = Math.max(...(limits.get(key)?.soundLooks.values() ?? [])) >= LOOKS_UNTIL_KNOWN;
        if (policies[name] !== undefined && !isKnown) limitEndedAtMs.set(cluster, world.loop.nowMs);
        if (value === undefined) limits.delete(key);
        else limits.set(key, { cluster, soundLooks: new Map() });
        policies[name] = value;
      };
      world.record.addCause({ kind: 'policy', cluster });
      set(values[choice % values.length]);
      if (ms > 0) world.loop.after(ms, () => set(undefined));
    },
  };
}

function inSteps(world: World, whole: Happening, steps: readonly [afterMs: number, kind: string, ms: number][]): void {
  for (const [afterMs, kind, ms] of steps) {
    world.calmAtMs = Math.max(world.calmAtMs, world.loop.nowMs + afterMs);
    world.loop.after(afterMs, () => world.happen({ ...whole, kind, ms }));
  }
}

const FOR_A_WHILE = { ms: [30_000, 300_000], asFrame: 0.2 } as const;

export const LOSSES = {
  timeToLive: { ...policy(0.3, 'messageTTL', [2, 10]), ...FOR_A_WHILE },
  expireSubscriptions: { ...policy(0.1, 'subscriptionExpirationTime', [1]), ...FOR_A_WHILE },
  lastingTimeToLive: policy(0.1, 'messageTTL', [1, 2]),
  evictingQuota: {
    ...policy(0.3, 'backlogQuota', [{ limitSize: 1, limitTime: -1, policy: EVICTION }]),
    fits: (mix) => uses(mix, 'limits') && ON_PURE_SOURCES.fits(mix),
  },
  /** A limit deletes messages while isthmus is stopped, and the operator removes it before the start. Only a time to live is set early. */
  removedCause: {
    ...ON_PURE_SOURCES,
    share: 0.08,
    apply(world, happening) {
      const isExpiry = happening.choice % 2 === 0;
      const stopMs = isExpiry ? 0 : 120_000;
      const struckMs = stopMs + 80_000 + world.mix.broker.checkMs;
      inSteps(world, happening, [
        [0, isExpiry ? 'expireSubscriptions' : 'timeToLive', struckMs],
        [stopMs, 'stopAllProcesses', struckMs - stopMs + 20_000],
        [stopMs + 15_000, 'produce', 100],
        [struckMs + 1_000, 'unloadAll', 0],
        [struckMs + 5_000, 'produce', 100],
      ]);
    },
  },
  /** The last messages of a quiet topic expire while isthmus is stopped. After the unloads, only a reader finds the gap. */
  unseenExpiry: {
    ...ON_PURE_SOURCES,
    share: 0.5,
    fits: (mix) => uses(mix, 'slowReaders') && ON_PURE_SOURCES.fits(mix),
    apply(world, happening) {
      const struckMs = 140_000 + world.mix.broker.checkMs;
      inSteps(world, happening, [
        [120_000, 'stopAllProcesses', struckMs - 100_000],
        [130_000, 'lastingTimeToLive', 0],
        [135_000, 'produce', 100],
        [struckMs + 1_000, 'unloadTopic', 100],
        [struckMs + 5_000, 'unloadTopic', 100],
      ]);
    },
  },
  deleteSubscription: {
    ...ON_PURE_SOURCES,
    share: 0.15,
    apply(world, { cluster, topic }, broker) {
      if (!broker.isUp) return;
      world.record.addCause({ kind: 'drop', cluster, topic });
      for (const to of world.mix.clusters) broker.controller.unsubscribe(topic, `isthmus.${to}`);
    },
  },
  clearBacklog: {
    ...ON_PURE_SOURCES,
    share: 0.25,
    apply(world, { cluster, topic }, broker) {
      for (const { subscriptions, ledgers, name, stored } of broker.isUp ? broker.controller.segmentsOf(topic) : []) {
        const { segmentId } = partsOf(name);
        const withLeftEntry = [...(stored.sought ?? [])];
        const atMs = world.loop.nowMs;
        world.record.clearings.push({ cluster, topic, segmentId, last: ledgers.last, withLeftEntry, atMs });
        for (const to of world.mix.clusters) subscriptions.get(`isthmus.${to}`)?.clear();
      }
    },
  },
  /** Takes a backup now, and restores it when the time has passed. */
  restore: {
    share: 1,
    ms: [2_000, 200_000],
    asFrame: 20,
    destroys: true,
    apply(world, { cluster, ms, choice }, broker) {
      const [backup, backupAtMs] = [structuredClone(broker.disk), world.loop.nowMs];
      world.loop.after(ms, () => {
        if (world.broken.has(cluster)) return;
        world.loop.trace(() => `${cluster} is restored from the backup of ${ms} ms ago`);
        world.interrupt(broker, 'killed', 2_000 + (choice % 20_000));
        world.record.addCause({ kind: 'restore', cluster, backupAtMs });
        broker.disk = backup;
        liftBlocks(broker);
        world.maintenance.resumeAfterRestore(cluster);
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
