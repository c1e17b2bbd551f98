/**
 * Lets a move read a compacted partition as one log: first the compacted view, for the positions whose ledgers are deleted, and
 * then all entries that the log still has. The replicator copies both alike, so a restart neither loses nor repeats an entry.
 */
import { isAfter, isSameEntry, later, type SourcePosition } from '../../../modules/entry/index.js';
import type { CursorRecord, CursorStore, EntrySource } from '../../../supervisor/ports/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { CompactedReader } from '../reading/index.js';

export interface CompactedPartition {
  readonly topic: string;
  /** The position before the oldest entry that the log had when the move began. */
  readonly end: SourcePosition;
}

interface CompactedSourceOptions {
  readonly client: Pick<PulsarClient, 'subscribe' | 'memory'>;
  readonly cursors: Pick<CursorStore, 'load'>;
  readonly readerName: string;
  readonly partitions: ReadonlyMap<number, CompactedPartition>;
}

/** True if a cursor has passed the compacted view that ends at `end`. */
export function hasPassedView(cursor: CursorRecord | undefined, end: SourcePosition): boolean {
  return !isAfter(end, later(cursor?.settled, cursor?.emptyUpTo));
}

export function withCompactedView(
  log: EntrySource,
  { client, cursors, readerName: name, partitions }: CompactedSourceOptions,
): { readonly source: EntrySource; close(): Promise<void> } {
  /** The partitions whose cursor has not passed an entry of the log. */
  const views = new Map(partitions);
  const readers = new Map<number, CompactedReader>();
  const closeReader = (segmentId: number) => {
    const closed = readers.get(segmentId)?.close();
    readers.delete(segmentId);
    return closed;
  };
  /** The stored cursor, also if another process copies the partition. Undefined if the view does not matter any more. */
  const progressOf = async (segmentId: number) => {
    const view = views.get(segmentId);
    if (view === undefined) return undefined;
    const cursor = (await cursors.load()).get(segmentId);
    if (!isAfter(cursor?.settled, view.end)) return { cursor, end: view.end };
    views.delete(segmentId);
    return undefined;
  };
  const passed = new Set<number>();

  const own: Pick<
    EntrySource,
    'read' | 'acknowledge' | 'acknowledged' | 'lastPosition' | 'backlog' | 'hasBacklogRoom'
  > = {
    // The entries of shared cursor writes are subtracted from the backlog, which does not have those of the view.
    hasBacklogRoom: (segmentId) => !views.has(segmentId) && log.hasBacklogRoom?.(segmentId) === true,
    async read(segmentId, after, options) {
      const view = views.get(segmentId);
      if (view === undefined || !isAfter(view.end, after)) return log.read(segmentId, after, options);
      const known = readers.get(segmentId);
      // A reader serves one read at a time, and is kept only if that read succeeds.
      readers.delete(segmentId);
      const isThere = known?.at !== undefined && after !== undefined && isSameEntry(known.at, after);
      if (!isThere) void known?.close();
      const reader = isThere ? known : new CompactedReader({ client, name, ...view }, after);
      const entries = await reader.read(options).catch(async (error: unknown) => {
        await reader.close();
        throw error;
      });
      if (entries.length > 0) {
        void closeReader(segmentId);
        readers.set(segmentId, reader);
        return { entries, ended: false };
      }
      await reader.close();
      if (options.reportsGaps !== true) return log.read(segmentId, view.end, options);
      return { entries, ended: false, gap: { upTo: view.end, held: 'nothing' } };
    },
    async acknowledge(segmentId, position) {
      if (isAfter(position, partitions.get(segmentId)?.end)) await log.acknowledge(segmentId, position);
    },
    // The subscription is after the view from its start, which must not look as if the source had skipped the view.
    async acknowledged(segmentId, options) {
      const [position, progress] = await Promise.all([log.acknowledged(segmentId, options), progressOf(segmentId)]);
      return progress === undefined || isAfter(position, progress.end) ? position : progress.cursor?.settled;
    },
    async lastPosition(segmentId) {
      return later(await log.lastPosition(segmentId), views.get(segmentId)?.end);
    },
    // The rest of the view counts as one entry, because the broker does not say how many it has.
    async backlog(segmentId) {
      const progress = passed.has(segmentId) ? undefined : await progressOf(segmentId);
      if (progress === undefined || hasPassedView(progress.cursor, progress.end)) passed.add(segmentId);
      return (await log.backlog(segmentId)) + (passed.has(segmentId) ? 0 : 1);
    },
  };
  const source = new Proxy(log, {
    get(_, member) {
      const value: unknown = Reflect.get(Object.hasOwn(own, member) ? own : log, member);
      return typeof value === 'function' ? value.bind(log) : value;
    },
  });
  return { source, close: async () => void (await Promise.all([...readers.keys()].map(closeReader))) };
}
