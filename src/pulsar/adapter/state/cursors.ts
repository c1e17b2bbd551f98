/**
 * Stores how far the segments of one topic were replicated to one remote. The records are in the state topic, a compacted topic
 * on the cluster of the remote. If several segments change at once, a single record (a bundle) contains all of their changes, so
 * that either all or none of them take effect. Then each segment gets its own record, and the bundle is deleted. If the process
 * dies before that, another one finishes the work.
 */
import {
  ACCEPTED_ID,
  CURSOR_PROGRESS,
  formatCursor,
  hasCopy,
  isEarlierRecord,
  resetSessionOf,
} from '../../../supervisor/core/replication/index.js';
import type { Clock, CursorRecord, CursorStore, CursorWrite } from '../../../supervisor/ports/index.js';
import type { StateFold } from './fold.js';
import type { StateLog } from './log.js';
import { bundleKey, cursorKey, formatBundle } from './records.js';
import type { SharedWrites } from './shared-writes.js';
import { keptCopy, type OpenBundle, type StoreFold } from './store-fold.js';

/** A multi-segment cursor update that is unfinished after this time is presumed abandoned, and another process completes it. */
const BUNDLE_MS = 30_000;
const POLL_MS = 100;

type Changes = ReadonlyMap<number, CursorRecord | undefined>;

export class StateCursors implements CursorStore {
  /** Each state topic has the cursors of the directions to its cluster. */
  readonly isOnRemote = true;
  /** The single-segment cursor writes in flight. */
  private readonly singles = new Set<Promise<unknown>>();
  /** The latest multi-segment cursor write. Later cursor writes wait for this promise, to keep the writes in order. */
  private whole: Promise<unknown> = Promise.resolve();
  private bundles = 0;
  /** By segment id: the last record that this process has stored alone. */
  private readonly written = new Map<number, CursorRecord>();
  /** By segment id: the number of the connection that has carried its last write. */
  private readonly connections = new Map<number, number>();

  constructor(
    private readonly store: string,
    private readonly process: string,
    private readonly log: StateLog<CursorWrite>,
    private readonly fold: StateFold,
    private readonly clock: Clock,
    private readonly sharedWrites: SharedWrites,
  ) {}

  get shared(): CursorStore['shared'] {
    return {
      offer: (segmentId) => this.sharedWrites.offer(`${this.store}|${segmentId}`),
      isActive: () => this.sharedWrites.isActive,
      write: (segmentId, record) => this.writeSingle(segmentId, record, (key) => this.share(key, segmentId, record)),
    };
  }

  async load(): Promise<ReadonlyMap<number, CursorRecord>> {
    await this.log.sync();
    return this.present.records();
  }

  /** A write ends when it is read back, so all earlier records are known then. */
  async loadAsWritten(): Promise<ReadonlyMap<number, CursorRecord>> {
    return this.log.isFollowing ? this.present.records() : this.load();
  }

  async write(changes: Changes): Promise<CursorWrite> {
    const [only, another] = [...changes];
    if (only === undefined) return { type: 'written' };
    const [segmentId, record] = only;
    if (another !== undefined || record === undefined) return this.writeWhole(changes);
    // Serialise the cursor now, because the caller may mutate it before the asynchronous write runs.
    const value = formatCursor(record);
    return this.writeSingle(segmentId, keptCopy(record), (key) => this.log.append(key, value));
  }

  private get present(): StoreFold {
    return this.fold.store(this.store);
  }

  private async writeSingle(
    segmentId: number,
    record: CursorRecord,
    append: (key: string) => Promise<CursorWrite>,
  ): Promise<CursorWrite> {
    const { session } = record;
    const before = this.whole;
    const writing = (async () => {
      await before;
      if (!this.log.isFollowing) await this.log.sync();
      this.checkLastWrite(segmentId, record);
      this.checkConnection(segmentId, record);
      const verdict = await append(cursorKey(this.store, segmentId, session));
      if (verdict.type === 'written') this.written.set(segmentId, record);
      this.sweep(segmentId);
      return verdict;
    })();
    this.singles.add(writing);
    return writing.finally(() => this.singles.delete(writing));
  }

  private async share(key: string, segmentId: number, record: CursorRecord): Promise<CursorWrite> {
    await this.sharedWrites.add(key, CURSOR_PROGRESS.format(record) as object);
    const stored = this.present.records().get(segmentId);
    if (stored !== undefined && stored.session > record.session) return { type: 'fenced', session: stored.session };
    if (isEarlierRecord(stored, record)) throw new Error('the state topic lacks the cursor that was to be advanced');
    return { type: 'written' };
  }

  /** A state topic goes back in time together with the copies. A further write of the same session would hide that. */
  private checkLastWrite(segmentId: number, record: CursorRecord): void {
    // That record names no copy, and always has the same session.
    if (segmentId === ACCEPTED_ID) return;
    const [last, { session }] = [this.written.get(segmentId), record];
    // A record from before the last write hides nothing. It is made from the stored one, to close the cursor of a deleted segment.
    if (last !== undefined && isEarlierRecord(record, last)) return;
    const records = last?.session === session ? this.present.records() : undefined;
    if (last === undefined || records === undefined || session < resetSessionOf(records)) return;
    // The cursor of a deleted segment is closed again if its end, or all of it, is lost. Otherwise its direction would be blocked.
    if (record.drained && (last.drained || !records.has(segmentId))) return;
    if (isEarlierRecord(records.get(segmentId), last)) throw new Error('the state topic has lost a stored cursor');
  }

  /**
   * A restore may have removed the cursor that a new session has loaded, or only the copies since the last write. After a failed
   * write, the replicator looks for both.
   */
  private checkConnection(segmentId: number, { session, lastCopies = [] }: CursorRecord): void {
    const [last, connection] = [this.written.get(segmentId), this.connections.get(segmentId)];
    const { resets } = this.fold;
    this.connections.set(segmentId, resets);
    if (connection === resets) return;
    const isOnOldConnection = ([id, claim]: [number, CursorRecord]) =>
      claim.session === session && this.connections.get(id) !== resets;
    const isDoubted =
      last?.session === session
        ? lastCopies.some((copy) => !hasCopy(last, copy))
        : [...this.written].some(isOnOldConnection);
    if (isDoubted) throw new Error('the state topic has a new connection, so the latest cursor is checked first');
  }

  private writeWhole(changes: Changes): Promise<CursorWrite> {
    for (const segmentId of changes.keys()) this.written.delete(segmentId);
    const puts = new Map<number, CursorRecord>();
    const removed: number[] = [];
    for (const [segmentId, record] of changes) {
      if (record === undefined) removed.push(segmentId);
      else puts.set(segmentId, record);
    }
    // Serialise the cursors now, because the caller may mutate them before the asynchronous write runs.
    const value = formatBundle({ puts, removed });
    const earlier = [this.whole, ...this.singles];
    const writing = Promise.allSettled(earlier).then(() => this.writeBundle(value, removed));
    this.whole = writing.catch(() => undefined);
    return writing;
  }

  private async writeBundle(value: object, removed: readonly number[]): Promise<CursorWrite> {
    await this.log.sync();
    await this.finishOthers();
    const key = bundleKey(this.store, this.process, ++this.bundles);
    const verdict = await this.log.append(key, value);
    const bundle = this.present.bundles.get(key);
    if (bundle !== undefined) await this.finish(bundle);
    // Delete all records of the removed segments. Each process that has replicated a segment may have left one.
    if (verdict.type === 'written') await Promise.all(removed.flatMap((id) => this.delete(this.present.keysOf(id))));
    return verdict;
  }

  /** Waits for all pending multi-segment cursor writes. Completes our own, and those that another process has abandoned. */
  private async finishOthers(): Promise<void> {
    for (;;) {
      const [bundle] = this.present.bundles.values();
      if (bundle === undefined) return;
      if (bundle.process === this.process || this.clock.now() - bundle.seenMs > BUNDLE_MS) await this.finish(bundle);
      else await this.clock.sleep(POLL_MS, new AbortController().signal);
    }
  }

  private async finish({ key, rest }: OpenBundle): Promise<void> {
    await Promise.all(Array.from(rest, ([record, value]) => this.log.append(record, value)));
    await this.log.append(key, undefined);
  }

  /** Deletes a segment's cursor records from older sessions. Failures are harmless: only the newest session's record is used. */
  private sweep(segmentId: number): void {
    const replaced = this.present.keysOf(segmentId).slice(0, -1);
    void this.delete(replaced).catch(() => undefined);
  }

  private async delete(keys: readonly string[]): Promise<void> {
    await Promise.all(keys.map((key) => this.log.append(key, undefined)));
  }
}
