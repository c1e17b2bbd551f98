/** The activity around the commands of a cut-over: producers, consumers, retention, and faults of the replicator and the fence. */
import type { Acknowledgement, CutoverRecord } from '../../../../src/supervisor/ports/index.js';
import { type EntryKind, picked } from '../cluster/producers.js';
import type { Topic } from '../cluster/topic.js';
import { type HappeningType, happen } from '../worlds/replication-happenings.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import { Application } from './application.js';
import { Fence } from './fence.js';

const WRITES: readonly EntryKind[] = [
  ...(['single', 'batch', 'wideBatch', 'mixedBatch', 'orderedBatch', 'largeBatch', 'oddBatch', 'encrypted'] as const),
  ...(['listed', 'replicated', 'replicatedBatch', 'marker'] as const),
];
const DISTURBANCES = ['split', 'merge', 'rebucket', 'crash', 'cut', 'stall', 'tear', 'takeover', 'refuse'] as const;

/** The events that lose no message, so that a cut-over can succeed after them. */
export const HARMLESS: readonly HappeningType[] = [...WRITES, ...DISTURBANCES];

/** How long a fence stays away, in milliseconds. The longest time exceeds the patience of the cut-over. */
const LAPSES_MS = [0, 0, 0, 50, 50, 50, 500, 40_000];

/** With this pick, a producer continues its chunked message, or begins one of three chunks. */
const [CHUNK_PICK, CHUNKS] = [10, 3];
/** How long a producer needs for a chunked message at most, in milliseconds. The replicator waits longer for it. */
const CHUNKS_MS = 700;

export class Stage {
  readonly source: Topic;
  readonly destination: Topic;
  readonly fence: Fence;
  readonly applications: Application[];
  /** While true, the replicator and the fence have faults. */
  isRough = true;
  /** True if applications have sent to the destination since the last time that a cut-over stopped the producers. */
  isDestinationWritten = false;
  /** True while running clients cannot reach the source. */
  isCutOff = false;
  /** False if the source keeps all its entries, so that a new subscription can begin at the first one. */
  private readonly deletes: boolean;
  private readonly hasChunks: boolean;
  private chunksLeft = 0;
  private chunksUntilMs = 0;

  constructor(readonly world: ReplicationWorld) {
    this.source = world.topicAt(0);
    this.destination = world.topicAt(1);
    this.fence = new Fence(world);
    this.deletes = this.chance(0.6);
    this.hasChunks = this.chance(0.4);
    this.applications = ['first', 'second']
      .slice(0, this.oneOf([0, 1, 1, 2]))
      .map((name) => new Application(world, name));
  }

  get isDone(): boolean {
    return this.fence.record !== undefined && this.fence.record.stage !== 'fencing';
  }

  stopConsumers(): void {
    for (const application of this.applications) application.connectedTo = undefined;
  }

  chance(probability: number): boolean {
    return this.world.random() < probability;
  }

  pick(count = 100): number {
    return Math.floor(this.world.random() * count);
  }

  oneOf<T>(values: readonly T[]): T {
    return picked(values, this.pick(values.length));
  }

  /** One step of the applications and the brokers. */
  step(): void {
    const { world, fence } = this;
    if (!this.isCutOff && this.chance(0.6) && !fence.send(this.writing(), this.chance(0.3)))
      world.count('producerStopped');
    for (const application of this.applications) if (this.chance(0.3)) application.consume();
    if (!this.isRough || fence.isTerminated) return;
    if (this.chance(0.1)) happen(world, { type: this.oneOf(DISTURBANCES), at: this.pick(), pick: this.pick() });
    if (this.deletes && this.chance(0.1)) this.retain();
    if (fence.record === undefined && !this.deletes && this.chance(0.005)) {
      world.count('subscribedLate');
      this.applications.push(new Application(world, `late ${this.applications.length}`));
    }
  }

  /**
   * Lets the fence fail during a comparison. No cut-over can notice a write that leaves no trace in the last query and comes after
   * the last read of the source. So a write passes unseen only before the cursors are loaded, which a read of the source follows.
   */
  beforeCall(name: string): void {
    const { fence } = this;
    if (!this.isRough) return;
    if (name === 'compare cursors' && this.chance(0.1)) fence.leak(this.writing());
    if (!fence.holds || !this.chance(0.02)) return;
    fence.giveWay(this.oneOf(LAPSES_MS));
    fence.send(this.writing());
  }

  enter(record: CutoverRecord | undefined): void {
    const { fence, world, source } = this;
    if (fence.record === undefined) this.isDestinationWritten = false;
    fence.enter(record);
    if (fence.isTerminated) for (const segmentId of source.logs.keys()) world.seal(source, segmentId);
  }

  /** Called when a command has acknowledged messages on the destination. */
  acknowledged(application: Application, { entries }: Acknowledgement): void {
    if (entries.some(({ ackSet }) => ackSet !== undefined)) this.world.count('partlyAcknowledged');
    const skipped = application.skipped();
    if (skipped !== undefined) this.world.broken(`consumers: ${application.name} skips message ${skipped}`);
  }

  /** Starts the applications on the destination. */
  useDestination(): void {
    for (const application of this.applications) if (this.chance(0.5)) application.connect('destination');
    if (this.chance(0.5)) return;
    this.world.write(1, 'single', this.pick());
    this.isDestinationWritten = true;
  }

  /** Returns the next write of a producer of the source. */
  private writing(): () => void {
    const { world } = this;
    if (this.chunksLeft > 0 || (this.hasChunks && this.chance(0.3))) return () => this.writeChunk();
    const kind = this.oneOf(world.move?.isByNumber ? [...WRITES, 'encryptedBatch' as const] : WRITES);
    const pick = this.pick();
    return () => world.write(0, kind, pick);
  }

  /** A producer that was stopped in the middle of a message does not continue it. */
  private writeChunk(): void {
    const { world } = this;
    if (this.chunksLeft === 0 || world.clock.nowMs > this.chunksUntilMs) {
      [this.chunksLeft, this.chunksUntilMs] = [CHUNKS, world.clock.nowMs + CHUNKS_MS];
      world.write(0, 'chunkDies', 0);
    }
    this.chunksLeft--;
    world.write(0, 'chunk', CHUNK_PICK);
  }

  /** Lets the source delete the entries and the sealed segments that the move and all subscriptions have acknowledged. */
  private retain(): void {
    const { world, source, destination } = this;
    const backlog = this.applications.flatMap((one) => one.source.deliveries()).filter(({ left }) => left.length > 0);
    const { acknowledged } = source.toward(destination.cluster);
    for (const [id, log] of source.logs) {
      const unread = backlog.flatMap(({ segmentId, entry }) => (segmentId === id ? log.entries.indexOf(entry) : []));
      log.trimmed = Math.max(log.trimmed, Math.min(log.indexAfter(acknowledged.get(id)), ...unread));
    }
    if (backlog.every(({ segmentId }) => source.logs.get(segmentId)?.sealed === false)) world.prune(0);
  }
}
