/** A subscription on a simulated topic. Any message of a batch can be acknowledged alone. */
import {
  formatSourcePosition,
  parseEntry,
  readBatch,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import type {
  Acknowledgement,
  DeliveredEntry,
  LockedSubscription,
  StoredEntry,
} from '../../../../src/supervisor/ports/index.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import type { Topic } from './topic.js';

/** The bit mask of an entry whose messages are all unacknowledged. No simulated batch has more than 64 messages. */
const ALL = -1n;

interface Delivery {
  readonly segmentId: number;
  readonly entry: StoredEntry;
  /** Identifiers of the messages in the entry. All copies of a message have the same identifier. */
  readonly names: readonly string[];
  readonly left: readonly string[];
}

export class Subscription implements LockedSubscription {
  /** A bit for each message of an entry, which is set while the message is not acknowledged. */
  private readonly bits = new Map<StoredEntry, bigint>();
  private readonly names = new Map<StoredEntry, readonly string[]>();

  constructor(
    private readonly world: ReplicationWorld,
    readonly topic: Topic,
    /** Simulates the latency of a call to the broker. Throws to interrupt the subscription transfer. */
    private readonly call: () => Promise<void>,
  ) {}

  get cluster(): string {
    return this.topic.cluster;
  }

  async ends(): Promise<ReadonlyMap<number, SourcePosition>> {
    await this.call();
    const ends = new Map<number, SourcePosition>();
    for (const [id, { lastPosition }] of this.topic.logs) if (lastPosition !== undefined) ends.set(id, lastPosition);
    return ends;
  }

  async read(visit: (segmentId: number, entry: DeliveredEntry) => void): Promise<void> {
    await this.call();
    for (const { segmentId, entry, left } of this.deliveries()) {
      const bits = this.bits.get(entry);
      if (left.length > 0) visit(segmentId, bits === undefined ? entry : { ...entry, ackSet: [bits] });
    }
  }

  async acknowledge(segmentId: number, acknowledgement: Acknowledgement): Promise<void> {
    await this.call();
    this.apply(segmentId, acknowledgement);
  }

  apply(segmentId: number, { upTo, entries }: Acknowledgement): void {
    const log = this.topic.logs.get(segmentId);
    for (const entry of log?.entries.slice(0, log.indexAfter(upTo)) ?? []) this.keep(entry, 0n);
    for (const { position, ackSet: [bits = 0n] = [] } of entries) {
      const entry = log?.entries[log.indexAfter(position) - 1];
      if (entry !== undefined) this.keep(entry, bits);
    }
  }

  /** Acknowledges all messages of an entry, except those whose bit is set in the mask `bits`. */
  keep(entry: StoredEntry, bits: bigint): void {
    this.bits.set(entry, (this.bits.get(entry) ?? ALL) & bits);
  }

  /** The bit mask of the unacknowledged messages of an entry; undefined if none was acknowledged. */
  maskOf(entry: StoredEntry): bigint | undefined {
    return this.bits.get(entry);
  }

  async close(): Promise<void> {}

  deliveries(): readonly Delivery[] {
    return [...this.topic.logs].flatMap(([segmentId, { entries }]) =>
      entries.map((entry) => {
        const names = this.names.get(entry) ?? this.namesIn(entry);
        this.names.set(entry, names);
        const bits = this.bits.get(entry) ?? ALL;
        return { segmentId, entry, names, left: names.filter((_, index) => (bits >> BigInt(index)) & 1n) };
      }),
    );
  }

  private namesIn({ position, bytes }: StoredEntry): readonly string[] {
    const { world, cluster } = this;
    const entry = parseEntry(bytes);
    const { numMessagesInBatch, encrypted, markerType, publishTimeMs, chunk } = entry.metadata;
    if (markerType !== undefined) return [];
    if (chunk !== undefined) return [`chunked ${Buffer.from(entry.payload).toString().split('/')[0]}`];
    if (numMessagesInBatch !== undefined && !encrypted) {
      return readBatch(entry, world.codecs).map(({ payload }) => Buffer.from(payload).toString().trimEnd());
    }
    const original = world.truth.copyAt(cluster, position) ?? { cluster, position };
    // Identify a message by position and publish time, because a rebuilt cluster reuses positions.
    const name = `${original.cluster} ${formatSourcePosition(original.position)} of ${publishTimeMs}`;
    return Array.from({ length: numMessagesInBatch ?? 1 }, (_, index) => `${name} ${index}`);
  }
}

/** The bit mask of the messages of an entry that are not consumed. */
export function bitsOf(names: readonly string[], consumed: ReadonlySet<string>): bigint {
  return names.reduce((bits, name, index) => (consumed.has(name) ? bits : bits | (1n << BigInt(index))), 0n);
}

/** The acknowledged and the unacknowledged messages on a cluster. A message that is stored twice can be in both sets. */
export function namesOn(subscription: Subscription) {
  const [acknowledged, unacknowledged] = [new Set<string>(), new Set<string>()];
  for (const { names, left } of subscription.deliveries()) {
    for (const name of names) (left.includes(name) ? unacknowledged : acknowledged).add(name);
  }
  return { acknowledged, left: unacknowledged };
}
