/** Ends the replication of segments that the source has deleted, and removes their cursors. */
import type { Layout } from '../../core/layout/index.js';
import { hasOmissions, isDeleted, recordOf, restorableIds, type SourceLoss } from '../../core/replication/index.js';
import type { CursorStore } from '../../ports/index.js';
import { claimIdOf } from '../recovery/fencing.js';
import { closeVanished } from './losses.js';
import type { Ownership, OwnershipHost } from './ownership.js';

export class DeletedSegments {
  constructor(
    private readonly host: OwnershipHost,
    private readonly ownership: Ownership,
    private readonly cursors: CursorStore,
    private readonly reports: { dontStart(segmentId: number): void; lost(segmentId: number, loss: SourceLoss): void },
  ) {}

  /** Reports the segments that the source has deleted before they were drained, and ends their replication. */
  async close({ segments, nextSegmentId }: Layout): Promise<void> {
    const { source, clock, records, drivers } = this.host;
    for (const segmentId of new Set([...records.keys(), ...drivers.keys()])) {
      if (segments.has(segmentId) || segmentId >= nextSegmentId || records.get(segmentId)?.drained) continue;
      const driver = drivers.get(segmentId);
      if (driver?.isDrained) continue;
      const own = driver && {
        record: driver.latestRecord,
        lastStored: records.get(segmentId),
        lastRead: driver.lastUnsettled,
        wasIdle: driver.isIdle,
      };
      driver?.abandon();
      this.reports.dontStart(segmentId);
      const { record, loss } = await closeVanished({ source, cursors: this.cursors, clock }, segmentId, own);
      if (record === undefined) {
        records.delete(segmentId);
        this.host.end(segmentId);
        this.ownership.giveUp?.((id) => id === segmentId);
      } else records.set(segmentId, record);
      if (loss !== undefined) this.reports.lost(segmentId, loss);
    }
  }

  /** Removes the stored cursors of segments that the source has deleted, except those that a restore may need. */
  async forget(layout: Layout): Promise<void> {
    const { source, records, drivers } = this.host;
    this.ownership.giveUp?.((id) => this.ownership.unclaimed.has(id) && !layout.segments.has(id));
    const deleted = new Map([...records].filter(([id, record]) => record.drained && isDeleted(id, record, layout)));
    const gone = [...deleted.keys()];
    if (gone.length === 0) return;
    // Without any cursor, the next process would search all that the remote retains. So one cursor stays until a later layout.
    const hasOthers = [...layout.segments.values()].some((segment) => recordOf(segment, records) !== undefined);
    const lossesOf = (id: number) => records.get(id)?.losses ?? [];
    const kept = hasOthers ? undefined : gone.findLast((id) => lossesOf(id).length === 0);
    const restorable = source.holds && restorableIds(deleted, layout);
    const removed = gone.filter((id) => id !== kept && !restorable?.has(id));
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
