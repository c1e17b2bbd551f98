/** The port through which the production code sees a simulated cluster. Every call takes time, and may fail. */

import { IsthmusError } from '../../../../src/modules/errors.js';
import { isUnacknowledged } from '../../../../src/supervisor/core/subscriptions/index.js';
import type {
  LockedSubscription,
  ObservedSegment,
  SubscriptionCluster,
} from '../../../../src/supervisor/ports/index.js';
import type { SimulatedCluster } from './cluster.js';
import { deliveryOf, type SimulatedSegment, type Stored } from './segment.js';

export interface PortHost {
  /** Waits for one way through the network. May reject. */
  travel(cluster: SimulatedCluster): Promise<void>;
  /** Called before isthmus acknowledges a message. */
  onAcknowledge(cluster: SimulatedCluster, name: string): void;
  /** Callbacks that run at every step of the simulation. */
  readonly readers: Set<() => void>;
}

export function subscriptionPort(cluster: SimulatedCluster, host: PortHost): SubscriptionCluster {
  /** The answer describes one moment between the request and its arrival. */
  const call = async <T>(answer: () => T): Promise<T> => {
    await host.travel(cluster);
    const result = answer();
    await host.travel(cluster);
    return result;
  };
  const segmentOf = (segmentId: number) => {
    const segment = cluster.segments.get(segmentId);
    if (segment === undefined) throw new Error(`${cluster.name} has no segment ${segmentId}`);
    return segment;
  };
  const ends = () => new Map(Array.from(cluster.segments, ([segmentId, { end }]) => [segmentId, end]));

  const observe = ({ backlog, acknowledgedUpTo }: SimulatedSegment): ObservedSegment => ({
    backlog: backlog.length,
    acknowledgedUpTo: cluster.attachment?.kind === 'shared' ? acknowledgedUpTo : undefined,
    cumulativeConsumer: cluster.attachment?.kind === 'cumulative' ? cluster.attachment.id : undefined,
  });

  const keep = (entry: Stored, ackSet: readonly bigint[]) => {
    for (const [index, isOpen] of entry.open.entries()) {
      if (!isOpen || isUnacknowledged(ackSet, index)) continue;
      const message = entry.messages[index];
      if (message !== undefined) host.onAcknowledge(cluster, message.name);
      cluster.acknowledge(entry, index);
    }
  };

  const lock = (): LockedSubscription => {
    let isHolder = false;
    const locked = <T>(answer: () => T) =>
      call(() => {
        if (cluster.attachment !== undefined) throw new IsthmusError('invalidOperation', 'consumers are connected');
        if (cluster.isLocked && !isHolder) throw new Error('another process has locked the subscription');
        cluster.isLocked = true;
        isHolder = true;
        return answer();
      });
    return {
      cluster: cluster.name,
      ends: () => locked(ends),
      read: (visit) =>
        locked(() => {
          for (const segment of cluster.segments.values()) {
            segment.passMarkers();
            for (const entry of segment.backlog) visit(segment.segmentId, deliveryOf(entry));
          }
        }),
      cover: () =>
        locked(() => {
          for (const segment of cluster.segments.values()) segment.isCovered = true;
        }),
      acknowledge: (segmentId, { upTo, entries }) =>
        locked(() => {
          const segment = segmentOf(segmentId);
          for (const entry of segment.entries.slice(0, segment.countUpTo(upTo))) keep(entry, []);
          for (const { position, ackSet = [] } of entries) {
            const entry = segment.entries[segment.countUpTo(position) - 1];
            if (entry !== undefined) keep(entry, ackSet);
          }
        }),
      async close() {
        if (isHolder) cluster.isLocked = false;
        isHolder = false;
      },
    };
  };

  return {
    cluster: cluster.name,
    layout: () => call(() => cluster.layout),
    ends: () => call(ends),
    async read(segmentId, after, visit) {
      const segment = await call(() => segmentOf(segmentId));
      let next = Math.max(segment.trimmed, segment.countUpTo(after));
      const deliver = () => {
        for (const entry of segment.entries.slice(next)) if (entry.messages.length > 0) visit(entry);
        next = segment.entries.length;
      };
      host.readers.add(deliver);
      return {
        reach: () => call(() => segmentOf(segmentId) && deliver()),
        async close() {
          host.readers.delete(deliver);
        },
      };
    },
    consumers: () => call(() => (cluster.attachment === undefined ? 0 : 1)),
    observe: () =>
      call(() => {
        const covered = [...cluster.segments.values()].filter(({ isCovered }) => isCovered);
        return new Map(covered.map((segment) => [segment.segmentId, observe(segment)]));
      }),
    lock: () => call(lock),
    cursorsFrom: (source) => call(() => new Map(cluster.cursors.get(source))),
    failoversFrom(source) {
      const records = cluster.failovers.get(source) ?? new Map();
      cluster.failovers.set(source, records);
      return {
        load: () => call(() => new Map(records)),
        peek: (subscription) => records.get(subscription),
        write: (subscription, record) =>
          call(() => {
            if (record === undefined) records.delete(subscription);
            else records.set(subscription, JSON.parse(JSON.stringify(record)));
          }),
      };
    },
  };
}
