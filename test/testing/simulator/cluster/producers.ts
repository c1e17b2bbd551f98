/**
 * The local producers of one simulated cluster. They write every kind of entry that a replicator can find, always into the
 * segment that the layout has for the key.
 */
import {
  batchMessage,
  type EntryBuffers,
  encodeBatch,
  encodeMessage,
  joinBuffers,
  type OuterFields,
  PARTITION_PROPERTY,
  SOURCE_POSITION_PROPERTY,
} from '../../../../src/modules/entry/index.js';
import { findActiveSegment, isLegacy, type Segment } from '../../../../src/modules/layout/index.js';
import { bucketIndex, classicPartition, contains, hashKey } from '../../../../src/modules/ring/index.js';
import type { Message, SourceEntry } from '../checks/truth.js';
import type { World } from '../link/direction.js';
import { isClassic } from './classic-layouts.js';
import type { SegmentLog } from './log.js';
import type { Topic } from './topic.js';

/** The kinds of entries that only the source of a move gets. */
export type MoveEntryKind =
  /** A batch that an earlier replication or move has written, with the origin fields of a whole copy or of a part. */
  | 'replicatedBatch'
  /** A batch that exceeds the size limit of the destination. Each of its keys fits. */
  | 'largeBatch'
  /** A batch with an empty key, and with ordering keys that have no partition key. The clients route these differently. */
  | 'oddBatch';

export type EntryKind =
  | MoveEntryKind
  | 'single'
  /** A batch whose keys all belong to the same bucket. */
  | 'batch'
  /** A batch whose keys can belong to different buckets of one segment. */
  | 'wideBatch'
  /** A batch with keys of several buckets and no bucket range in its metadata, as older producers write it. */
  | 'unstampedBatch'
  /** A batch of keyless messages. Its metadata declares the bucket hash range [0,0]. */
  | 'unkeyedBatch'
  /**
   * A batch whose keys all have bucket hash 0. It declares the bucket hash range [0,0], just like a batch of keyless messages.
   */
  | 'zeroBatch'
  /** A batch that contains both keyed and keyless messages. */
  | 'mixedBatch'
  | 'unkeyed'
  /** A message with an ordering key. */
  | 'ordered'
  | 'orderedBatch'
  | 'encrypted'
  | 'encryptedBatch'
  /** A misrouted message: the hash of its key is outside the range of the segment that stores it. */
  | 'stray'
  /** The next chunk of a chunked message, or the first of a new one. */
  | 'chunk'
  /** The producer of the oldest unfinished chunked message dies. */
  | 'chunkDies'
  | 'marker'
  /** A message whose `replicateTo` field restricts replication to certain clusters. */
  | 'listed'
  /** An entry that was replicated from a cluster outside the simulation. */
  | 'replicated';

interface Key {
  readonly text: string;
  readonly hash: number;
  readonly orderingKey?: Uint8Array;
}

const keyOf = (text: string): Key => ({ text, hash: hashKey(text) });
const KEYS = Array.from({ length: 40 }, (_, i) => keyOf(`k${i}`));
/** The hashes of the clients differ only for keys that are long or not ASCII. */
const MOVE_KEYS = KEYS.map(({ text }, i) => keyOf(`${['', 'customer-', 'Müller ', '😀'][i % 4]}${text}`));
const LARGE_PAYLOAD_BYTES = 400;
/** Size of the key pool for most messages. It is small, so that each key has many messages and reordering is detected. */
const USUAL_KEYS = 10;
const ZERO_KEYS = ['z198787', 'z199471', 'z244742', 'z259478'].map(keyOf);
const ORDERING_KEYS = ['o1', 'o2', 'o3'].map((text) => new TextEncoder().encode(text));

/** The key of a message; empty if it has none. */
type Written = Partial<Key>;

interface BatchOptions {
  readonly encrypted?: boolean;
  readonly withOuterKey?: boolean;
  readonly fields?: Partial<OuterFields>;
  readonly payloadBytes?: number;
}

interface OpenChunks {
  /** The uuid in the entries. As in Pulsar, it repeats in each segment and on each cluster. */
  readonly storedUuid: string;
  readonly uuid: string;
  readonly key: Key;
  readonly numChunks: number;
  readonly segmentId: number;
  readonly message: Message;
  next: number;
}

const bytesOf = (text: string) => new TextEncoder().encode(text);

export class LocalProducers {
  private readonly open: OpenChunks[] = [];
  private sequenceId = 0n;
  private nextUuid = 0;
  private readonly chunkedMessages = new Map<number, number>();

  constructor(
    private readonly world: World,
    private readonly topic: Topic,
    /** The clusters to which the topic is replicated. */
    private readonly remotes: readonly string[],
  ) {}

  /** Called when the topic was deleted and created again. Forgets incomplete chunked messages. */
  recreated(): void {
    this.open.length = 0;
  }

  /** Writes one entry, unless its segment accepts no writes. The random number `pick` selects the key, size and codec. */
  write(kind: EntryKind, pick: number): SourceEntry | undefined {
    const key = this.keys[pick % USUAL_KEYS] as Key;
    const other = Math.floor(pick / USUAL_KEYS);
    const segment = this.segmentOf(kind === 'zeroBatch' ? (ZERO_KEYS[pick % ZERO_KEYS.length] as Key) : key);
    const isStamped = !isLegacy(segment);
    switch (kind) {
      case 'single':
        return this.single(segment, key, {});
      case 'batch':
        return this.batch(segment, this.neighbours(segment, key, 1 + (other % 4)), pick, isStamped);
      case 'wideBatch':
        return this.batch(segment, this.inSegment(segment, 2 + (other % 5), pick), pick, isStamped);
      case 'unstampedBatch':
        return this.batch(segment, this.inSegment(segment, 1 + (other % 5), pick), pick, false);
      case 'unkeyedBatch':
        return this.batch(segment, new Array<Written>(1 + (other % 3)).fill({}), pick, isStamped);
      case 'zeroBatch':
        return this.zeroBatch(segment, pick);
      case 'mixedBatch':
        return this.batch(segment, [key, {}, ...this.inSegment(segment, 2, pick), {}], pick, isStamped);
      case 'unkeyed':
        return this.single(segment, {}, {});
      case 'ordered': {
        const ordered = { ...key, orderingKey: picked(ORDERING_KEYS, other) };
        return this.single(this.partitionOf(ordered) ?? segment, ordered, {});
      }
      case 'orderedBatch': {
        const keys = this.inSegment(segment, 3, pick);
        return this.batch(
          segment,
          [...keys, ...keys].map((one, i) => ({ ...one, orderingKey: picked(ORDERING_KEYS, i + other) })),
          pick,
          isStamped,
        );
      }
      case 'encrypted':
        return this.single(segment, key, { encryptionKeys: [{ key: 'k', value: bytesOf('v') }] });
      case 'encryptedBatch':
        return this.batch(segment, this.neighbours(segment, key, 1 + (other % 3)), pick, isStamped, {
          encrypted: true,
        });
      case 'stray':
        return this.stray(segment, pick);
      case 'chunk':
        return this.chunk(segment, key, other);
      case 'chunkDies':
        this.open.shift();
        return undefined;
      case 'marker':
        return this.foreign(segment, { markerType: 13 });
      case 'replicated':
        if (this.world.move !== undefined) return this.single(segment, key, this.origin(other % 2));
        return this.foreign(segment, { replicatedFrom: 'elsewhere', partitionKey: key.text });
      case 'replicatedBatch':
        return this.batch(segment, this.inSegment(segment, 4, pick), pick, true, { fields: this.origin(other % 3) });
      case 'largeBatch': {
        const keys = [...new Set(this.inSegment(segment, 5, pick)), {}];
        return this.batch(segment, keys, pick, isStamped, { payloadBytes: LARGE_PAYLOAD_BYTES });
      }
      case 'oddBatch': {
        const empty = this.segmentOf(keyOf('')) === segment ? [keyOf('')] : [];
        const ordered = ORDERING_KEYS.map((orderingKey) => ({ orderingKey }));
        return this.batch(segment, [...empty, ...ordered, key, {}], pick, isStamped);
      }
      case 'listed': {
        const remotes = this.remotes.filter((_, i) => ((other >> i) & 1) === 1);
        const replicateTo = remotes.length > 0 ? remotes : ['elsewhere'];
        return this.single(segment, key, { replicateTo }, this.world.move === undefined ? remotes : undefined);
      }
    }
  }

  writeTo(segment: Segment): void {
    this.single(segment, {}, {});
  }

  private get keys(): readonly Key[] {
    return this.world.move === undefined ? KEYS : MOVE_KEYS;
  }

  /** The origin fields of a copy: from Pulsar's replicator (0), a whole one from isthmus (1), or a part from the remote (2). */
  private origin(kind: number): Partial<OuterFields> {
    if (kind === 0) return { replicatedFrom: 'elsewhere' };
    const position = `1:${this.sequenceId}`;
    if (kind === 1) return { replicatedFrom: 'elsewhere', properties: [[SOURCE_POSITION_PROPERTY, position]] };
    return {
      replicatedFrom: this.remotes[0],
      properties: [
        [PARTITION_PROPERTY, 'java:0/1'],
        [SOURCE_POSITION_PROPERTY, `${position}:65535`],
      ],
    };
  }

  private segmentOf(key: Key): Segment {
    const { layout } = this.topic;
    if (!isClassic(layout)) return findActiveSegment(layout, key.hash >>> 16);
    return this.partitionOf(key) ?? picked(layout.active, classicPartition(key.hash, layout.active.length));
  }

  /** The partition that the hash of a move demands for a message; undefined if there is no such rule. */
  private partitionOf(keys: Written): Segment | undefined {
    const { layout } = this.topic;
    const index = isClassic(layout) ? this.world.move?.partitionOf(keys, layout.active.length) : undefined;
    return index === undefined ? undefined : layout.segments.get(index);
  }

  /** Picks `size` keys that belong to a segment, possibly with repeats. */
  private inSegment(segment: Segment, size: number, pick: number): Key[] {
    const keys = this.keys.filter((key) => this.segmentOf(key) === segment);
    return keys.length === 0 ? [] : Array.from({ length: size }, (_, i) => picked(keys, pick + i * 7));
  }

  private neighbours(segment: Segment, key: Key, size: number): Key[] {
    const bucketOf = ({ hash }: Key) => bucketIndex(segment.entryBucketSplits, hash & 0xffff);
    const keys = this.keys.filter((other) => this.segmentOf(other) === segment && bucketOf(other) === bucketOf(key));
    return Array.from({ length: size }, (_, i) => (i === 0 ? key : picked(keys, i * 3 + size)));
  }

  private zeroBatch(segment: Segment, pick: number): SourceEntry | undefined {
    const keys = ZERO_KEYS.filter((key) => this.segmentOf(key) === segment);
    return this.batch(segment, [...keys, ...keys], pick, !isLegacy(segment), { withOuterKey: false });
  }

  private stray(segment: Segment, pick: number): SourceEntry | undefined {
    const key = keyOf(`stray${segment.segmentId}-${pick % 3}`);
    if (isLegacy(segment) || contains(segment.range, key.hash >>> 16)) return undefined;
    return pick % 2 === 0 ? this.single(segment, key, {}) : this.batch(segment, [key, key], pick, true);
  }

  private single(
    segment: Segment,
    key: Written,
    fields: Partial<OuterFields>,
    remotes?: readonly string[],
  ): SourceEntry | undefined {
    const log = this.logOf(segment);
    if (log === undefined) return undefined;
    const message = this.message(segment, key);
    const outer = { ...this.outer(key), ...fields };
    const buffers = encodeMessage(bytesOf(`${message.id}`), { outer, stamp: !isLegacy(segment) });
    return this.append(log, buffers, [message], { remotes });
  }

  private batch(
    segment: Segment,
    wanted: readonly Written[],
    pick: number,
    isStamped: boolean,
    { encrypted = false, withOuterKey = true, fields = {}, payloadBytes = 0 }: BatchOptions = {},
  ): SourceEntry | undefined {
    const keys = wanted.filter((key) => (this.partitionOf(key) ?? segment) === segment);
    const log = this.logOf(segment);
    if (log === undefined || keys.length === 0) return undefined;
    const messages = keys.map((key) => this.message(segment, key));
    const records = messages.map(({ id }, i) => {
      const { text, orderingKey } = keys[i] as Written;
      return batchMessage({
        payload: bytesOf(`${id}`.padEnd(payloadBytes)),
        ...(text === undefined ? {} : { partitionKey: text }),
        ...(orderingKey === undefined ? {} : { orderingKey }),
        sequenceId: this.sequenceId,
      });
    });
    const outer = {
      ...this.outer(withOuterKey ? (keys[0] as Written) : {}),
      ...fields,
      ...(encrypted ? { encryptionKeys: [{ key: 'k', value: bytesOf('v') }] } : {}),
    };
    const compression = pick % 3 === 0 && this.world.codecs.lz4 !== undefined ? 'lz4' : 'none';
    const buffers = encodeBatch(records, { outer, compression, codecs: this.world.codecs, stamp: isStamped });
    if (encrypted)
      for (let i = 0; i < buffers.payload.length; i++) buffers.payload[i] = (buffers.payload[i] as number) ^ 0x5a;
    return this.append(log, buffers, messages, {});
  }

  private chunk(segment: Segment, key: Key, pick: number): SourceEntry | undefined {
    let open = pick % 5 === 0 ? undefined : pickedOrNone(this.open, pick);
    if (open === undefined) {
      const uuid = `${this.topic.cluster}-${this.nextUuid++}`;
      const message = this.message(segment, key);
      const { segmentId } = segment;
      const count = this.chunkedMessages.get(segmentId) ?? 0;
      this.chunkedMessages.set(segmentId, count + 1);
      open = { uuid, storedUuid: `producer-${count}`, key, numChunks: 2 + (pick % 2), segmentId, message, next: 0 };
      this.open.push(open);
    }
    const { uuid, numChunks, message, segmentId } = open;
    const log = this.topic.logs.get(segmentId);
    if (log === undefined || log.sealed) {
      // The segment was sealed or deleted in the middle of a chunked message, so the producer abandons the remaining chunks.
      this.open.splice(this.open.indexOf(open), 1);
      return undefined;
    }
    const chunkId = open.next++;
    if (open.next === numChunks) this.open.splice(this.open.indexOf(open), 1);
    const chunk = { uuid, chunkId, numChunks, totalSize: 8 * numChunks };
    const outer = { ...this.outer(open.key), chunk: { ...chunk, uuid: open.storedUuid } };
    const buffers = encodeMessage(bytesOf(`${message.id}/${chunkId}`), { outer });
    return this.append(log, buffers, [message], { chunk });
  }

  /** Writes an entry that is not replicated: a marker, or a copy from another cluster. */
  private foreign(segment: Segment, fields: Partial<OuterFields>): SourceEntry | undefined {
    const log = this.logOf(segment);
    if (log === undefined) return undefined;
    const buffers = encodeMessage(bytesOf('-'), { outer: { ...this.outer({}), ...fields } });
    return this.append(log, buffers, [], {});
  }

  private logOf({ segmentId }: Segment): SegmentLog | undefined {
    const log = this.topic.logs.get(segmentId);
    return log === undefined || log.sealed ? undefined : log;
  }

  private message(segment: Segment, { text, hash = -1, orderingKey }: Written): Message {
    const { topic, world } = this;
    // The Go client takes an empty key for none.
    const isKeyed = text !== undefined && (text !== '' || world.move?.move.hash !== 'go');
    const line = isKeyed ? text : `segment ${segment.segmentId}`;
    const ordering = orderingKey === undefined ? '' : `/${Buffer.from(orderingKey)}`;
    const bucket = (orderingKey === undefined ? (text === undefined ? 0 : hash) : hashKey(orderingKey)) & 0xffff;
    return world.truth.message(`${topic.cluster}/${line}${ordering}`, hash, bucket, { text, orderingKey });
  }

  private outer({ text, orderingKey }: Written): OuterFields {
    return {
      producerName: 'p',
      sequenceId: this.sequenceId++,
      publishTimeMs: this.world.clock.nowMs,
      ...(text === undefined ? {} : { partitionKey: text }),
      ...(orderingKey === undefined ? {} : { orderingKey }),
    };
  }

  private append(
    log: SegmentLog,
    buffers: EntryBuffers,
    messages: readonly Message[],
    { remotes, chunk }: { remotes?: readonly string[] | undefined; chunk?: SourceEntry['chunk'] },
  ): SourceEntry {
    const { topic, world } = this;
    const bytes = joinBuffers(buffers);
    const position = log.append(bytes, world.random() < 0.1);
    const entry: SourceEntry = {
      cluster: topic.cluster,
      segmentId: log.segmentId,
      position,
      bytes,
      messages,
      chunk,
      publishedAtMs: world.clock.nowMs,
      remotes,
      refusedBy: new Map(),
      excused: new Map(),
      verbatim: undefined,
      isDeleted: false,
    };
    world.truth.written(entry);
    world.count('written');
    return entry;
  }
}

export function picked<T>(list: readonly T[], pick: number): T {
  return list[pick % list.length] as T;
}

function pickedOrNone<T>(list: readonly T[], pick: number): T | undefined {
  return list.length === 0 ? undefined : picked(list, pick);
}
