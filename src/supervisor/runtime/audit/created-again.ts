/**
 * Tells a classic destination that has lost its copies from a topic that was emptied. Operators empty a topic by deleting it on both
 * clusters, in any order, and a comparison can come between the two deletions.
 */

import { type Entry, hasReached, parseEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { type AuditProgress, copyIn, whyLeftOut } from '../../core/comparison/index.js';
import { createdAgainText, createdAtMsOf, isCreatedAgain } from './bookmark.js';
import { type ComparedPorts, timeOfDay } from './compare.js';
import { type ReaderOptions, TopicReader } from './reader.js';

/** Deletions on two clusters within this time count as one step of an operator, in milliseconds. */
const ONE_STEP_MS = 10 * 60_000;

export const lostCopyText = (cause: string): string => `a lost copy: ${cause}`;

type Traced = AuditProgress & { readonly traces: NonNullable<AuditProgress['traces']> };

/** True if the destination was created again, and its old topic had no copy of a message of the present source. */
export async function isEmptiedOnBoth(ports: ComparedPorts, before: Traced, options: ReaderOptions): Promise<boolean> {
  const source = new TopicReader(ports.source, options);
  const destination = new TopicReader(ports.destination, options);
  const destinationLayout = await destination.layout();
  if (!isCreatedAgain(before.traces.destination, destinationLayout)) return false;
  const layout = await source.layout();
  if (!isCreatedAgain(before.traces.source, layout)) {
    const hasComparedCopies = before.spans.length > 0;
    // An old source can have sent messages before the audit began, and have deleted them since.
    if (hasComparedCopies || isFromEarlierStep(layout, destinationLayout)) return false;
  }
  // An application can have written to the new source while the old destination still took the copies.
  const cursors = await ports.cursors.load();
  for (const segment of layout.segments.values()) {
    const original = await firstOriginal(source, segment, cursors.get(segment.segmentId)?.settled, ports);
    if (original !== undefined && (await isCopiedToOldTopic(original, destination, ports))) return false;
  }
  return true;
}

/** A partition that does not exist yet has no creation time, and has sent nothing. */
function isFromEarlierStep(source: Layout, destination: Layout): boolean {
  const createdAtMs = createdAtMsOf(source);
  return createdAtMs !== 0 && createdAtMsOf(destination) - createdAtMs > ONE_STEP_MS;
}

/** True if the only stored difference is a new destination, and the source has followed it. */
export async function hasSourceFollowed(
  ports: ComparedPorts,
  before: Traced,
  options: ReaderOptions,
): Promise<boolean> {
  if (before.differences === undefined) return false;
  const { example, atMs, missing, changed, extra, outOfOrder } = before.differences;
  const isNewDestination = example === lostCopyText(createdAgainText(ports.destination.cluster));
  if (!isNewDestination || missing + changed + extra + outOfOrder > 0) return false;
  if (timeOfDay(options.clock) - atMs > ONE_STEP_MS) return false;
  return isCreatedAgain(before.traces.source, await new TopicReader(ports.source, options).layout());
}

interface Original {
  readonly partition: number;
  readonly position: SourcePosition;
  readonly entry: Entry;
}

/** The first entry of a partition that is owed to the destination, if the replicator has passed it. */
async function firstOriginal(
  source: TopicReader,
  segment: Segment,
  replicatedUpTo: SourcePosition | undefined,
  ports: ComparedPorts,
): Promise<Original | undefined> {
  let first: Original | undefined;
  const end = await source.end(segment);
  await source.read(segment, undefined, replicatedUpTo && end, ({ bytes, position }) => {
    if (!hasReached(replicatedUpTo, position)) return false;
    const entry = parseEntry(bytes);
    if (whyLeftOut(entry, { to: ports.destination.cluster }) !== undefined) return true;
    first = { partition: segment.segmentId, position, entry };
    return false;
  });
  return first;
}

/** The replicator keeps the order. So if the new topic has got the first original, it has got all later ones. */
async function isCopiedToOldTopic(original: Original, destination: TopicReader, ports: ComparedPorts) {
  const segment = (await destination.layout()).segments.get(original.partition);
  if (segment === undefined) return true;
  // The new topic may have deleted the copy already.
  if (segment.createdAtMs > 0 && original.entry.publishedAtMs > segment.createdAtMs) return false;
  let firstCopied: SourcePosition | undefined;
  await destination.read(segment, undefined, await destination.end(segment), ({ bytes, position }) => {
    firstCopied = copyIn(bytes, position, ports.source.cluster)?.source;
    return firstCopied === undefined;
  });
  return firstCopied === undefined || !hasReached(original.position, firstCopied);
}
