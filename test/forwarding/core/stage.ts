/** A sharded topic and a sharded store in memory, in virtual time, for the tests of both loops. */

import {
  admitSpan,
  admitSpans,
  type ForwardingReport,
  forwardTopic,
  type HashRange,
  hashKey,
  inheritWindows,
  type ShardStatus,
  type SourceWindow,
  type SpanOffer,
  type TopicShard,
} from 'isthmus/forwarding';
import { cutRange, equalRanges, FULL_RANGE, overlaps } from '../../../src/modules/ring/index.js';
import { VirtualTime } from '../../support/virtual-time.js';

/** The ids rise in the order of production, across all shards. */
export interface Row {
  readonly key: number;
  readonly id: number;
  readonly position: number;
}

export const KEYS = Array.from({ length: 97 }, (_, key) => key);
const HASHES = KEYS.map((key) => hashKey(`k${key}`) >>> 16);
export const hashOf = ({ key }: Pick<Row, 'key'>) => HASHES[key] as number;
export const evenCuts = (count: number) => Array.from({ length: count - 1 }, (_, i) => (0x10000 / count) * (i + 1));

export class Store {
  readonly hashOf = hashOf;
  readonly positionOf = ({ position }: Row) => position;
  partitions: number | undefined;
  nowMs = 0;
  writtenWindows = 0;
  data = {
    rows: [] as (Row & { segmentId: number })[],
    segments: [] as { segmentId: number; range: HashRange; windows: Map<string, SourceWindow> }[],
  };
  private nextId = 0;

  /** `cut` has the boundaries of the segments, or is a number of partitions. */
  constructor(cut: readonly number[] | number) {
    this.partitions = typeof cut === 'number' ? cut : undefined;
    this.change(typeof cut === 'number' ? evenCuts(16) : cut);
  }

  async layout() {
    const { partitions, data } = this;
    return partitions ? { partitions } : data.segments.map(({ segmentId, range }) => ({ segmentId, range }));
  }

  async storeSpans(segmentId: number, offers: readonly SpanOffer<Row>[], sources: readonly string[]) {
    return this.write(segmentId, offers, sources);
  }

  write(segmentId: number, offers: readonly SpanOffer<Row>[], sources: readonly string[]) {
    const segment = this.data.segments.find((one) => one.segmentId === segmentId);
    if (segment === undefined) return 'sealed' as const;
    const before = sources.flatMap((source) => segment.windows.get(source) ?? []);
    const { batches, windows, answers } = admitSpans(offers, before, this);
    for (const { records } of batches) for (const row of records) this.data.rows.push({ ...row, segmentId });
    for (const window of windows) segment.windows.set(window.source, window);
    this.writtenWindows += windows.length;
    return answers;
  }

  async storeSpan(offer: SpanOffer<Row>) {
    const { segmentId, source } = offer;
    const segment = this.data.segments.find((one) => one.segmentId === segmentId);
    if (segment === undefined) return 'sealed' as const;
    const { records = [], window, answer } = admitSpan(offer, segment.windows.get(source), this);
    for (const row of records) this.data.rows.push({ ...row, segmentId });
    segment.windows.set(source, window);
    return answer;
  }

  /** Deletes the segments that these boundaries lack, and creates the others. */
  change(boundaries: readonly number[]): void {
    const before = this.data.segments;
    this.data.segments = cutRange(FULL_RANGE, boundaries).map((range) => {
      const parents = before
        .filter((one) => overlaps(one.range, range))
        .flatMap(({ windows }) => [...windows.values()]);
      const inherit = () => new Map(inheritWindows(parents, range).map((window) => [window.source, window]));
      return (
        before.find((one) => equalRanges(one.range, range)) ?? { segmentId: this.nextId++, range, windows: inherit() }
      );
    });
  }

  /** Returns a function that restores the present state of the store, or of one segment if it exists both now and then. */
  backUp(): (segmentId?: number) => void {
    const copyOf = ({ rows, segments }: Store['data']) => ({
      rows: [...rows],
      segments: segments.map((one) => ({ ...one, windows: new Map(one.windows) })),
    });
    const backup = copyOf(this.data);
    return (segmentId) => {
      const old = copyOf(backup);
      const isChosen = (one: { segmentId: number }) => one.segmentId === segmentId;
      const segment = old.segments.find(isChosen);
      if (segmentId === undefined) this.data = old;
      else if (segment !== undefined && this.data.segments.some(isChosen)) {
        this.data = {
          rows: [...this.data.rows.filter((row) => !isChosen(row)), ...old.rows.filter(isChosen)],
          segments: this.data.segments.map((one) => (isChosen(one) ? segment : one)),
        };
      }
    };
  }

  forget(source: string): void {
    for (const { windows } of this.data.segments) windows.delete(source);
  }
}

export interface Log {
  readonly source: string;
  readonly sourceRange: HashRange;
  sourcePartitions?: number | undefined;
  parents: Log[];
  readonly rows: Row[];
  /** The rows before this index are deleted. */
  first: number;
  isSealed: boolean;
}

export class Topic {
  readonly logs: Log[] = [];
  count = 0;

  /** `cut` has the boundaries of the shards, or is a number of partitions. */
  constructor(cut: readonly number[] | number) {
    if (typeof cut === 'number') this.grow(cut);
    else this.change(cut);
  }

  grow(partitions: number): void {
    for (let at = this.logs.length; at < partitions; at++) this.add({ start: at, end: at }, []);
    for (const log of this.logs) log.sourcePartitions = partitions;
  }

  change(boundaries: readonly number[]): void {
    const open = this.logs.filter(({ isSealed }) => !isSealed);
    const ranges = cutRange(FULL_RANGE, boundaries);
    for (const log of open) log.isSealed = !ranges.some((range) => equalRanges(range, log.sourceRange));
    for (const range of ranges.filter((one) => !open.some((log) => equalRanges(one, log.sourceRange)))) {
      const parents = open.filter((log) => overlaps(log.sourceRange, range));
      this.add(range, parents);
    }
  }

  /** Appends each row to the shard of its key, or to this one. */
  produce(count: number, to?: Log): void {
    this.produceKeys(count, KEYS, to);
  }

  /** Like `produce`, with only these keys. Without keys, it appends nothing. */
  produceKeys(count: number, keys: readonly number[], to?: Log): void {
    for (const end = this.count + count; this.count < end && keys.length > 0; this.count++) {
      const key = keys[this.count % keys.length] as number;
      const { rows } = to ?? this.logOf(key);
      rows.push({ key, id: this.count, position: rows.length });
    }
  }

  logOf(key: number): Log {
    const place = this.logs[0]?.sourcePartitions ? hashOf({ key }) % this.logs.length : hashOf({ key });
    return this.logs.findLast(({ sourceRange: { start, end } }) => start <= place && place <= end) as Log;
  }

  private add(sourceRange: HashRange, parents: Log[]): void {
    this.logs.push({ source: `s${this.logs.length}`, sourceRange, parents, rows: [], first: 0, isSealed: false });
  }
}

/** Reads ten rows at a time, of 1,000 bytes each. */
export function shardOf(log: Log, more: Partial<TopicShard<Row>> = {}) {
  const { source, sourceRange, sourcePartitions, parents, rows } = log;
  return {
    ...{ source, sourceRange, sourcePartitions, parents, cursor: { startAfter: -1 } },
    lastPosition: async () => rows.length - 1,
    async read(after: bigint) {
      const next = Number(after) + 1;
      if (next < log.first) return 'trimmed';
      const records = rows.slice(next, next + 10);
      return { records, bytes: 1_000 * records.length, ended: log.isSealed && next + 10 >= rows.length };
    },
    ...more,
  } satisfies TopicShard<Row>;
}

/** Counts the rows that are missing, stored twice, or stored after a later one of their key. */
export function faultsOf(rows: readonly Row[], count: number) {
  const ids = new Set<number>();
  const lastOf = new Map<number, number>();
  let reordered = 0;
  for (const { id, key } of rows) {
    if (!ids.has(id) && id < (lastOf.get(key) ?? -1)) reordered++;
    ids.add(id);
    lastOf.set(key, id);
  }
  return { lost: count - ids.size, doubled: rows.length - ids.size, reordered };
}

export const EXACT = { lost: 0, doubled: 0, reordered: 0 };

export function stageOf(from: readonly number[] | number, to: readonly number[] | number) {
  const time = new VirtualTime();
  const topic = new Topic(from);
  const store = new Store(to);
  const reports: ForwardingReport[] = [];
  const onError = (report: ForwardingReport) => void reports.push(report);
  return {
    ...{ time, topic, store, reports, onError },
    log: (index: number) => topic.logs[index] as Log,
    pass: (ms: number) => time.run(time.wait(ms)),
    faults: () => faultsOf(store.data.rows, topic.count),
    /** Each different report once, as its code and source. */
    heard: () => [...new Set(reports.map(({ code, source }) => `${code} ${source}`))],
    start(shards: () => readonly TopicShard<Row>[] = () => topic.logs.map((log) => shardOf(log)), options = {}) {
      const signal = { aborted: false };
      const onStatus = (status: readonly ShardStatus[]) => {
        sender.status = status;
      };
      const done = forwardTopic(shards, store, { wait: time.wait, signal, onError, onStatus, ...options });
      const sender = {
        signal,
        done,
        status: [] as readonly ShardStatus[],
        states: () => sender.status.map(({ state }) => state),
      };
      return sender;
    },
  };
}
