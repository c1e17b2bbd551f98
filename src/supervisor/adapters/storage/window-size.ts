/** Keeps a dedup window from growing with each split, merge and new topic of its sources. */

import type { DedupSnapshot } from '../../../modules/dedup-keys/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { overlaps } from '../../../modules/ring/index.js';
import { timeOfDay } from '../../../platform/index.js';
import type { SegmentRecord } from './format.js';
import type { Records } from './records.js';

/** A window keeps so many replaced source segments without a time limit, in case a frozen process sends their entries again. */
const KEPT_REPLACED = 128;
/** It keeps an older one until that has stored nothing for so long, because the clients of a proxy also look replaced. */
const IDLE_MS = 3_600_000;
/** It takes no new source while it keeps more of those older ones than this, or than its size allows. */
const MAX_OLD = 4_096;
const SOURCE_BYTES = 256;
/** The form of `producerKey` for a segment with a creation time. */
const SOURCE = /^(.*)\.\d+@(\d+)$/s;

/** Returns the segment with a new window, less the sources that it may forget. Throws `tooLarge` for one source too many. */
export function withWindow(segment: SegmentRecord, window: DedupSnapshot, { clock, limits }: Records): SegmentRecord {
  const before = segment.window;
  const nowMs = timeOfDay(clock);
  const idleSince = (name: string) =>
    (window.producers[name] === before.producers[name] ? segment.idleSinceMs?.[name] : undefined) ?? nowMs;
  const isDue = (name: string) => nowMs - idleSince(name) >= IDLE_MS;
  const hasNewSource = Object.keys(window.producers).length > Object.keys(before.producers).length;
  const known = Object.keys(segment.idleSinceMs ?? {}).filter((name) => window.sourceRanges?.[name] !== undefined);
  const old = hasNewSource || known.some(isDue) ? replacedSources(window).slice(0, -KEPT_REPLACED) : known;
  const kept = old.filter((name) => !isDue(name));
  const most = Math.min(MAX_OLD, Math.floor(limits.windowBytes / SOURCE_BYTES));
  if (hasNewSource && kept.length > most) {
    const rule = `a segment remembers at most ${KEPT_REPLACED + most} earlier sources of the same keys, until they are idle for an hour`;
    throw new IsthmusError('tooLarge', `a new source must wait: ${rule}. For many clients, use isthmus/forwarding`);
  }
  return {
    ...segment,
    window: withinBytes(without(window, new Set(old.filter(isDue))), limits.windowBytes),
    idleSinceMs: recordOf(kept.map((name) => [name, idleSince(name)])),
  };
}

/** For a window that was kept without a limit: its old sources count as idle from now on. */
export function idleTimesFrom(window: DedupSnapshot, nowMs: number): SegmentRecord['idleSinceMs'] {
  const old = replacedSources(window).slice(0, -KEPT_REPLACED);
  return recordOf(old.map((name) => [name, nowMs]));
}

/** A source is idle in a new segment if it is idle in each parent that knows it. */
export function inheritedIdleTimes(parents: readonly SegmentRecord[]): SegmentRecord['idleSinceMs'] {
  const names = new Set(parents.flatMap(({ idleSinceMs = {} }) => Object.keys(idleSinceMs)));
  const times = Array.from(names, (name) => {
    const knowing = parents.filter(({ window }) => window.sourceRanges?.[name] !== undefined);
    return [name, Math.max(...knowing.map(({ idleSinceMs }) => idleSinceMs?.[name] ?? Infinity))] as const;
  });
  return recordOf(times.filter(([, timeMs]) => Number.isFinite(timeMs)));
}

const recordOf = (times: readonly (readonly [string, number])[]) =>
  times.length === 0 ? undefined : Object.fromEntries(times);

/**
 * Gives up the stamps of the oldest producers, then their floors, and then the lists of incomplete messages, until the window fits.
 * A restore or a crash can then store messages twice. But a record that the storage refuses would stop all writes to its segment.
 */
export function withinBytes(window: DedupSnapshot, maxBytes: number): DedupSnapshot {
  if (maxBytes === Number.POSITIVE_INFINITY || (window.stamps ?? window.floors ?? window.incomplete) === undefined)
    return window;
  let excess = bytesOf(window) - maxBytes;
  if (excess <= 0) return window;
  const newest = <T>(member: Readonly<Record<string, T>> = {}) => {
    const kept = Object.entries(member);
    while (excess > 0 && kept.length > 0) excess -= bytesOf(kept.shift()) - '[]'.length;
    return Object.fromEntries(kept);
  };
  return {
    ...window,
    stamps: newest(window.stamps),
    floors: newest(window.floors),
    incomplete: newest(window.incomplete),
  };
}

const bytesOf = (json: unknown): number => Buffer.byteLength(JSON.stringify(json));

/**
 * The source segments that seem replaced, in the order of their replacement. A segment is replaced if a later one of the same cluster,
 * with keys in common, has sent entries: a replicator starts that one only when the earlier one is drained.
 */
function replacedSources({ sourceRanges = {} }: DedupSnapshot): string[] {
  // A producer with only floors has a source range too.
  const ranges = Object.entries(sourceRanges);
  if (ranges.length <= KEPT_REPLACED) return [];
  const sources = ranges.flatMap(([name, range]) => {
    const [, cluster, createdAtMs] = SOURCE.exec(name) ?? [];
    return cluster === undefined ? [] : { name, cluster, createdAtMs: Number(createdAtMs), range };
  });
  // The names are in the order of their first entries. Both orders must agree, because the clocks of a cluster can differ.
  const replaced = sources.flatMap(({ name, cluster, createdAtMs, range }, i) => {
    for (let j = i + 1, later = sources[j]; later !== undefined; later = sources[++j]) {
      if (later.cluster === cluster && later.createdAtMs > createdAtMs && overlaps(later.range, range))
        return { name, by: j };
    }
    return [];
  });
  return replaced.sort((a, b) => a.by - b.by).map(({ name }) => name);
}

function without(window: DedupSnapshot, names: ReadonlySet<string>): DedupSnapshot {
  if (names.size === 0) return window;
  const kept = (member: unknown) =>
    typeof member === 'object' && member !== null
      ? Object.fromEntries(Object.entries(member).filter(([name]) => !names.has(name)))
      : member;
  return { ...window, ...Object.fromEntries(Object.entries(window).map(([part, member]) => [part, kept(member)])) };
}
