/** Keeps a dedup window from growing with each split, merge and new topic of its sources. */
import type { DedupSnapshot } from '../../core/dedup/index.js';
import { overlaps } from '../../core/ring/index.js';
import type { Limits } from './limits.js';

/** A window keeps so many replaced source segments, in case a frozen process sends their entries again. */
const MAX_REPLACED = 128;
/** The form of `producerKey` for a segment with a creation time. */
const SOURCE = /^(.*)\.\d+@(\d+)$/s;

/** Returns the window to store in place of `before`. */
export function keptWindow(window: DedupSnapshot, before: DedupSnapshot, { windowBytes }: Limits): DedupSnapshot {
  return withinBytes(withoutOldSources(window, before), windowBytes);
}

/**
 * Gives up the floors of the oldest producers, and then the lists of incomplete messages, until the window fits. A crash can then
 * store messages twice. But a record that the storage refuses would stop all writes to its segment.
 */
export function withinBytes(window: DedupSnapshot, maxBytes: number): DedupSnapshot {
  if (maxBytes === Number.POSITIVE_INFINITY || (window.floors ?? window.incomplete) === undefined) return window;
  let excess = bytesOf(window) - maxBytes;
  if (excess <= 0) return window;
  const newest = <T>(member: Readonly<Record<string, T>> = {}) => {
    const kept = Object.entries(member);
    while (excess > 0 && kept.length > 0) excess -= bytesOf(kept.shift()) - '[]'.length;
    return Object.fromEntries(kept);
  };
  return { ...window, floors: newest(window.floors), incomplete: newest(window.incomplete) };
}

const bytesOf = (json: unknown): number => Buffer.byteLength(JSON.stringify(json));

/**
 * Removes the oldest source segments that are replaced. A segment is replaced if a later one of the same cluster, with keys in
 * common, has sent entries: a replicator starts that one only when the earlier one is drained.
 */
function withoutOldSources(window: DedupSnapshot, before: DedupSnapshot): DedupSnapshot {
  // A producer with only floors has a source range too.
  const names = Object.keys(window.sourceRanges ?? {});
  const hasNewProducer = Object.keys(window.producers).length !== Object.keys(before.producers).length;
  if (names.length <= MAX_REPLACED || !hasNewProducer) return window;
  const sources = names.flatMap((name) => {
    const [[, cluster, createdAtMs] = [], range] = [SOURCE.exec(name) ?? undefined, window.sourceRanges?.[name]];
    return cluster === undefined || range === undefined
      ? []
      : { name, cluster, createdAtMs: Number(createdAtMs), range };
  });
  // The names are in the order of their first entries. Both orders must agree, because the clocks of a cluster can differ.
  const replaced = sources.filter(({ cluster, createdAtMs, range }, i) =>
    sources.some(
      (later, j) =>
        j > i && later.cluster === cluster && later.createdAtMs > createdAtMs && overlaps(later.range, range),
    ),
  );
  const old = new Set(replaced.slice(0, -MAX_REPLACED).map(({ name }) => name));
  const kept = (member: unknown) =>
    typeof member === 'object' && member !== null
      ? Object.fromEntries(Object.entries(member).filter(([name]) => !old.has(name)))
      : member;
  return { ...window, ...Object.fromEntries(Object.entries(window).map(([part, member]) => [part, kept(member)])) };
}
