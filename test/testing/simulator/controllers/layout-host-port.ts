/** Simulates the layout store and the segments of one cluster, for one controller. */

import { IsthmusError } from '../../../../src/modules/errors.js';
import type { Layout } from '../../../../src/modules/layout/index.js';
import type {
  AtomicSegmentHost,
  CommitResult,
  LayoutHost,
  LayoutReader,
  OperationResult,
  PlanningSegmentHost,
} from '../../../../src/supervisor/ports/index.js';
import { Outage, type Process } from '../../../../src/testing/simulator/process.js';
import { executeOperation } from '../../../support/execute-operation.js';
import { followLayout } from '../cluster/layout-stream.js';
import type { Topic } from '../cluster/topic.js';
import type { Leader } from './leader.js';

/** The most buckets that a segment can have on an unmodified Pulsar 5.0.1 broker. */
export const PULSAR_OPERATIONS = Object.freeze({ maxBuckets: 1024 });

/** Whether a simulated layout store fails `before` or `after` it applies a write. The caller gets an error in both cases. */
export type StoreFailure = 'before' | 'after';

export interface HostedCluster {
  readonly topic: Topic;
  /** Queue of failures to inject. Each layout change consumes one. */
  readonly failures: StoreFailure[];
  nowMs(): number;
  /** Returns false to simulate a lost notification: the store does not tell the controller about a layout change. */
  isSeen(): boolean;
  seal(segmentId: number): void;
  write(layout: Layout, sealedNow: ReadonlySet<number>): void;
  changeFailed(): void;
}

export function atomicHostPort(cluster: HostedCluster, leader: Leader): LayoutHost {
  const { topic } = cluster;
  /** Segments that this process has sealed since it last read the layout. */
  let sealedNow = new Set<number>();
  const segments: AtomicSegmentHost = {
    supports: { atomicLayoutChange: true },
    list: () =>
      callTopic(leader, topic, 'list', () =>
        [...topic.logs.values()].map(({ segmentId, sealed }) => ({ segmentId, sealed })),
      ),
    create: (created) =>
      callTopic(leader, topic, 'create', () => {
        for (const segment of created) topic.create(segment);
      }),
    seal: (ids) =>
      callTopic(leader, topic, 'seal', () => {
        for (const id of ids) {
          if (topic.logs.get(id)?.sealed === false) sealedNow.add(id);
          cluster.seal(id);
        }
      }),
  };
  const reader = layoutReader(cluster, leader);
  return {
    segments,
    store: {
      ...reader,
      load: () => {
        sealedNow = new Set();
        return reader.load();
      },
      commit: (expectedEpoch, layout) => {
        const check = leader.committing();
        return callTopic(leader, topic, 'commit', (): CommitResult => {
          const failure = cluster.failures.shift();
          if (failure === 'before') return failed(cluster, 'the store cannot be reached');
          if (topic.layout.epoch !== expectedEpoch) {
            cluster.changeFailed();
            return { type: 'conflict' };
          }
          check(topic.layout, layout);
          cluster.write(layout, sealedNow);
          return failure === 'after' ? failed(cluster, 'the store did not answer') : { type: 'committed' };
        });
      },
    },
  };
}

export function planningHostPort(cluster: HostedCluster, leader: Leader): LayoutHost {
  const { topic } = cluster;
  const segments: PlanningSegmentHost = {
    supports: { atomicLayoutChange: false, ...PULSAR_OPERATIONS },
    perform: (operation) => {
      leader.performing();
      return callTopic(leader, topic, 'perform', (): OperationResult => {
        const failure = cluster.failures.shift();
        if (failure === 'before') return failed(cluster, 'the broker cannot be reached');
        let layout: Layout;
        try {
          layout = executeOperation(topic.layout, operation, cluster.nowMs());
        } catch (error) {
          if (!(error instanceof IsthmusError)) throw error;
          return failed(cluster, error.message);
        }
        cluster.write(layout, new Set());
        return failure === 'after' ? failed(cluster, 'the broker did not answer') : { type: 'performed', layout };
      });
    },
  };
  return { store: layoutReader(cluster, leader), segments };
}

function layoutReader(cluster: HostedCluster, leader: Leader): LayoutReader {
  const { topic } = cluster;
  return {
    load: () => {
      leader.reading();
      return leader.call('loadLayout', () => {
        if (cluster.failures[0] !== 'before') return topic.layout;
        cluster.failures.shift();
        throw new Outage('the store of layouts cannot be reached');
      });
    },
    watch: (signal) =>
      followLayout(
        leader,
        topic,
        () => topic.layout,
        signal,
        () => cluster.isSeen(),
      ),
  };
}

/** A request that arrives after the topic was deleted fails, and does not reach the new topic with the same name. */
function callTopic<T>(process: Process, topic: Topic, name: string, serve: () => T): Promise<T> {
  const { incarnation } = topic;
  return process.call(name, () => {
    if (topic.incarnation !== incarnation) throw new Outage('the topic was deleted');
    return serve();
  });
}

function failed(cluster: HostedCluster, reason: string): { readonly type: 'failed'; readonly reason: string } {
  cluster.changeFailed();
  return { type: 'failed', reason };
}
