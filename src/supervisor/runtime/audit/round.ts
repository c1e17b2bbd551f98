/** One comparison of the continuous audit: of the messages that the source has stored since the last one. */

import {
  entryKey,
  hasReached,
  LAST_ID,
  later,
  positionBefore,
  type SegmentPlace,
} from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import {
  type AuditProgress,
  auditedPeriod,
  belongTo,
  CopyMarks,
  type Difference,
  type DifferenceCounts,
  GapTracker,
  hasDifferences,
  isOnTime,
  joinSpans,
  type LateCopy,
  type MovedCopy,
  markOf,
  messagesIn,
  nextUnverified,
  type Places,
  summaryOf,
} from '../../core/comparison/index.js';
import { copyDeletionText, deletionText, isAboutCopies } from '../../core/health/index.js';
import { lastStepBackMs, recordOf } from '../../core/replication/index.js';
import { createdAtMsOf, whyBroken, withWitnesses } from './bookmark.js';
import { Compare, type ComparedPorts, type CompareOptions, timeOfDay } from './compare.js';
import { hasSourceFollowed, isEmptiedOnBoth, lostCopyText } from './created-again.js';
import { Holes, type SourceListing } from './holes.js';
import { type Snapshot, TopicReader } from './reader.js';
import { type Listed, SparingReads } from './sparing-reads.js';

export interface RoundPorts extends ComparedPorts {
  /** Present if the brokers copy each partition into the one with its number. With `isSampled`, copies stand in for their originals. */
  readonly sparing?: Listed & { readonly isSampled: boolean };
  /** Present if the topics repeat their first layout. After this call, they ask once more. */
  readonly forgetLayouts?: () => void;
  /** By partition of a classic source: the end of its newest ledger when the ports were created. Only a restore lowers that place. */
  readonly frontiers?: Places;
  /** Present for a classic source. */
  readonly listing?: SourceListing;
  /** True if the brokers of the destination replicate to the source too, so that the source can be a standby. */
  readonly receivesCopies?: boolean;
  /** Present if the audit keeps messages on the source. Says in a sentence why a partition has deleted some. Never rejects. */
  readonly whyDropped?: (partition: number) => Promise<string>;
}

export interface RoundOptions extends CompareOptions {
  /** A comparison reads at most this number of source entries, which limits its memory. */
  readonly maxEntries: number;
  /** The pause between two comparisons, in milliseconds. */
  readonly intervalMs: number;
  /** The comparison is given up when this returns false while it waits for the replicator. */
  readonly isWanted: () => boolean;
  /** True if a quota leaves no time to wait for a replicator that lags. */
  readonly isUrgent?: () => boolean;
  /** The result `stalled` of the previous comparison. */
  readonly stalled?: Stall | undefined;
}

export interface Stall {
  /** The cursors of the segments whose next entries wait for the replicator. */
  readonly cursors: Places;
  /** The partitions among them that have no replicator, and whose destination has deleted no entry that may be a copy of those. */
  readonly unsent: ReadonlySet<number>;
}

export interface Round {
  /** The new progress, without differences. */
  readonly progress: AuditProgress;
  readonly found?: DifferenceCounts & { readonly example: string };
  /** True if the stored differences have turned out to be none. */
  readonly withdraws?: boolean;
  /** True if the source has more entries than the comparison has covered. */
  readonly isCut: boolean;
  /** Absent if no entry waits for the replicator. */
  readonly stalled?: Stall;
  /** Absent if the source had no new entry. `others` if none of them was owed to the destination. */
  readonly entries?: 'own' | 'others';
}

/** If the replicator rests for this time, only what it has replicated is compared. It may be waiting for the audit to free a quota. */
const STALL_MS = 10_000;

/** Returns undefined if the comparison was given up. */
export async function auditRound(
  ports: RoundPorts,
  before: AuditProgress | undefined,
  options: RoundOptions,
): Promise<Round | undefined> {
  // The audit is in no hurry, and each waiting reader would hold a full buffer.
  const compare = await Compare.begin(ports, { ...options, segmentsAtOnce: 1 });
  const { source, comparison, readers } = compare;
  const restarted = before && (await restartIfBroken(ports, before, options));
  if (restarted !== undefined) return restarted;
  const isValid =
    before !== undefined &&
    lastStepBackMs(compare.cursors) <= before.sinceMs &&
    belongTo(before.source, source.layout) &&
    belongTo(before.destination, await readers.destination.layout());
  if (!isValid) return { progress: await firstProgress(compare, before, options), isCut: false };

  const { reached, stalled, holes } = await readReplicated(compare, ports, before, options);
  if (!options.isWanted()) return undefined;
  const isCut = [...source.ends].some(([id, end]) => !hasReached(reached.get(id), end));

  const spans = comparison.spans();
  const from = ports.source.cluster;
  const marks = new CopyMarks({
    from,
    marks: before.destination,
    earlier: before.spans,
    current: spans,
    isCut,
    reached: ports.brokerCopies && reached,
    gaps: before.gaps,
  });
  const tracker = ports.brokerCopies && new GapTracker(comparison, before);
  let first: Difference | undefined;
  const destination = await compare.readDestination((id) => before.destination.get(id)?.resume, {
    needsRecord: false,
    copiesAfter: (id) => before.destination.get(id)?.copiesAfter,
    onEntry(segment, entry) {
      marks.add(segment, entry);
      tracker?.addCopy(segment, entry);
      holes.addCopy(segment, entry);
    },
    onDifference({ difference }) {
      if (!tracker?.addDifference(difference)) first ??= difference;
    },
  });
  const kept = new Map<number, { deletedUpTo: SegmentPlace; isUnsent: boolean }>();
  const unsent = new Set<number>();
  for (const [id, segment] of isCut && ports.brokerCopies ? destination.layout.segments : []) {
    const deletedUpTo = await readers.destination.deletedUpTo(segment);
    // A replicator that has vanished may have sent the entries first.
    const isCovered = hasReached(before.destination.get(id)?.copiesAfter, deletedUpTo);
    if (!compare.cursors.has(id) && (isCovered || options.stalled?.unsent.has(id))) unsent.add(id);
    const waits = stalled.has(id) && (compare.cursors.has(id) || unsent.has(id));
    kept.set(id, { deletedUpTo, isUnsent: waits || hasReached(reached.get(id), source.ends.get(id)) });
  }
  // A step back during the comparison makes its result worthless. The next comparison begins at the new ends.
  const cursors = ports.brokerCopies ? undefined : await ports.cursors.load();
  if (cursors !== undefined && lastStepBackMs(cursors) > before.sinceMs) return undefined;
  ports.forgetLayouts?.();
  const traces = tracesOf(compare, destination.layout, before);
  const broken = await restartIfBroken(ports, { ...before, ...traces }, options);
  if (broken !== undefined) return broken;
  const { compared, notCompared, sentAgain: _, ...counts } = summaryOf(comparison);
  const found = {
    ...counts,
    missing: counts.missing - (tracker?.added ?? 0),
    extra: counts.extra + marks.lateMessages,
  };
  const inDoubt = notCompared.filter(({ reason }) => reason === 'deleted' || reason === 'unreadable');
  const isConfirmed =
    inDoubt.length === 0 && !hasDifferences(found) && notCompared.every(({ reason }) => reason !== 'incomplete');
  const upToMs = isCut ? before.upToMs : Math.max(before.upToMs, source.atMs);
  const { withEntries, isUnknown } = holes.judge(cursors);
  const deletedIn = withEntries ?? (found.unexamined > 0 ? await holes.deletedMeanwhile() : undefined);
  const hasOnlySeenCopies = spans.length === 0 && !holes.hadOriginals() && isStandby(ports, before);
  const nowMs = timeOfDay(options.clock);
  const hasUncompared = deletedIn !== undefined || inDoubt.length > 0;
  // The audit of a classic topic keeps its messages, so a hole without a sign had none.
  const isSound = !hasUncompared && !hasDifferences(found) && !(isUnknown && !ports.brokerCopies);
  const lacksCopies = !ports.brokerCopies && inDoubt.some(({ reason }) => reason === 'deleted');
  let cause = lacksCopies ? copyDeletionText(ports.destination.cluster) : undefined;
  if (deletedIn !== undefined) cause = await causeOf(deletedIn, hasOnlySeenCopies, ports);
  const isRoutine = !ports.brokerCopies && isOnTime(nowMs - before.upToMs, options.intervalMs);
  const unverified = cause === undefined ? undefined : { atMs: nowMs, cause, ...(isRoutine && { isRoutine }) };
  const progress: AuditProgress = {
    source: marksOf(source.layout, (id) => ({ after: reached.get(id) })),
    destination: marksOf(destination.layout, (id) =>
      marks.markOf(id, destination.ends.get(id), ports.floors?.get(id), kept.get(id)),
    ),
    spans: joinSpans(before.spans, spans),
    sinceMs: hasUncompared || isUnknown ? nowMs : before.sinceMs,
    soundSinceMs: isSound ? auditedPeriod(before).sinceMs : nowMs,
    ...traces,
    gaps: tracker?.gaps,
    confirmedAfter: tracker && isConfirmed ? confirmedAfter(before, source.layout) : undefined,
    waiting: holes.waiting(reached),
    unverified: nextUnverified(before.unverified, unverified),
    upToMs,
    compared: before.compared + compared,
    notCompared: inDoubt.reduce((sum, { messages }) => sum + messages, before.notCompared),
  };
  const example = exampleOf(first ?? comparison.moved[0], marks.firstLate, ports);
  return {
    progress,
    isCut,
    ...(stalled.size > 0 && { stalled: { cursors: stalled, unsent } }),
    ...(readers.source.extents.size > 0 && { entries: spans.length > 0 || isCut ? 'own' : 'others' }),
    ...(hasDifferences(found) && { found: { ...found, example } }),
  };
}

/** True if the source receives copies, and no earlier comparison has found a sign of its own messages. */
function isStandby(
  { receivesCopies = false }: RoundPorts,
  { compared, notCompared, unverified }: AuditProgress,
): boolean {
  return (
    receivesCopies && compared + notCompared === 0 && (unverified === undefined || isAboutCopies(unverified.cause))
  );
}

/** A partition whose confirmed range has ended begins a new one with this comparison. */
function confirmedAfter(before: AuditProgress, { segments }: Layout): Places {
  const starts = Array.from(segments.keys(), (id) => [id, before.source.get(id)?.after] as const);
  return new Map([...starts, ...(before.confirmedAfter ?? [])]);
}

/** Reads the new entries of the source, and returns how far they are replicated. */
async function readReplicated(
  compare: Compare,
  { sparing, floors, listing }: RoundPorts,
  before: AuditProgress,
  options: RoundOptions,
) {
  const { clock, isWanted, isUrgent } = options;
  const startOf = (id: number) => before.source.get(id)?.after;
  const cursorOf = (id: number): SegmentPlace => {
    const segment = compare.source.layout.segments.get(id);
    const cursor = segment && recordOf(segment, compare.cursors);
    return cursor?.drained || segment === undefined ? 'end' : cursor?.settled;
  };
  // The backlog of a replicator that has not moved is not read once more.
  const stalled = new Map([...(options.stalled?.cursors ?? [])].filter(([id, at]) => hasReached(at, cursorOf(id))));
  const patience = () => {
    const sinceMs = clock.now();
    return (stalledMs: number) => isWanted() && (isUrgent?.() ? clock.now() - sinceMs : stalledMs) < STALL_MS;
  };
  let waitedInVain: Promise<unknown> | undefined;
  if (sparing !== undefined) {
    const copied = async () => {
      const listed = [...compare.source.layout.segments].flatMap(([id, segment]) => {
        const last = sparing.ledgers.get(id)?.at(-1);
        return last === undefined || stalled.has(id) ? [] : { segment, last };
      });
      waitedInVain ??= compare.awaitCursors(listed, patience());
      await waitedInVain;
    };
    const resume = (id: number) => before.destination.get(id)?.resume;
    compare.reads = new SparingReads(compare, {
      ...sparing,
      floors,
      resume,
      copied: sparing.isSampled ? copied : undefined,
    });
  }
  const reached = new Map(await compare.readSource(startOf, options.maxEntries, undefined, stalled));
  const holes = new Holes(compare, before, listing);
  await holes.find(reached);
  await compare.awaitReplication((await waitedInVain) ? () => false : patience());
  for (const [id, stop] of compare.stops) {
    reached.set(id, later(startOf(id), stop));
    stalled.set(id, cursorOf(id));
  }
  for (const [id, place] of reached) reached.set(id, holes.placeAfter(id, place));
  return { reached, stalled, holes };
}

function tracesOf(
  { comparison, source, readers }: Compare,
  destination: Layout,
  before?: AuditProgress,
): Pick<AuditProgress, 'traces'> {
  if (comparison.options.brokerCopies === undefined) return {};
  const traceOf = (side: keyof typeof readers, layout: Layout) => ({
    createdAtMs: before?.traces?.[side].createdAtMs || createdAtMsOf(layout),
    witnesses: withWitnesses(before?.traces?.[side].witnesses, readers[side]),
  });
  return { traces: { source: traceOf('source', source.layout), destination: traceOf('destination', destination) } };
}

/**
 * Begins again if a classic topic was created again or restored. On the destination that is a difference, because the brokers do
 * not send the lost copies again. It is none if the topic was emptied on both clusters.
 */
async function restartIfBroken(
  ports: RoundPorts,
  before: AuditProgress,
  options: RoundOptions,
): Promise<Round | undefined> {
  const { traces } = before;
  if (traces === undefined) return undefined;
  const ofDestination = await whyBroken(ports.destination, traces.destination, options);
  // A partition of a new source may have come into being only with the subscription of the audit.
  if (ofDestination !== undefined) ports.forgetLayouts?.();
  const ofSource =
    (await whyBroken(ports.source, traces.source, options)) ?? (await whyShorter(ports, before, options));
  if (ofDestination === undefined && ofSource === undefined) return undefined;
  const isLost = ofDestination !== undefined && !(await isEmptiedOnBoth(ports, { ...before, traces }, options));
  const progress = await firstProgress(await Compare.begin(ports, options), before, options);
  // The positions of the gaps can mean other entries now, so only their number is still reported.
  const missing = ofSource === undefined ? 0 : messagesIn(before.gaps);
  const counts = { missing, changed: 0, extra: 0, outOfOrder: 0, unexamined: isLost ? 1 : 0 };
  return {
    progress: ofSource === undefined ? progress : { ...progress, gaps: undefined },
    isCut: false,
    withdraws: await hasSourceFollowed(ports, { ...before, traces }, options),
    ...(hasDifferences(counts) && { found: { ...counts, example: lostCopyText(`${ofDestination ?? ofSource}`) } }),
  };
}

/**
 * A partition that had no entry has no witness, but after a restore it ends before the audit's place. The destination needs no such
 * test, because it stores the progress, which its restore takes back too.
 */
async function whyShorter(
  { source, frontiers }: RoundPorts,
  before: AuditProgress,
  options: RoundOptions,
): Promise<string | undefined> {
  const reader = new TopicReader(source, options);
  for (const [id, frontier] of frontiers ?? []) {
    const place = before.source.get(id)?.after;
    if (place === 'end' || hasReached(frontier, place)) continue;
    // Another process can have stored its progress after the ports were created.
    const segment = (await reader.layout()).segments.get(id);
    if (segment !== undefined && !hasReached(await reader.end(segment), place)) return `${source.cluster} was restored`;
  }
  return undefined;
}

/** The audit begins at the present ends. The destination's are taken first, so that all later entries have their copies after them. */
async function firstProgress(
  compare: Compare,
  before: AuditProgress | undefined,
  { clock }: RoundOptions,
): Promise<AuditProgress> {
  const { readers, cursors } = compare;
  const destination = await readers.destination.snapshot();
  // A message that is stored during the snapshot can come after the ends, and the next comparison has to cover it.
  const upToMs = timeOfDay(clock);
  const source = await readers.source.snapshot();
  if (compare.comparison.options.brokerCopies !== undefined)
    await Promise.all([readEnds(readers.source, source), readEnds(readers.destination, destination)]);
  const nowMs = Math.max(timeOfDay(clock), lastStepBackMs(cursors));
  return {
    source: marksOf(source.layout, (id) => ({ after: source.ends.get(id) })),
    destination: marksOf(destination.layout, (id) => ({
      copiesAfter: destination.ends.get(id),
      resume: destination.ends.get(id),
      seen: destination.ends.get(id),
    })),
    spans: [],
    gaps: before?.gaps,
    unverified: before?.unverified,
    ...tracesOf(compare, destination.layout),
    sinceMs: nowMs,
    soundSinceMs: nowMs,
    upToMs,
    compared: before?.compared ?? 0,
    notCompared: before?.notCompared ?? 0,
  };
}

/** The last entries become witnesses, so that a restore shows even if no comparison has ended before it. */
async function readEnds(reader: TopicReader, { layout, ends }: Snapshot): Promise<void> {
  await reader.each(layout, async (segment) => {
    const end = ends.get(segment.segmentId);
    if (typeof end === 'object' && end.entryId !== LAST_ID)
      await reader.read(segment, positionBefore(end), end, () => true);
    return true;
  });
}

function marksOf<Mark>({ segments }: Layout, of: (segmentId: number) => Mark) {
  return new Map(Array.from(segments, ([id, segment]) => [id, { ...markOf(segment), ...of(id) }]));
}

async function causeOf(segmentId: number, hasOnlySeenCopies: boolean, ports: RoundPorts): Promise<string> {
  const [from, to] = [ports.source.cluster, ports.destination.cluster];
  const why = (await ports.whyDropped?.(segmentId)) ?? `The retention on ${from} is too short for the audit`;
  return deletionText({ from, to, why, hasOnlySeenCopies });
}

function exampleOf(
  entry: Difference | MovedCopy | undefined,
  late: LateCopy | undefined,
  ports: ComparedPorts,
): string {
  const from = ports.source.cluster;
  const part = ports.brokerCopies ? 'partition' : 'segment';
  if (entry !== undefined) return `entry ${entryKey(entry.position)} in ${part} ${entry.segmentId} of ${from}`;
  return late === undefined ? `an entry that ${from} has deleted` : `entry ${entryKey(late.position)} of ${from}`;
}
