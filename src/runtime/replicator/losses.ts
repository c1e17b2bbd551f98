/** Decides what to report when the source has deleted a range of entries or a whole segment. */
import type { SourcePosition } from '../../core/entry/index.js';
import {
  causeOf,
  type DiscardRule,
  isAlarming,
  resetSessionOf,
  type SourceGap,
  type SourceLoss,
  withLoss,
} from '../../core/replication/index.js';
import { orUndefined } from '../../platform/index.js';
import type { Clock, CursorRecord, CursorStore, EntrySource } from '../../ports/index.js';

export interface LossPorts {
  readonly source: EntrySource;
  readonly clock: Clock;
}

/**
 * Returns the loss that a gap after the position `from` stands for, if any. `record` is the latest cursor of the segment.
 * `isResent` is true if the segment has begun before the position of its subscription.
 */
export async function lossIn(
  ports: LossPorts,
  { upTo: to, held }: SourceGap,
  from: SourcePosition | undefined,
  {
    segmentId,
    record,
    isResent,
  }: { readonly segmentId: number; readonly record: CursorRecord; readonly isResent: boolean },
): Promise<SourceLoss | undefined> {
  const isNew = segmentId >= (record.firstNewSegmentId ?? Number.POSITIVE_INFINITY);
  const isOwed = isNew || (isResent && held === 'entries');
  // Replication of an older segment begins at the first entry that the source still has.
  if (held === 'nothing' || (from === undefined && !isOwed)) return undefined;
  const loss = { ...(await judged(ports, held === 'entries', record)), ...(from && { from }), to };
  // The first read of every segment passes an unknown range, even if nothing was ever deleted.
  return from !== undefined || isAlarming(loss) ? loss : undefined;
}

interface OwnSegment {
  readonly record: CursorRecord;
  /** The cursor that this process has last loaded or written. */
  readonly lastStored: CursorRecord | undefined;
  readonly lastRead: SourcePosition | undefined;
  readonly wasIdle: boolean;
}

/**
 * Closes the cursor of a segment that the source has deleted, and returns it with the loss to report. There is no loss if
 * another process has drained the segment. `own` is present if this process was replicating the segment.
 */
export async function closeVanished(
  ports: LossPorts & { readonly cursors: CursorStore },
  segmentId: number,
  own: OwnSegment | undefined,
): Promise<{ readonly loss?: SourceLoss; readonly record: CursorRecord | undefined }> {
  const records = await ports.cursors.load();
  const stored = records.get(segmentId) ?? (own && !isFinishedElsewhere(own, records) ? own.record : undefined);
  if (stored === undefined || stored.drained) return { record: stored };
  const [from, lastRead] = [stored.settled, own?.lastRead];
  const loss = {
    ...(await judged(ports, lastRead !== undefined, stored)),
    ...(from && { from }),
    ...(lastRead && { to: lastRead }),
  };
  // A read that was waiting would have returned any further entry.
  const isLoss = own?.wasIdle !== true || isAlarming(loss);
  const record = { ...stored, drained: true, ...(isLoss && { losses: withLoss(stored.losses, loss) }) };
  const { type } = await ports.cursors.write(new Map([[segmentId, record]]));
  if (type === 'fenced') throw new Error(`another process has written the cursor of the deleted segment ${segmentId}`);
  return { ...(isLoss && { loss }), record };
}

/**
 * Explains a missing cursor. A process removes one only if its segment was drained without a loss, or at a reset. But the cursor may
 * also never have been written, or its store may have gone back in time, so there must be a trace of a later session.
 */
function isFinishedElsewhere({ record, lastStored }: OwnSegment, records: ReadonlyMap<number, CursorRecord>): boolean {
  const isReplaced = resetSessionOf(records) > record.session;
  return isReplaced || [...records.values()].some(({ session }) => lastStored && session > lastStored.session);
}

const RULE_TRIES = 3;

/** Returns no rules if the source keeps failing, because that must neither block replication nor raise an alarm of its own. */
export async function rulesOf(source: EntrySource): Promise<readonly DiscardRule[]> {
  for (let tries = 0; tries < RULE_TRIES; tries++) {
    const rules = await orUndefined(async () => (await source.discardRules?.()) ?? []);
    if (rules !== undefined) return rules;
  }
  return [];
}

async function judged({ source, clock }: LossPorts, isCertain: boolean, record: CursorRecord): Promise<SourceLoss> {
  const atMs = Math.floor(clock.timeOfDay?.() ?? clock.now());
  if (isCertain) return { certainty: 'certain', atMs };
  const rules = await rulesOf(source);
  const cause = causeOf(rules, record.caughtUpAtMs ?? record.createdAtMs ?? 0);
  return { certainty: 'possible', atMs, ...(cause === undefined ? {} : { cause }) };
}
