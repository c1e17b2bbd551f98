/** The stored state of a simulated cluster: its topics, its lease, its policies and its pauses. */
import type { Layout } from '../../../../src/modules/layout/index.js';
import { Notifier } from '../../../../src/platform/index.js';
import type { ExchangeHandler, ProcessNotice } from '../../../../src/supervisor/ports/index.js';
import type { Process } from '../../../../src/testing/simulator/process.js';
import { CLUSTERS, type Stage } from './stage.js';
import { StoredTopic } from './stored-topic.js';

export interface Lease {
  readonly process: Process;
  readonly term: number;
  readonly ended: Promise<string>;
  readonly end: (reason: string) => void;
  /** Answers the layout requests of other clusters. */
  handler?: ExchangeHandler | undefined;
}

export class SimulatedCluster {
  readonly topics = new Map<string, StoredTopic>();
  /** Wakes when a topic, a layout, a pause or the lease changes, or when the watches of topics end. */
  readonly changes = new Notifier();
  /** The directions to this cluster that operators have paused. */
  readonly pauses = new Set<string>();
  /** The policy `replication_clusters` of every namespace. */
  policy: readonly string[] = CLUSTERS;
  /** Rises each time the cluster ends all watches of topics. */
  watchEpoch = 0;
  /** The last notice of each process. */
  readonly notices = new Map<string, ProcessNotice & { readonly atMs: number }>();
  lease: Lease | undefined;
  private term = 0;

  constructor(
    readonly name: string,
    private readonly stage: Stage,
  ) {}

  create(topic: string, layout: Layout): void {
    this.topics.set(topic, new StoredTopic(this.name, layout));
    this.changes.wake();
  }

  delete(topic: string): void {
    const stored = this.topics.get(topic);
    if (stored !== undefined) stored.isDeleted = true;
    this.topics.delete(topic);
    this.changes.wake();
  }

  /** Gives the lease to a process, unless another one has it. */
  acquire(process: Process): Lease | undefined {
    if (this.lease !== undefined || !process.isAlive) return undefined;
    const { promise: ended, resolve: end } = Promise.withResolvers<string>();
    const lease = { process, term: ++this.term, ended, end };
    this.lease = lease;
    process.onDeath.push(() => this.stage.clock.schedule(process.noticedInMs(), () => this.release(lease)));
    return lease;
  }

  release(lease: Lease): void {
    if (this.lease !== lease) return;
    this.lease = undefined;
    this.changes.wake();
  }

  /** Takes the lease from its holder, which learns of it later. */
  revoke(): void {
    const { lease } = this;
    if (lease === undefined) return;
    lease.process.later(() => lease.end('the lease has expired'));
    this.release(lease);
  }
}
