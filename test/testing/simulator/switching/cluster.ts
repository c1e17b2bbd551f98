/** A simulated cluster with one topic and one subscription: its producers, its layout changes and its retention. */
import { batchMessage, encodeBatch, joinBuffers } from '../../../../src/modules/entry/index.js';
import {
  createLayout,
  findActiveSegment,
  type Layout,
  mergeSegments,
  pruneSegment,
  splitSegment,
} from '../../../../src/modules/layout/index.js';
import { hashKey, segmentHash } from '../../../../src/modules/ring/index.js';
import type { CursorRecord, FailoverRecord } from '../../../../src/supervisor/ports/index.js';
import { type Message, openMessages, SimulatedSegment, type Stored } from './segment.js';

/** How the connected consumers share each segment. They are named after what a broker can tell about them. */
export interface Attachment {
  /** `cumulative`: one consumer, in order. `shared`: any order, with a visible position. `buckets`: any order, without one. */
  readonly kind: 'cumulative' | 'shared' | 'buckets';
  readonly id: string;
  /** The messages with this key are never acknowledged, because their consumer hangs. */
  readonly hangingKey: string | undefined;
}

const MAX_ACTIVE = 4;

export class SimulatedCluster {
  layout: Layout;
  readonly segments = new Map<number, SimulatedSegment>();
  /** The cursors of the replication to this cluster and the failover records, both by source cluster. */
  readonly cursors = new Map<string, Map<number, CursorRecord>>();
  readonly failovers = new Map<string, Map<string, FailoverRecord>>();
  /** The parents of each segment, also after they are pruned. */
  readonly parentIds = new Map<number, readonly number[]>();
  attachment: Attachment | undefined;
  isLocked = false;
  isLost = false;
  /** When each message was acknowledged here. */
  readonly acknowledgedAtMs = new Map<string, number>();
  /** The messages that this cluster has deleted unacknowledged, and those that replication will never bring. */
  readonly dropped = new Set<string>();
  readonly omitted = new Set<string>();
  /** The unacknowledged messages that were deleted when the topic was created again. */
  readonly forgotten = new Set<string>();
  /** The number of acknowledged messages that have come again, because the topic was created again. */
  refilled = 0;
  /** The messages that were acknowledged here before the topic was created again. */
  private readonly acknowledgedOnOldTopic = new Set<string>();
  private ledgers = 0n;

  constructor(
    readonly name: string,
    segments: number,
    /** False for a subscription that exists only on single segments. New segments lack it, and it keeps no sealed segment. */
    readonly isInherited: boolean,
    private readonly now: () => number,
  ) {
    this.layout = createLayout({ segments, nowMs: now() });
    this.change(this.layout, true);
  }

  /** The messages that consumers would get here. */
  get unacknowledged(): readonly string[] {
    return [...this.segments.values()].flatMap(({ entries }) => entries.flatMap(openMessages)).map(({ name }) => name);
  }

  get isCovered(): boolean {
    return this.layout.active.every(({ segmentId }) => this.segments.get(segmentId)?.isCovered);
  }

  /** Groups messages by the active segment of their keys. */
  private route(messages: readonly Message[]): ReadonlyMap<SimulatedSegment, readonly Message[]> {
    const groups = new Map<SimulatedSegment, readonly Message[]>();
    for (const message of messages) {
      const segment = this.segments.get(findActiveSegment(this.layout, segmentHash(hashKey(message.key))).segmentId);
      if (segment !== undefined) groups.set(segment, [...(groups.get(segment) ?? []), message]);
    }
    return groups;
  }

  publish(messages: readonly Message[], replicateTo: readonly string[]): void {
    for (const [segment, group] of this.route(messages)) {
      segment.append({ bytes: encode(group, replicateTo, this.now()), messages: group, isOriginal: true, replicateTo });
    }
  }

  acknowledge({ messages, open }: Stored, index: number): void {
    const name = messages[index]?.name;
    if (open[index] && name !== undefined) this.acknowledgedAtMs.set(name, this.now());
    open[index] = false;
  }

  /** Stores a copy. A topic that was created again is refilled, and its subscription then owes those messages again. */
  receive(segment: SimulatedSegment, copy: Omit<Stored, 'position' | 'open'>): void {
    segment.append(copy);
    for (const { name } of copy.messages) {
      if (!this.acknowledgedOnOldTopic.delete(name)) continue;
      this.acknowledgedAtMs.delete(name);
      this.refilled++;
    }
  }

  /** Splits an active segment, or merges it with the next one. */
  changeLayout(pick: number): void {
    const { layout } = this;
    const [segment, next] = layout.active.slice(pick % layout.active.length);
    const options = { nowMs: this.now() };
    if (segment === undefined) return;
    if (layout.active.length < MAX_ACTIVE && segment.range.end - segment.range.start > 0xff) {
      this.change(splitSegment(layout, segment.segmentId, options));
    } else if (next !== undefined) this.change(mergeSegments(layout, segment.segmentId, next.segmentId, options));
  }

  /** Deletes the first entries of a segment, even unacknowledged ones. */
  trim(segment: SimulatedSegment, count: number): void {
    for (const entry of segment.entries.slice(0, count)) {
      for (const { name } of openMessages(entry)) this.dropped.add(name);
      entry.open.fill(false);
    }
    segment.trimmed = Math.max(segment.trimmed, count);
  }

  prune(segment: SimulatedSegment): void {
    this.trim(segment, segment.entries.length);
    segment.isPruned = true;
    this.segments.delete(segment.segmentId);
    this.layout = pruneSegment(this.layout, segment.segmentId);
  }

  /** Deletes the topic and creates it again. An empty storage also loses the records, and gives out the same positions again. */
  recreate(segments: number, isEmptyStorage: boolean): void {
    if (isEmptyStorage) {
      this.ledgers = 0n;
      for (const records of [...this.cursors.values(), ...this.failovers.values()]) records.clear();
    }
    for (const name of this.unacknowledged) this.forgotten.add(name);
    for (const name of this.acknowledgedAtMs.keys()) this.acknowledgedOnOldTopic.add(name);
    this.segments.clear();
    this.change(createLayout({ segments, nowMs: this.now() }), true);
  }

  private change(layout: Layout, isCovered = this.isInherited): void {
    this.layout = layout;
    for (const { segmentId, parentIds } of layout.segments.values()) {
      if (this.segments.has(segmentId)) continue;
      this.parentIds.set(segmentId, parentIds);
      this.segments.set(segmentId, new SimulatedSegment(segmentId, isCovered, () => ++this.ledgers));
    }
  }
}

function encode(messages: readonly Message[], replicateTo: readonly string[], publishTimeMs: number): Uint8Array {
  const batch = messages.map(({ name, key }) => batchMessage({ payload: Buffer.from(name), partitionKey: key }));
  return joinBuffers(
    encodeBatch(batch, {
      outer: { producerName: 'app', sequenceId: 0n, publishTimeMs, replicateTo },
      compression: 'none',
      codecs: {},
    }),
  );
}
