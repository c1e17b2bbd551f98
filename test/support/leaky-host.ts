/** A host in memory for `testHost`, which can leave out one duty. `disk` survives a crash, and each access to it is a statement. */
import { EventEmitter, once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type CursorRecord,
  createLayout,
  DedupWindow,
  type EntrySource,
  entryChecksum,
  inheritedWindow,
  joinBuffers,
  type Layout,
  laterSession,
  readEntry,
  type SourcePosition,
  writeEntry,
} from 'isthmus';
import { comparePositions, type DedupSnapshot } from 'isthmus/dedup-keys';
import type { HostSetup } from 'isthmus/simulator';

export type Omission =
  | 'deletes what only the consumer has acknowledged'
  | 'numbers its entries anew after a deletion'
  | 'ends a sealed segment at the first page'
  | 'stores the entries before their window'
  | 'stores the window before its entries'
  | 'stores copies in a sealed segment'
  | 'confirms entries before they are on disk'
  | 'confirms cursors before they are on disk'
  | 'lets a replaced process write cursors'
  | 'lets producers write to a sealed segment'
  | 'forgets its seals in a crash'
  | 'commits on any epoch'
  | 'keeps pruned segments'
  | 'starts new segments with an empty window'
  | 'computes the inherited windows before the seal'
  | 'inherits only from the first parent'
  | 'inherits only from the last parent'
  | 'delivers children before parents'
  | 'confirms each entry in `holds`'
  | 'takes its acknowledged entries for deleted'
  | 'forgets where a copy is from';

interface Options {
  readonly omits?: Omission;
  readonly partitions?: boolean;
  /** The source has only the required members. */
  readonly isMinimal?: boolean;
  /** Each read and each change of a watch takes this long, in real time. */
  readonly latencyMs?: number;
  readonly onCommit?: (layout: Layout) => void;
}

interface Segment {
  /** A deleted entry leaves a hole. */
  entries: (Uint8Array | undefined)[];
  sealed: boolean;
  window: DedupSnapshot;
  replicated: number;
  consumed: number;
}

export function leakyHost({ omits, partitions, isMinimal, latencyMs, onCommit }: Options = {}) {
  return (cluster: string, count: number): HostSetup => {
    const fresh = (window: DedupSnapshot): Segment => ({
      entries: [],
      sealed: false,
      window,
      replicated: 0,
      consumed: 0,
    });
    const first = createLayout(partitions ? { partitions: count, nowMs: 0 } : { segments: count, nowMs: 1 });
    let disk = {
      layout: first,
      segments: new Map(first.active.map(({ segmentId }) => [segmentId, fresh({ producers: {} })])),
      cursors: new Map<number, CursorRecord>(),
    };
    let statement: () => unknown = () => undefined;
    /** Takes back what is not on disk. */
    let loseUnflushed: () => void = () => undefined;

    const open: HostSetup['open'] = async () => {
      loseUnflushed();
      loseUnflushed = () => undefined;
      if (omits === 'forgets its seals in a crash') for (const one of disk.segments.values()) one.sealed = false;
      const events = new EventEmitter().setMaxListeners(0);
      const changed = () => events.emit('change');
      const lag = async () => latencyMs && pause(latencyMs);
      let early = new Map<number, DedupSnapshot>();
      const segment = (id: number) => disk.segments.get(id) as Segment;
      const at = (id: number, index: number): SourcePosition => ({ ledgerId: BigInt(id), entryId: BigInt(index) });
      const last = (id: number, length: number) => (length > 0 ? at(id, length - 1) : undefined);
      const upTo = (id: number, position?: SourcePosition) =>
        segment(id).entries.filter((_, i) => position && comparePositions(at(id, i), position) <= 0).length;

      async function* layouts(signal: AbortSignal) {
        for (let seen: Layout | undefined; !signal.aborted;) {
          if (seen === disk.layout) await once(events, 'change', { signal }).then(lag, () => undefined);
          else {
            seen = disk.layout;
            yield seen;
          }
        }
      }

      function write(id: number, entries: readonly Uint8Array[], window?: DedupSnapshot) {
        const target = disk.segments.get(id);
        const ignoresSeal = window ? 'stores copies in a sealed segment' : 'lets producers write to a sealed segment';
        if (target === undefined || (target.sealed && omits !== ignoresSeal)) return 'sealed';
        const before = { entries: [...target.entries], window: target.window };
        if (omits === 'confirms entries before they are on disk') loseUnflushed = () => Object.assign(target, before);
        const parts = [() => target.entries.push(...entries), () => Object.assign(target, window && { window })];
        if (omits === 'stores the window before its entries') parts.reverse();
        for (const [i, part] of parts.entries()) {
          if (i === 0 || omits?.match(/^stores the .* before/)) statement();
          part();
        }
        changed();
        return 'stored';
      }

      const source: EntrySource = {
        cluster,
        layouts,
        lastPosition: async (id) => last(id, segment(id).entries.length),
        acknowledged: async (id) => last(id, segment(id).replicated),
        backlog: async (id) => Math.max(0, segment(id).entries.length - segment(id).replicated),
        acknowledge: async (id, position) => void Object.assign(segment(id), { replicated: upTo(id, position) }),
        release: async () => undefined,
        async read(id, after, { maxEntries, signal }) {
          for (await lag(); ; await once(events, 'change', { signal }).then(lag)) {
            const { entries: all, sealed } = segment(id);
            const start = upTo(id, after);
            const rest = all.flatMap((bytes, i) => (bytes && i >= start ? { position: at(id, i), bytes } : []));
            const isLast = rest.length <= maxEntries || omits === 'ends a sealed segment at the first page';
            if (rest.length > 0 || sealed) return { entries: rest.slice(0, maxEntries), ended: sealed && isLast };
          }
        },
        ...(!isMinimal && {
          async holds(id, { position, checksum }) {
            const { entries } = segment(id);
            if (omits === 'confirms each entry in `holds`') return true;
            if (comparePositions(position, at(id, entries.length)) >= 0) return false;
            const bytes = position.ledgerId === BigInt(id) ? entries[Number(position.entryId)] : undefined;
            return bytes === undefined || checksum === undefined || checksum === entryChecksum(bytes);
          },
          async deletedUpTo(id) {
            const { entries, replicated } = segment(id);
            const isWrong = omits === 'takes its acknowledged entries for deleted';
            return last(id, isWrong ? replicated : entries.lastIndexOf(undefined) + 1);
          },
        }),
      };

      const commit = async (epoch: number, layout: Layout) => {
        if (epoch !== disk.layout.epoch && omits !== 'commits on any epoch') return { type: 'conflict' } as const;
        statement();
        const windowOf = (id: number) => DedupWindow.restore(early.get(id) ?? segment(id).window);
        for (const { segmentId, parentIds } of layout.segments.values()) {
          if (disk.segments.has(segmentId)) continue;
          let parents = omits === 'starts new segments with an empty window' ? [] : parentIds;
          if (omits === 'inherits only from the first parent') parents = parentIds.slice(0, 1);
          if (omits === 'inherits only from the last parent') parents = parentIds.slice(-1);
          disk.segments.set(segmentId, fresh(inheritedWindow(parents, layout, windowOf).snapshot()));
        }
        for (const id of disk.segments.keys())
          if (!layout.segments.has(id) && omits !== 'keeps pruned segments') disk.segments.delete(id);
        disk.layout = layout;
        onCommit?.(layout);
        changed();
        return { type: 'committed' } as const;
      };
      const load = async () => {
        if (omits === 'computes the inherited windows before the seal')
          early = new Map(Array.from(disk.segments, ([id, { window }]) => [id, window]));
        return disk.layout;
      };
      const seal = async (ids: readonly number[]) => {
        statement();
        for (const id of ids) segment(id).sealed = true;
        changed();
      };
      const list = async () => Array.from(disk.segments, ([segmentId, { sealed }]) => ({ segmentId, sealed }));
      const segments = { supports: { atomicLayoutChange: true }, create: async () => undefined, list, seal } as const;
      const withoutOrigin = (entry: Uint8Array) =>
        joinBuffers(writeEntry(readEntry(entry, {}), { producerName: 'own', publishTimeMs: 1 }));

      return {
        source: () => source,
        cursors: () => ({
          load: async () => new Map(disk.cursors),
          async write(records) {
            const session = laterSession(disk.cursors, records);
            if (session !== undefined && omits !== 'lets a replaced process write cursors')
              return { type: 'fenced', session };
            statement();
            const cursors = new Map(disk.cursors);
            if (omits === 'confirms cursors before they are on disk')
              loseUnflushed = () => Object.assign(disk, { cursors });
            for (const [id, record] of records) record ? disk.cursors.set(id, record) : disk.cursors.delete(id);
            return { type: 'written' };
          },
        }),
        ...(!partitions && { layoutHost: () => ({ store: { load, watch: layouts, commit }, segments }) }),
        copies: {
          maxEntryBytes: 1_000_000,
          layouts,
          segment: async (id) => disk.segments.get(id) && { ...segment(id) },
          async update(id, decide) {
            const { entries, window } = decide(disk.segments.get(id)?.window ?? { producers: {} });
            return write(id, omits === 'forgets where a copy is from' ? entries.map(withoutOrigin) : entries, window);
          },
        },
        append: async (id, entry) => write(id, [entry]),
        async consume() {
          const all = [...disk.segments.values()];
          if (omits === 'delivers children before parents') all.reverse();
          return all.flatMap((one) => {
            const entries = one.entries.slice(one.consumed).flatMap((entry) => entry ?? []);
            one.consumed = one.entries.length;
            return entries;
          });
        },
        trim() {
          for (const one of disk.segments.values()) {
            const isCareless = omits === 'deletes what only the consumer has acknowledged';
            const end = Math.min(one.consumed, isCareless ? one.consumed : one.replicated);
            one.entries.fill(undefined, 0, end);
            if (omits !== 'numbers its entries anew after a deletion') continue;
            one.entries.splice(0, end);
            one.consumed -= end;
            one.replicated -= end;
          }
        },
      };
    };

    return {
      open,
      patienceMs: latencyMs === undefined ? 0 : 2_000,
      intercept(step) {
        statement = step;
      },
      backUp() {
        const backup = structuredClone(disk);
        return () => {
          disk = { ...backup, layout: disk.layout };
        };
      },
    };
  };
}
