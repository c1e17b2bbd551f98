/** One topic that supervisors replicate from `east` to `west`, on clusters whose calls can be refused, delayed or swallowed. */

import { hasReached, readEntry, writeEntry } from '../../../../src/modules/entry/index.js';
import { createLayout } from '../../../../src/modules/layout/index.js';
import { Notifier } from '../../../../src/platform/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type { StoredEntry } from '../../../../src/supervisor/ports/index.js';
import { acceptLosses, type Supervisor } from '../../../../src/supervisor/runtime/index.js';
import { createSupervisor } from '../../../../src/supervisor/runtime/supervisor/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { Claims } from '../link/claims.js';
import { Agent } from '../supervision/agent.js';
import type { Stage } from '../supervision/stage.js';
import { type Clusters, clustersOf, type Fault } from './ports.js';

export const TOPIC = 'shop/eu/orders';

export interface WrittenMessage {
  readonly id: number;
  readonly segmentId: number;
  readonly atMs: number;
  /** True if the source deleted the message while the destination lacked it. */
  isDropped: boolean;
  /** True if an operator has accepted its loss. */
  isAccepted?: boolean;
}

export interface HealthProcess {
  readonly agent: Agent;
  readonly supervisor: Supervisor;
  readonly startedAtMs: number;
}

export class HealthWorld implements Stage, Clusters {
  readonly timeline = new Timeline(true);
  readonly clock = this.timeline.clock;
  readonly random: () => number;
  readonly east = newTopic('east');
  readonly west = newTopic('west');
  readonly claims = new Claims();
  readonly faults = new Set<Fault>();
  readonly changes = new Notifier();
  readonly written: WrittenMessage[] = [];
  /** For each entry that the source had deleted when a throttled read returned it: its segment, and the time of that return. */
  readonly deletedInRead: { readonly segmentId: number; readonly atMs: number }[] = [];
  readonly counts = new Map<string, number>();
  readonly pauses = new Set<undefined>();
  isSourceSilent: boolean | undefined;
  /** When a process last had a problem other than a loss. */
  alarmAtMs = 0;
  private all: HealthProcess[] = [];
  private nextProcessId = 1;
  /** How many entries of each segment of `west` have been looked at, and the ids of their messages. */
  private readonly seen = new Map<number, number>();
  private readonly copies = new Set<number>();

  constructor(
    seed: number,
    /** True if several processes share the segments. */
    readonly isShared: boolean,
    private readonly onTrace?: (line: string) => void,
    private readonly maxReplicaLagMs = 0,
  ) {
    this.random = seededRandom(seed);
  }

  get processes(): readonly HealthProcess[] {
    this.all = this.all.filter(({ agent }) => agent.process.isAlive);
    return this.all;
  }

  start(): HealthProcess {
    const { maxReplicaLagMs } = this;
    const agent = new Agent(this, this.nextProcessId++);
    const supervisor = createSupervisor(
      { clusters: clustersOf(this, agent), clock: agent.clock, random: { next: this.random } },
      { topics: { [TOPIC]: { directions: [['east', 'west']] } }, codecs: {}, replicator: { maxReplicaLagMs } },
    );
    const process = { agent, supervisor, startedAtMs: this.clock.nowMs };
    this.all.push(process);
    supervisor.start();
    return process;
  }

  set(fault: Fault, isOn = true): void {
    if (isOn) this.faults.add(fault);
    else this.faults.delete(fault);
    if (isOn && (fault === 'producerRefused' || fault === 'silentLink')) this.west.disconnect();
    this.changes.wake();
  }

  pause(isPaused = true): void {
    if (isPaused) this.pauses.add(undefined);
    else this.pauses.clear();
    this.changes.wake();
  }

  /** `skewMs` is the error of the producer's clock. */
  write(count: number, skewMs = 0): void {
    const atMs = this.clock.nowMs;
    for (let i = 0; i < count; i++) {
      const id = this.written.length;
      const { segmentId } = this.east.route(Math.floor(this.random() * 65_536));
      const message = { sequenceId: BigInt(id), payload: new Uint8Array(1) };
      this.east.append(segmentId, writeEntry([message], { producerName: 'app', publishTimeMs: atMs + skewMs }));
      this.written.push({ id, segmentId, atMs, isDropped: false });
    }
  }

  /** Deletes all entries of the source, as a time to live does. */
  expire(): void {
    for (const message of this.missing()) message.isDropped = true;
    for (const segmentId of this.east.layout.segments.keys()) {
      const last = this.east.entries(segmentId).at(-1);
      if (last !== undefined) this.east.trim(segmentId, last.position, { force: true });
    }
  }

  /** Does what an operator does after a loss. */
  async acceptLosses(): Promise<void> {
    for (const message of this.missing()) message.isAccepted = true;
    await acceptLosses(this.east.cursors('west'));
  }

  /** The messages that the destination lacks, oldest first. */
  missing(): readonly WrittenMessage[] {
    for (const segmentId of this.west.layout.segments.keys()) {
      const entries = this.west.entries(segmentId);
      for (const { bytes } of entries.slice(this.seen.get(segmentId) ?? 0)) {
        for (const { sequenceId } of readEntry(bytes, {})) this.copies.add(Number(sequenceId));
      }
      this.seen.set(segmentId, entries.length);
    }
    return this.written.filter(({ id }) => !this.copies.has(id));
  }

  noteThrottled(segmentId: number, { position }: StoredEntry): void {
    const [first] = this.east.entries(segmentId);
    const isDeleted = first === undefined || !hasReached(position, first.position);
    if (isDeleted) this.deletedInRead.push({ segmentId, atMs: this.clock.nowMs });
  }

  delayMs(): number {
    return Math.floor(this.random() * 10);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  trace(line: () => string): void {
    this.onTrace?.(`${this.clock.nowMs % 1e8} ${line()}`);
  }

  check(holds: boolean, invariant: string, message: string): void {
    if (!holds) throw new BrokenInvariant(`${invariant}: ${message}`);
  }
}

function newTopic(cluster: string): MemoryTopic {
  return new MemoryTopic({ cluster, layout: createLayout({ segments: 2, buckets: 1, nowMs: 1 }) });
}
