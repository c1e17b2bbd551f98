/** Ends the replication of segments that the source has deleted, and removes their cursors. */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { timeOfDay } from '../../../platform/index.js';
import {
  forgottenSegment,
  hasOmissions,
  hasOrphan,
  noteOf,
  prunedAfterRestore,
  readFromOf,
  recordOf,
  resetSessionOf,
  restorableIds,
  type SourceLoss,
  type SourceNotes,
  stepBack,
  withLoss,
  withStepBack,
} from '../../core/replication/index.js';
import { beginningOf } from '../../core/subscriptions/index.js';
import type { CursorRecord, CursorStore } from '../../ports/index.js';
import { claimIdOf, loadAsWritten } from '../recovery/sessions.js';
import { type GapPorts, judgeGap } from '../restores/gaps.js';
import type { Ownership, OwnershipHost } from './ownership.js';

export class DeletedSegments {
  /** False until the cursors of the deleted segments were compared with their notes. */
  private hasCompared = false;
  private hasRecalled = false;

  constructor(
    private readonly host: OwnershipHost,
    private readonly ownership: Ownership,
    private readonly cursors: CursorStore,
    private readonly reports: {
      dontStart(segmentId: number): void;
      written(segmentId: number, record: CursorRecord): void;
      deleted(segmentId: number, loss: SourceLoss | 'passed'): void;
    },
  ) {}

  /** Call this before the segments of a layout begin, because their cursors remove the signs of a restore and of a new topic. */
  async keepSigns(layout: Layout): Promise<void> {
    if (!this.hasRecalled) await this.recall(layout);
    this.hasRecalled = true;
    await this.keepBeginning(layout);
  }

  /** Gives an unfinished cursor to a pruned segment that the restored cursors have forgotten, so that `close` reports its loss. */
  private async recall(layout: Layout): Promise<void> {
    const notes = hasOrphan(layout, this.host.records) ? await this.host.source.notes?.load() : undefined;
    if (notes === undefined || notes.length === 0) return;
    const forgotten = forgottenSegment(layout, await this.cursors.load(), notes);
    if (forgotten !== undefined) await this.store(...forgotten);
  }

  private async keepBeginning(layout: Layout): Promise<void> {
    const changed = (cursors: ReadonlyMap<number, CursorRecord>) => {
      const first = layout.segments.has(0) ? undefined : cursors.get(0);
      if (first === undefined) return undefined;
      const beganAtMs = beginningOf({ layout, cursors });
      return beganAtMs > (first.beganAtMs ?? first.createdAtMs ?? 0) ? { ...first, beganAtMs } : undefined;
    };
    if (changed(this.host.records) === undefined) return;
    const record = changed(await this.cursors.load());
    if (record !== undefined) await this.store(0, record);
  }

  private async store(segmentId: number, record: CursorRecord): Promise<void> {
    const { type } = await this.cursors.write(new Map([[segmentId, record]]));
    if (type === 'fenced')
      throw new Error(`another process has written the cursor of the deleted segment ${segmentId}`);
    this.reports.written(segmentId, record);
  }

  /** Reports the segments that the source has deleted before they were drained, and ends their replication. */
  async close(layout: Layout): Promise<void> {
    const { records, drivers } = this.host;
    for (const segmentId of new Set([...records.keys(), ...drivers.keys()])) {
      const driver = drivers.get(segmentId);
      const isDone = records.get(segmentId)?.drained || driver?.isDrained;
      if (layout.segments.has(segmentId) || segmentId >= layout.nextSegmentId || isDone) continue;
      const own = driver && {
        record: driver.latestRecord,
        lastStored: records.get(segmentId),
        lastRead: driver.lastUnsettled,
        wasIdle: driver.isIdle,
      };
      driver?.abandon();
      this.reports.dontStart(segmentId);
      const { record, loss } = await closeVanished({ ...this.host, cursors: this.cursors }, layout, segmentId, own);
      if (record === undefined) {
        records.delete(segmentId);
        this.host.end(segmentId);
        this.ownership.giveUp?.((id) => id === segmentId);
      } else records.set(segmentId, record);
      if (loss !== undefined) this.reports.deleted(segmentId, loss);
      this.hasCompared = false;
    }
    const { run, retry, signal } = this.host;
    if (!this.hasCompared)
      run(
        undefined,
        retry('the notes', signal, () => this.noteRestores(layout)),
      );
    this.hasCompared = true;
  }

  /** Nothing is left to send again in a deleted segment, but a switch must know what the source has forgotten there. */
  private async noteRestores(layout: Layout): Promise<void> {
    const { source, records, clock } = this.host;
    if (![...records].some(([id, { noted }]) => noted !== undefined && !layout.segments.has(id))) return;
    const stored = await loadAsWritten(this.cursors);
    const notes = await source.notes?.load();
    if (notes === undefined) return;
    for (const [segmentId, { noted: _, ...record }] of prunedAfterRestore(layout, stored, notes)) {
      const from = noteOf(notes, segmentId, record.createdAtMs)?.last;
      const step = stepBack('source', Math.floor(timeOfDay(clock)), from, record.settled);
      await this.store(segmentId, withStepBack(record, step));
    }
  }

  /** Removes the stored cursors of segments that the source has deleted, except those that a restore may need. */
  async forget(layout: Layout): Promise<void> {
    const { records, drivers } = this.host;
    this.ownership.giveUp?.((id) => this.ownership.unclaimed.has(id) && !layout.segments.has(id));
    // The cursor of a deleted topic stays while its id can still be given to a new segment. A removal has no session, so nothing
    // would stop it from removing the cursor that another process has just written for that segment.
    const isPruned = (id: number) => id < layout.nextSegmentId && !layout.segments.has(id);
    const deleted = new Map([...records].filter(([id, record]) => record.drained && isPruned(id)));
    const gone = [...deleted.keys()];
    if (gone.length === 0) return;
    // Without any cursor, the next process would search all that the remote retains. So one cursor stays until a later layout.
    const hasOthers = [...layout.segments.values()].some((segment) => recordOf(segment, records) !== undefined);
    const lossesOf = (id: number) => records.get(id)?.losses ?? [];
    const kept = hasOthers ? undefined : gone.findLast((id) => lossesOf(id).length === 0);
    const restorable = restorableIds(deleted, layout);
    const removed = gone.filter((id) => id !== kept && !restorable.has(id));
    const claims = gone.map(claimIdOf).filter((id) => records.delete(id));
    // A cursor that lists omitted entries stays: other clusters may have copies of them, which a switch must not acknowledge.
    // The cursor of segment 0 stays too, because a switch needs its creation time.
    const hasForgotten = (id: number) =>
      (records.get(id)?.earlierStepBacks ?? records.get(id)?.stepBack)?.side === 'source';
    const complete = removed.filter(
      (id) => id !== 0 && !hasOmissions(records.get(id)) && !hasForgotten(id) && lossesOf(id).length === 0,
    );
    const changes = new Map([...complete, ...claims].map((id) => [id, undefined]));
    if (changes.size > 0) await this.ownership.cursors.write(changes);
    for (const id of removed) if (lossesOf(id).length === 0) records.delete(id);
    for (const id of gone) {
      if (drivers.get(id)?.isUnchecked) drivers.get(id)?.abandon();
      this.host.end(id);
    }
    this.ownership.giveUp?.((id) => gone.includes(id));
  }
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
  ports: GapPorts & { readonly cursors: CursorStore; readonly signal: AbortSignal },
  { segments }: Pick<Layout, 'segments'>,
  segmentId: number,
  own: OwnSegment | undefined,
): Promise<{ readonly loss?: SourceLoss | 'passed' | undefined; readonly record: CursorRecord | undefined }> {
  // The notes are loaded first, because they could otherwise pass the cursors.
  const notes = await ports.source.notes?.load();
  const records = await ports.cursors.load();
  const stored = records.get(segmentId) ?? (own && !isFinishedElsewhere(own, records) ? own.record : undefined);
  if (stored === undefined || stored.drained) return { record: stored };
  // The report also stands for the deleted successors of the segment, of which restored cursors know nothing.
  const isUnknown = ({ segmentId: id, createdAtMs, first, last }: SourceNotes[number]) =>
    id >= segmentId &&
    createdAtMs >= (stored.createdAtMs ?? 0) &&
    !segments.has(id) &&
    // A segment that has started at its end has a note before its first cursor is stored.
    !hasReached((id === segmentId && first === undefined ? stored : records.get(id))?.settled, last);
  const place = { segmentId, record: stored, from: readFromOf(stored), signal: ports.signal };
  const judged = await judgeGap(ports, place, {
    gap: async () => (own?.lastRead === undefined ? 'unknown' : 'entries'),
    cursor: async () => (notes === undefined ? 'unknown' : notes.some(isUnknown) ? 'behind' : 'current'),
    // A read that was waiting would have returned any further entry.
    ...(own?.wasIdle && { absence: async () => 'brief' }),
  });
  const loss = typeof judged === 'object' ? { ...judged, ...(own?.lastRead && { to: own.lastRead }) } : judged;
  const record = {
    ...stored,
    drained: true,
    ...(typeof loss === 'object' && { losses: withLoss(stored.losses, loss) }),
  };
  const { type } = await ports.cursors.write(new Map([[segmentId, record]]));
  if (type === 'fenced') throw new Error(`another process has written the cursor of the deleted segment ${segmentId}`);
  return { loss, record };
}

/**
 * Explains a missing cursor. A process removes one only if its segment was drained without a loss, or at a reset. But the cursor may
 * also never have been written, or its store may have gone back in time, so there must be a trace of a later session.
 */
function isFinishedElsewhere({ record, lastStored }: OwnSegment, records: ReadonlyMap<number, CursorRecord>): boolean {
  const isReplaced = resetSessionOf(records) > record.session;
  return isReplaced || [...records.values()].some(({ session }) => lastStored && session > lastStored.session);
}
