/** A broker in its own format, in memory. It reads and stores by the id of a segment alone, as the simplest host does. */
import { createLayout, pruneSegment } from 'isthmus';
import { applyShape } from 'isthmus/core';
import { comparePositions } from 'isthmus/dedup-keys';
import { shapeOf } from 'isthmus/join-lattice';
import { planParts } from 'isthmus/re-batcher';
import {
  admitCopies,
  type BatchFormat,
  bucketHash,
  copiesBySegment,
  describeSegments,
  hashKey,
  inheritedWindows,
  type Layout,
  nextPosition,
  type ReplicationDestination,
  type ReplicationSource,
  type Segment,
  type SourcePosition,
  type StoredBatch,
  type StoredProgress,
  type StoredWindow,
  segmentHash,
} from 'isthmus/send-queue';

export interface Message {
  readonly key: string;
  readonly value: string;
  readonly origin: string;
  /** Default 10. */
  readonly bytes?: number;
}
export type Batch = readonly Message[];
export type Hashed = ReturnType<typeof hashed>;

function hashed(message: Message) {
  const hash = hashKey(message.key);
  return { ...message, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
}

export const FORMAT: BatchFormat<Batch, Hashed> = {
  decode: (batch) => batch.map(hashed),
  encode: (messages) => messages.map(({ segmentHash, bucketHash, ...message }) => message),
  sizeOf: (batch) => batch.reduce((sum, { bytes = 10 }) => sum + bytes, 0),
};

export interface Written extends StoredBatch<Batch> {
  readonly segment: Segment;
  readonly atMs: number;
}

/** A source whose reads return plain lists. */
export interface PlainSource extends ReplicationSource<Batch> {
  read(...input: Parameters<ReplicationSource<Batch>['read']>): Promise<readonly StoredBatch<Batch>[]>;
}

/** All that a backup has. */
export interface Rows {
  layout: Layout;
  readonly logs: Map<number, StoredBatch<Batch>[]>;
  /** By segment. Both stay when batches are deleted. */
  readonly lastPositions: Map<number, SourcePosition>;
  readonly deletedUpTo: Map<number, SourcePosition>;
  readonly windows: Map<string, StoredWindow>;
  readonly progress: Map<string, StoredProgress>;
  /** The messages of the pruned segments. */
  readonly consumed: Message[];
  /** All batches in the order of their writes, also the deleted batches. */
  readonly history: Written[];
}

export class Cluster {
  rows: Rows;
  /** False for a host that takes plain offsets as positions. */
  hasTimeInPositions = true;
  /** The error of the clock that gives the positions. */
  skewMs = 0;
  /** Unlike `rows.history`, this also keeps the batches that a restore has removed. */
  readonly everWritten: Written[] = [];

  constructor(
    readonly name: string,
    private readonly clock: { readonly nowMs: number },
    boundaries: readonly number[] = [],
    buckets = 1,
  ) {
    const layout = createLayout({ boundaries, buckets, nowMs: clock.nowMs });
    const ofSegments = { logs: new Map(), lastPositions: new Map(), deletedUpTo: new Map() };
    this.rows = { layout, ...ofSegments, windows: new Map(), progress: new Map(), consumed: [], history: [] };
  }

  /** Stores one batch for each segment and bucket. */
  produce(keys: readonly string[], value: string, bytes?: number): void {
    const messages = keys.map((key) =>
      hashed({ key, value, origin: this.name, ...(bytes !== undefined && { bytes }) }),
    );
    const segments = { cluster: this.name, active: this.rows.layout.active };
    for (const part of planParts(messages, { start: 0, end: 0xffff }, segments)) {
      this.append(part.segmentId, FORMAT.encode(part.messages));
    }
  }

  append(segmentId: number, data: Batch): void {
    const { range, entryBucketSplits } = this.segment(segmentId);
    const messages = data.map(hashed);
    const buckets = messages.map((one) => entryBucketSplits.filter((split) => split <= one.bucketHash).length);
    const isInRange = messages.every((one) => range.start <= one.segmentHash && one.segmentHash <= range.end);
    if (!isInRange || new Set(buckets).size > 1) throw new Error(`a batch does not fit segment ${segmentId}`);

    const nowMs = this.hasTimeInPositions ? this.clock.nowMs + this.skewMs : 0;
    const position = nextPosition(this.rows.lastPositions.get(segmentId), nowMs);
    this.rows.lastPositions.set(segmentId, position);
    const hashes = messages.map((one) => one.bucketHash);
    const stamp = { min: Math.min(...hashes), max: Math.max(...hashes) };
    const batch = { position, data, stamp, isCopy: data[0]?.origin !== this.name };
    this.log(segmentId).push(batch);
    const written = { ...batch, segment: this.segment(segmentId), atMs: this.clock.nowMs };
    this.rows.history.push(written);
    this.everWritten.push(written);
  }

  /** Retention deletes the batches for which `isDue` is true. Returns them. */
  delete(segmentId: number, isDue: (batch: StoredBatch<Batch>, index: number) => boolean): StoredBatch<Batch>[] {
    const { logs, deletedUpTo } = this.rows;
    const log = this.log(segmentId);
    const due = new Set(log.filter(isDue));
    const kept = log.filter((batch) => !due.has(batch));
    logs.set(segmentId, kept);
    for (const { position, isCopy } of due) {
      const before = deletedUpTo.get(segmentId);
      if (!isCopy && (before === undefined || comparePositions(position, before) > 0))
        deletedUpTo.set(segmentId, position);
    }
    return [...due];
  }

  log(segmentId: number): StoredBatch<Batch>[] {
    const { logs } = this.rows;
    return logs.get(segmentId) ?? (logs.set(segmentId, []).get(segmentId) as StoredBatch<Batch>[]);
  }

  segment(segmentId: number) {
    const segment = this.rows.layout.segments.get(segmentId);
    if (segment === undefined) throw new Error(`${this.name} has no segment ${segmentId}`);
    return segment;
  }

  reshape(boundaries: readonly number[], buckets = 1): void {
    const { layout: before, windows } = this.rows;
    const shape = shapeOf(createLayout({ boundaries, buckets, nowMs: 0 }));
    this.rows.layout = applyShape(before, shape, { nowMs: this.clock.nowMs });
    for (const window of inheritedWindows(before, this.rows.layout, [...windows.values()])) {
      windows.set(`${window.segmentId} ${window.producer}`, window);
    }
  }

  prune(segmentId: number): void {
    const { rows } = this;
    rows.consumed.push(...this.log(segmentId).flatMap(({ data }) => data));
    rows.layout = pruneSegment(rows.layout, segmentId);
    rows.logs.delete(segmentId);
    for (const table of [rows.windows, rows.progress]) {
      for (const key of table.keys()) if (key.startsWith(`${segmentId} `)) table.delete(key);
    }
  }

  /** Returns the function that restores this state. */
  backUp(): () => void {
    const backup = copyOf(this.rows);
    return () => {
      this.rows = copyOf(backup);
    };
  }

  /** In the order of a consumer, which finishes parents first. */
  messages(): Message[] {
    const batches = [...this.rows.layout.segments.keys()].flatMap((segmentId) => this.log(segmentId));
    return [...this.rows.consumed, ...batches.flatMap(({ data }) => data)];
  }

  /** The values of one key. */
  values(key = 'anna'): string[] {
    return this.messages().flatMap((message) => (message.key === key ? [message.value] : []));
  }

  /** The `read` of a host that names its deletions. */
  readonly readRetained: ReplicationSource<Batch>['read'] = async (segment, after, maxBatches) => {
    const deletedUpTo = this.rows.deletedUpTo.get(segment.segmentId);
    return { batches: this.#read(segment, after, maxBatches), deletedUpTo };
  };

  #read({ segmentId }: Segment, after: SourcePosition | undefined, maxBatches: number): StoredBatch<Batch>[] {
    this.segment(segmentId);
    const log = this.log(segmentId);
    const start = 1 + log.findLastIndex(({ position }) => after && comparePositions(position, after) <= 0);
    return log.slice(start, start + maxBatches);
  }

  source(to: string): PlainSource {
    return {
      cluster: this.name,
      layout: async () => this.rows.layout,
      read: async (segment, after, maxBatches) => this.#read(segment, after, maxBatches),
      loadProgress: async ({ segmentId }) => this.rows.progress.get(`${segmentId} ${to}`),
      saveProgress: async ({ segmentId }, progress) => this.rows.progress.set(`${segmentId} ${to}`, overJson(progress)),
    };
  }

  destination(): ReplicationDestination<Batch> {
    const windowOf = (segmentId: number, producer: string) =>
      this.rows.windows.get(`${segmentId} ${producer}`)?.snapshot;
    return {
      describe: async (request) =>
        overJson(await describeSegments(overJson(request), this.name, this.rows.layout, windowOf)),
      store: async (request) =>
        copiesBySegment(overJson(request)).map((copies) => {
          const { segmentId, producer } = copies;
          const segment = this.rows.layout.segments.get(segmentId);
          const state = segment && { createdAtMs: segment.createdAtMs, isSealed: segment.state === 'sealed' };
          const { batches, snapshot, response } = admitCopies(copies, state, windowOf(segmentId, producer));
          for (const batch of batches) this.append(segmentId, batch);
          if (snapshot) this.rows.windows.set(`${segmentId} ${producer}`, { segmentId, producer, snapshot });
          return response;
        }),
    };
  }
}

function copyOf(rows: Rows): Rows {
  return {
    layout: rows.layout,
    logs: new Map(Array.from(rows.logs, ([segmentId, log]) => [segmentId, [...log]])),
    lastPositions: new Map(rows.lastPositions),
    deletedUpTo: new Map(rows.deletedUpTo),
    windows: new Map(rows.windows),
    progress: new Map(rows.progress),
    consumed: [...rows.consumed],
    history: [...rows.history],
  };
}

function overJson<Value>(value: Value): Value {
  return JSON.parse(JSON.stringify(value));
}
