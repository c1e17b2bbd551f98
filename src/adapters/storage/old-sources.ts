/** Keeps a dedup window from growing with each split, merge and new topic of its sources. */
import type { DedupSnapshot } from '../../core/dedup/index.js';
import { overlaps } from '../../core/ring/index.js';

/** A window keeps so many replaced source segments, in case a frozen process sends their entries again. */
const MAX_REPLACED = 128;
/** The form of `producerKey` for a segment with a creation time. */
const SOURCE = /^(.*)\.\d+@(\d+)$/s;

/**
 * Removes the oldest source segments that are replaced. A segment is replaced if a later one of the same cluster, with keys in
 * common, has sent entries: a replicator starts that one only when the earlier one is drained.
 */
export function withoutOldSources(window: DedupSnapshot, before: DedupSnapshot): DedupSnapshot {
  const names = Object.keys(window.producers);
  if (names.length <= MAX_REPLACED || names.length === Object.keys(before.producers).length) return window;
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
