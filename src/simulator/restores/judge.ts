/** Judges a world with restores by what the two topics hold at its end, and by what the replicator has reported. */
import type { MemoryTopic } from '../../adapters/memory/index.js';
import { parseEntry, readBatch } from '../../core/entry/index.js';
import { messageOf } from '../../core/errors.js';
import { hasReached } from '../../core/replication/index.js';
import type { CursorRecord, RemoteSupport, StoredEntry } from '../../ports/index.js';
import type { ReplicatorEvent } from '../../runtime/index.js';

interface JudgedWorld {
  readonly topics: readonly [source: MemoryTopic, remote: MemoryTopic];
  nowMs(): number;
  count(what: string): void;
  broken(message: string): void;
}

/** Two restores are at least this far apart, in milliseconds, so that the first one is noticed before the second. */
export const APART_MS = 75_000;

export class RestoreJudge {
  /** The key of each message, by its number. */
  private readonly keys: string[] = [];
  /** The entries that the source has deleted after they were acknowledged. */
  private deleted: readonly (StoredEntry & { readonly segmentId: number })[] = [];
  /** The messages that a remote with dedup windows may store twice, because a backup had them as not acknowledged. */
  private readonly repeatable = new Set<number>();
  /** The messages that the source had deleted when a loss was reported. */
  private readonly lostOnce = new Set<number>();
  /** By segment: the messages below this number were written before a restore that looks like the segment's first start. */
  private readonly beforeFirstStart = new Map<number, number>();
  private restoredAtMs: number | undefined;
  private isRemoteRestored = false;
  private hasCrashed = false;

  constructor(
    private readonly world: JudgedWorld,
    private readonly dedup: RemoteSupport['dedup'],
  ) {}

  newPayload(key: string): Uint8Array {
    return new TextEncoder().encode(String(this.keys.push(key) - 1));
  }

  crashed(): void {
    this.hasCrashed = true;
  }

  /** A segment that is older than the cursors and has none starts as if for the first time. Its deleted entries need no report. */
  cursorsRestored(records: ReadonlyMap<number, CursorRecord>): void {
    const firstNew = Math.min(...[...records.values()].flatMap(({ firstNewSegmentId }) => firstNewSegmentId ?? []));
    for (const id of this.world.topics[0].layout.segments.keys()) {
      if (id < firstNew && !records.has(id)) this.beforeFirstStart.set(id, this.keys.length);
    }
  }

  trimmed(segmentId: number, entries: readonly StoredEntry[]): void {
    this.deleted = [...this.deleted, ...entries.map((entry) => ({ ...entry, segmentId }))];
  }

  isSeparate(): boolean {
    return this.world.nowMs() - (this.restoredAtMs ?? Number.NEGATIVE_INFINITY) >= APART_MS;
  }

  /** Returns the function to call when this backup is restored. */
  backedUp(topic: MemoryTopic): () => void {
    const [source] = this.world.topics;
    const { deleted } = this;
    const unacknowledged = [...source.layout.segments.keys()].flatMap((id) =>
      source.entries(id).slice(source.entries(id).length - source.backlog(id, 'b')),
    );
    return () => {
      this.restoredAtMs = this.world.nowMs();
      this.isRemoteRestored ||= topic !== source;
      if (topic !== source) return;
      this.deleted = deleted;
      for (const number of unacknowledged.flatMap(numbersIn)) this.repeatable.add(number);
    };
  }

  heard(event: ReplicatorEvent): void {
    const { world } = this;
    if (event.type === 'failed' && !event.willRetry) world.broken(`error: ${messageOf(event.error)}`);
    if (event.type === 'stoppedBy' && event.reason !== 'fenced') world.broken(`progress: ${event.message}`);
    if (event.type === 'lostAtSource' && !this.isRemoteRestored) world.broken('reports: a loss that did not happen');
    if (event.type === 'lostAtSource') {
      const isMeant = ({ segmentId, position }: (typeof this.deleted)[number]) =>
        segmentId === event.segmentId && !hasReached(event.from, position) && hasReached(event.to, position);
      for (const number of this.deleted.filter(isMeant).flatMap(numbersIn)) this.lostOnce.add(number);
    }
    if (event.type !== 'wentBack') return;
    world.count(`noticed ${event.side}`);
    if (this.restoredAtMs === undefined) world.broken(`reports: a step back of the ${event.side} that did not happen`);
  }

  /** Returns the first message of the source that the remote lacks, and that no reported loss covers. */
  missing(records: ReadonlyMap<number, CursorRecord>): string | undefined {
    const [source, remote] = this.world.topics;
    const copies = new Set(numbersOn(remote));
    // A restored source can bring back a message that it had deleted. It was reported as lost meanwhile, and is not sent again.
    const kept = numbersOn(source).find((number) => !copies.has(number) && !this.lostOnce.has(number));
    if (kept !== undefined) return `loss: the remote lacks message ${kept}, which the source has`;
    const lost = this.deleted.find(({ segmentId, position, bytes }) => {
      const { losses = [] } = records.get(segmentId) ?? {};
      const isReported = losses.some(({ from, to }) => !hasReached(from, position) && hasReached(to, position));
      const isOwed = (number: number) => number >= (this.beforeFirstStart.get(segmentId) ?? 0) && !copies.has(number);
      return !isReported && numbersIn({ position, bytes }).some(isOwed);
    });
    return lost && `reports: message ${numbersIn(lost)[0]} is lost without a report`;
  }

  /** Returns the first copy that is out of order, or is stored twice without a known cause. */
  misplaced(): string | undefined {
    const [, remote] = this.world.topics;
    const hasMerge = [...remote.layout.segments.values()].some(({ parentIds }) => parentIds.length > 1);
    // A merge keeps the lowest watermark, so entries after the cursor can arrive again.
    const mayRepeatAll = this.dedup === 'window' && hasMerge && (this.hasCrashed || this.restoredAtMs !== undefined);
    const seen = new Set<number>();
    const last = new Map<string | undefined, number>();
    for (const number of numbersOn(remote)) {
      const mayRepeat = mayRepeatAll || (this.dedup === 'window' && this.repeatable.has(number));
      if (seen.has(number) && !mayRepeat) return `duplicates: the remote has message ${number} twice`;
      if (seen.has(number)) {
        this.world.count('storedTwice');
        continue;
      }
      const key = this.keys[number];
      if (number < (last.get(key) ?? -1)) return `order: message ${number} arrives after a later one of ${key}`;
      seen.add(number);
      last.set(key, number);
    }
    return undefined;
  }
}

/** The messages of a topic, in an order in which consumers can get them: a segment has a higher id than its parents. */
function numbersOn(topic: MemoryTopic): number[] {
  const ids = [...topic.layout.segments.keys()].sort((a, b) => a - b);
  return ids.flatMap((id) => topic.entries(id).flatMap(numbersIn));
}

function numbersIn({ bytes }: StoredEntry): number[] {
  const entry = parseEntry(bytes);
  const { markerType, numMessagesInBatch } = entry.metadata;
  if (markerType !== undefined) return [];
  const messages = numMessagesInBatch === undefined ? [entry] : readBatch(entry, {});
  return messages.map(({ payload }) => Number(new TextDecoder().decode(payload)));
}
