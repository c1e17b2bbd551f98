/** One classic topic on one cluster, as the watch of the recovery point reads it. */

import type { ConcurrencyLimit } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { Reading } from '../decide/index.js';
import type { ClassicTopics, FollowedTopic, ReplicatorStore } from '../ports/index.js';
import { type ClassicFollower, type ClusterView, type Partitions, runReadings } from '../sync/index.js';

export interface WatchOptions {
  readonly topic: string;
  readonly follower: () => ClassicFollower | undefined;
  readonly leads: (cluster: string) => boolean;
  /** Limits the work of all topics that has the same names. */
  readonly turns: (...names: string[]) => ConcurrencyLimit;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface Cursors {
  /** Empty if the cluster lacks the topic. */
  readonly partitions: Partitions;
  /** When they were requested, on the monotonic clock. */
  readonly atMs: number;
}

/** The follower asks an idle standby every 15 s. */
const SHARED_MS = 30_000;

export class Site {
  readonly cluster: string;

  constructor(
    readonly topic: FollowedTopic,
    readonly ports: ClassicTopics,
    readonly replicators: ReplicatorStore | undefined,
    private readonly options: WatchOptions,
  ) {
    this.cluster = topic.cluster;
  }

  get view(): ClusterView | undefined {
    return this.options.follower()?.roles.views.find(({ cluster }) => cluster === this.cluster);
  }

  /** The recent cursors of the follower. They can lack a partition that does not answer. */
  get shared(): Cursors | undefined {
    const { partitions, failure, askedAtMs: atMs = 0 } = this.view ?? {};
    const isRecent = failure === undefined && this.options.clock.now() - atMs <= SHARED_MS;
    return isRecent && partitions !== undefined ? { partitions, atMs } : undefined;
  }

  fetch(): Promise<Cursors> {
    const { turns, clock, signal } = this.options;
    return turns('cursors', this.cluster).run(async () => {
      signal.throwIfAborted();
      const atMs = clock.now();
      try {
        return { partitions: await this.topic.partitions(), atMs };
      } catch (error) {
        if ((await this.topic.subscriptions()) !== undefined) throw error;
        return { partitions: new Map(), atMs };
      }
    });
  }

  /** Runs a procedure on this cluster and `others`. Each must have fetched its cursors before. */
  async read<Result>(partition: number, reading: Reading<Result>, ...others: Site[]): Promise<Result | undefined> {
    const { turns, signal } = this.options;
    const topics = [this, ...others].map(({ topic }) => topic);
    const run = () =>
      signal.aborted ? Promise.resolve([]) : runReadings(topics, partition, [reading], { signal, isImpatient: true });
    return (await turns('entries', ...topics.map(({ cluster }) => cluster)).run<Result[]>(run))[0];
  }
}
