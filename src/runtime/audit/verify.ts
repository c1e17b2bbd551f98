/** Compares all messages that a topic has with their copies on another cluster. Applications and replicators can continue. */
import {
  type ComparisonSummary,
  type Difference,
  hasDifferences,
  isAtOrAfter,
  isInDoubt,
  type MovedCopy,
  type NotCompared,
  summaryOf,
  type Verdict,
} from '../../core/comparison/index.js';
import { messageOf } from '../../core/errors.js';
import { ACCEPTED_ID, isAlarming, recordOf } from '../../core/replication/index.js';
import type { RepairPorts, VerifyMarks } from '../../ports/index.js';
import { Compare, type ComparedPorts, type CompareOptions, type Starts } from './compare.js';
import { TopicReader } from './reader.js';
import { Repair } from './repair.js';

export interface VerifyPorts extends ComparedPorts {
  /** If present, missing and changed messages are sent again. */
  readonly repair?: RepairPorts | undefined;
}

export interface VerifyOptions extends CompareOptions {
  /** The clusters that replicate the topic to the destination. */
  readonly senders: readonly string[];
  /** How long to wait for messages that are not replicated yet, in milliseconds. */
  readonly patienceMs: number;
  /** Ends that wait earlier, if the replication makes no progress for this time, in milliseconds. Default: no limit. */
  readonly maxStallMs?: number;
  readonly onEvent: (event: VerifyEvent) => void;
}

/** What a verification reports while it runs. */
export type VerifyEvent =
  /** Messages of a source entry are missing on the destination, changed, or stored twice. */
  | { readonly type: 'difference'; readonly difference: Difference }
  | { readonly type: 'notRepaired'; readonly difference: Difference; readonly reason: string }
  | { readonly type: 'outOfOrder'; readonly copy: MovedCopy };

/** What the verification of one direction has found and repaired. */
export interface VerifyResult extends ComparisonSummary {
  /** Missing messages that were sent again do not count as a difference. */
  readonly result: Verdict;
  /** The number of missing and changed messages that were sent again. */
  readonly repaired: number;
  /** A message is in doubt if the destination should have it, and it is not known whether it does. */
  readonly notCompared: readonly (NotCompared & { readonly isInDoubt: boolean })[];
  /** Another reason for which the comparison is incomplete. */
  readonly doubt?: string;
}

/** Rejects if a cluster cannot be read before any difference is known. */
export async function verifyDirection(ports: VerifyPorts, options: VerifyOptions): Promise<VerifyResult> {
  const compare = await Compare.begin(ports, options);
  await compare.readSource(fromStart);
  return judge(compare, ports, options, fromStart, doubtAboutSource);
}

/** Compares the entries after the marks of an earlier call, or all. A source without entries counts as equal. */
export async function verifyAfter(
  ports: VerifyPorts,
  options: VerifyOptions,
  marks: VerifyMarks | undefined,
): Promise<{ readonly result: VerifyResult; readonly marks: VerifyMarks }> {
  const { ends: destination } = await new TopicReader(ports.destination, options).snapshot();
  const compare = await Compare.begin(ports, options);
  const source = await compare.readSource((segmentId) => marks?.source.get(segmentId));
  const result = await judge(compare, ports, options, (segmentId) => marks?.destination.get(segmentId));
  return { result, marks: { source, destination } };
}

const fromStart: Starts = () => undefined;

/** Takes a comparison that has read the source to its end. */
async function judge(
  compare: Compare,
  ports: VerifyPorts,
  options: VerifyOptions,
  starts: Starts,
  findDoubt?: typeof doubtAboutSource,
): Promise<VerifyResult> {
  const { clock, patienceMs, maxStallMs = Number.POSITIVE_INFINITY, senders, onEvent } = options;
  const endMs = clock.now() + patienceMs;
  await compare.awaitReplication((stalledMs) => clock.now() < endMs && stalledMs < maxStallMs);
  const onFailure = (difference: Difference, reason: string) => onEvent({ type: 'notRepaired', difference, reason });
  const repair =
    ports.repair && new Repair({ ...ports, repair: ports.repair }, options, compare.source.layout, onFailure);
  let doubt: string | undefined;
  try {
    await compare.readDestination(starts, {
      needsRecord: true,
      copiesAfter: starts,
      onDifference(entry) {
        onEvent({ type: 'difference', difference: entry.difference });
        return repair?.add(entry);
      },
    });
  } catch (error) {
    if (!hasDifferences(summaryOf(compare.comparison))) throw error;
    doubt = `the comparison has ended early: ${messageOf(error)}`;
  }
  repair?.end();
  for (const copy of compare.comparison.moved) onEvent({ type: 'outOfOrder', copy });
  const summary = summaryOf(compare.comparison);
  const repaired = repair?.sent ?? 0;
  doubt ??= await doubtAboutLosses(compare, options.sinceMs ?? 0);
  doubt ??= await findDoubt?.(compare, summary);
  const isDifferent = hasDifferences({ ...summary, missing: Math.max(0, summary.missing - repaired) });
  const notCompared = summary.notCompared.map((group) => ({ ...group, isInDoubt: isInDoubt(group, senders) }));
  const isCertain = doubt === undefined && !notCompared.some((group) => group.isInDoubt);
  const result = isDifferent ? 'different' : isCertain ? 'equal' : 'cannotTell';
  return { result, ...summary, notCompared, repaired, ...(doubt === undefined ? {} : { doubt }) };
}

/** Messages that the source has lost before they were replicated are on neither cluster, so only the cursors show them. */
async function doubtAboutLosses(
  { source: { layout }, cursors, readers, comparison }: Compare,
  sinceMs: number,
): Promise<string | undefined> {
  for (const [segmentId, record] of cursors) {
    const segment = layout.segments.get(segmentId);
    const loss = (segment === undefined ? record : recordOf(segment, cursors))?.losses?.find(
      (one) => one.atMs >= sinceMs && (isAlarming(one) || one.atMs > (cursors.get(ACCEPTED_ID)?.acceptedUpToMs ?? -1)),
    );
    if (loss === undefined) continue;
    if (segment !== undefined && isAtOrAfter(loss.from, await readers.source.deletedUpTo(segment))) continue;
    const lost = `${loss.certainty === 'certain' ? 'has' : 'may have'} lost entries of segment ${segmentId}`;
    return `${comparison.options.from} ${lost} before they were replicated, and they cannot be compared any more`;
  }
  return undefined;
}

/** A source that has deleted all its messages is equal to any destination, even an empty one. That is no proof. */
async function doubtAboutSource(
  { source: { layout }, cursors, readers, comparison }: Compare,
  { compared, notCompared }: ComparisonSummary,
): Promise<string | undefined> {
  if (compared > 0 || notCompared.some(({ reason }) => reason !== 'gone')) return undefined;
  const doubt = `${comparison.options.from} has deleted all its messages`;
  if (layout.segments.size < layout.nextSegmentId) return doubt;
  for (const segment of layout.segments.values()) {
    const settled = recordOf(segment, cursors)?.settled;
    if (settled !== undefined && isAtOrAfter(await readers.source.deletedUpTo(segment), settled)) return doubt;
  }
  return undefined;
}
