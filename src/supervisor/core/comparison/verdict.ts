/** Sums up a comparison. Two topics are equal only if nothing differs, and no message is in doubt. */
import type { Comparison } from './comparison.js';
import { LeftOut, type NotCompared } from './left-out.js';

/** Whether a topic and its copy are equal. `cannotTell` means that no difference was found, but some messages are in doubt. */
export type Verdict = 'equal' | 'different' | 'cannotTell';

/** The differences that a comparison has found. */
export interface DifferenceCounts {
  /** Number of messages that the destination lacks. */
  readonly missing: number;
  /** Number of messages whose copy has another content. */
  readonly changed: number;
  /** Number of messages that the destination has too often. */
  readonly extra: number;
  /** Number of copies that are stored after a later message of the same key. */
  readonly outOfOrder: number;
  /** Number of entries that differ, and were not examined message by message. */
  readonly unexamined: number;
}

/** The counts of a comparison, and the messages that it has left out. */
export interface ComparisonSummary extends DifferenceCounts {
  /** Number of messages of which it is known whether the destination has them. */
  readonly compared: number;
  /** Number of copies that an earlier repair has sent. Their order is not checked. */
  readonly sentAgain: number;
  readonly notCompared: readonly NotCompared[];
}

export function summaryOf(comparison: Comparison): ComparisonSummary {
  const { counts, leftOut } = comparison;
  const { compared, missing, changed = 0, extra, moved: outOfOrder, unexamined, sentAgain } = counts;
  const absent = (['expired', 'skipped', 'deleted', 'gone'] as const).map((reason) => ({
    reason,
    messages: counts[reason],
  }));
  const notCompared = [...absent, ...leftOut.list].filter(({ messages }) => messages > 0);
  return { compared, missing, changed, extra, outOfOrder, unexamined, sentAgain, notCompared };
}

/** Sums up two comparisons of different entries. */
export function sumOf(a: Partial<ComparisonSummary>, b: ComparisonSummary): ComparisonSummary {
  const leftOut = new LeftOut();
  for (const { messages, ...cause } of [...(a.notCompared ?? []), ...b.notCompared]) leftOut.add(cause, messages);
  const sum = { ...b, notCompared: leftOut.list };
  for (const name of ['compared', 'missing', 'changed', 'extra', 'outOfOrder', 'unexamined', 'sentAgain'] as const)
    sum[name] += a[name] ?? 0;
  return sum;
}

export function hasDifferences({ missing, changed, extra, outOfOrder, unexamined }: DifferenceCounts): boolean {
  return missing + changed + extra + outOfOrder + unexamined > 0;
}

/** Lists the differences in words, such as `2 messages missing`. */
export function describeDifferences(counts: DifferenceCounts): readonly string[] {
  const kinds = [
    [counts.missing, 'message missing', 'messages missing'],
    [counts.changed, 'message changed', 'messages changed'],
    [counts.extra, 'message too many', 'messages too many'],
    [counts.outOfOrder, 'copy out of order', 'copies out of order'],
    [counts.unexamined, 'entry with other differences', 'entries with other differences'],
  ] as const;
  return kinds.flatMap(([count, one, many]) =>
    count === 0 ? [] : `${count.toLocaleString('en-US')} ${count === 1 ? one : many}`,
  );
}

/**
 * True if the destination should have these messages, and it is not known whether it does. `senders` are the clusters that
 * replicate the topic to the destination.
 */
export function isInDoubt({ reason, clusters }: NotCompared, senders: readonly string[]): boolean {
  if (reason === 'fromOtherCluster') return clusters?.every((origin) => senders.includes(origin)) !== true;
  return reason === 'deleted' || reason === 'pending' || reason === 'unreadable';
}
