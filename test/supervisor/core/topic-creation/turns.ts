/** A test scheduler for topic creators. It suspends their admin requests, so that a test controls the order of execution. */

import { createTopicCreator, type ReplicatorRun, type TopicCreator } from 'isthmus';
import { newCounters } from '../../../../src/supervisor/core/replication/index.js';
import type { Creation, CreationPolicy } from '../../../../src/supervisor/core/topic-creation/index.js';
import type { CreationResult, TopicAttributes, TopicName } from '../../../../src/supervisor/ports/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { type AdminCall, type AdminFault, MemoryTopicAdmins } from '../../../support/memory-topic-admins.js';

export const topic: TopicName = { tenant: 'public', namespace: 'default', name: 'orders' };
export const ISTHMUS = 'isthmus';

/** Creates a topic on a cluster, as an operator would. `name` defaults to the topic under test. */
export function createOn(
  admins: MemoryTopicAdmins,
  cluster: string,
  creation: Creation,
  { attributes, name = topic.name }: { readonly attributes?: TopicAttributes; readonly name?: string } = {},
): Promise<CreationResult> {
  const { signal } = new AbortController();
  return admins.admin(cluster, 'operator').create({ ...topic, name }, creation, signal, attributes);
}
export const PLAIN: Creation = { type: 'createPlain' };
export const partitioned = (partitions: number): Creation => ({ type: 'createPartitioned', partitions });
export const scalable = (starts: readonly number[]): Creation => {
  return { type: 'createScalable', starts, segments: starts.length };
};

/** Returns the topic creation requests that isthmus sent, excluding those of simulated operators. */
export function creationsOf({ calls }: MemoryTopicAdmins): string[] {
  return calls.flatMap(({ caller, creates, call }) => (caller === ISTHMUS && creates ? [call] : []));
}

/** A replicator that does nothing except report its state. */
export class IdleReplicator {
  state: 'idle' | 'running' | 'stopped' = 'idle';

  constructor(
    readonly remote: string,
    readonly run: ReplicatorRun,
  ) {}

  start(): void {
    if (this.state !== 'idle') throw new Error('a replicator can be started only once');
    this.state = 'running';
  }

  async stop(): Promise<void> {
    this.state = 'stopped';
  }

  status() {
    return { remote: this.remote, state: this.state, segments: [], counters: newCounters(), pinnedSegments: [] };
  }
}

export class Turns {
  readonly clock = new HandClock();
  readonly admins: MemoryTopicAdmins;
  readonly replicators: IdleReplicator[] = [];
  readonly creators = new Map<string, TopicCreator>();
  private readonly waiting: (() => void)[] = [];

  constructor(fault: (call: AdminCall) => AdminFault | undefined = () => undefined) {
    const turn = async (call: AdminCall): Promise<AdminFault | undefined> => {
      if (call.caller === ISTHMUS) await new Promise<void>((resolve) => this.waiting.push(resolve));
      return call.caller === ISTHMUS ? fault(call) : undefined;
    };
    this.admins = new MemoryTopicAdmins({ before: turn, after: turn });
    for (const cluster of ['a', 'b']) this.admins.addNamespace(cluster, topic);
  }

  /** Starts a topic creator, with `from` as its local cluster and `to` as its remote cluster. */
  startCreator(from: string, to: string, policy: CreationPolicy): TopicCreator {
    const creator = createTopicCreator(
      {
        local: () => this.admins.admin(from, ISTHMUS),
        remote: () => this.admins.admin(to, ISTHMUS),
        replicator: (run) => {
          const replicator = new IdleReplicator(to, run);
          this.replicators.push(replicator);
          return replicator;
        },
        clock: this.clock,
        random: { next: () => 0.5 },
      },
      { topic, cluster: to, policy },
    );
    this.creators.set(`${from} to ${to}`, creator);
    creator.start();
    return creator;
  }

  running(to: string): number {
    return this.replicators.filter(({ remote, state }) => remote === to && state === 'running').length;
  }

  /** Runs one randomly chosen pending admin request. If none is pending, advances the clock. */
  async step(drawn: number): Promise<void> {
    const [next] = this.waiting.splice(drawn % Math.max(1, this.waiting.length), 1);
    if (next === undefined) this.passTime();
    else next();
    await settled();
  }

  passTime(): void {
    const next = Math.min(...this.clock.awaited);
    if (Number.isFinite(next)) this.clock.advance(Math.max(0, next - this.clock.now()));
  }

  async toTheEnd(steps = 100): Promise<void> {
    for (let i = 0; i < steps; i++) await this.step(0);
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.creators.values(), (creator) => creator.stop()));
  }
}

/** Waits until the callbacks of all resolved promises have run. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
