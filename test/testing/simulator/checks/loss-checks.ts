/** The invariant `reports`: whenever the source has discarded messages that the remote lacks, a report says so, and only then. */

import { formatSourcePosition, hasReached, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { isAlarming } from '../../../../src/supervisor/core/replication/index.js';
import type { Direction, LossReport, ReplicatorProcess } from '../link/direction.js';
import type { SourceEntry } from './truth.js';

export class LossChecks {
  /** The entries that the source has acknowledged before the replicator did. */
  private discarded: SourceEntry[] = [];
  /** Those of them that were discarded after replication had begun. */
  private due: SourceEntry[] = [];
  private readonly reports: LossReport[] = [];
  /** True once the source has discarded anything, even from an empty segment. */
  hasDiscarded = false;
  /** The entries that were replicated to a topic of the remote which was then deleted, once a replicator has noticed that. */
  private undone: readonly SourceEntry[] = [];

  constructor(
    private readonly link: Direction,
    /** True if another process may have acknowledged entries that this one is replicating. */
    private readonly mayBeReplaced: (process: ReplicatorProcess) => boolean,
  ) {}

  discard(entries: readonly SourceEntry[], hasBegun: boolean): void {
    this.hasDiscarded = true;
    this.discarded.push(...entries);
    if (hasBegun) this.due.push(...entries);
  }

  /** Called when the source or remote topic was deleted and created again. */
  recreated(): void {
    this.due = [];
    this.discarded = this.discarded.filter(({ isDeleted }) => !isDeleted);
  }

  /** Called at a reset. Replication then begins again at the oldest entry that is left, so earlier losses need no report. */
  reset(): void {
    this.due = [];
  }

  /** Called when a replicator takes a new topic of the remote for a restored one. What is acknowledged cannot be sent again. */
  remoteWentBack(): void {
    const { source, remote, world } = this.link;
    const entries = [...source.ranges.keys()].flatMap((id) => world.truth.inSegment(source.cluster, id));
    // An entry that was passed on purpose is absent too, and nothing shows the reason once the source has deleted it.
    this.undone = entries.filter(
      ({ messages, excused }) =>
        excused.has(remote.cluster) || messages.some(({ stored }) => stored.get(remote.cluster)?.length === 0),
    );
  }

  reported(process: ReplicatorProcess, report: LossReport): void {
    const { link } = this;
    this.reports.push(report);
    if (process.isOutdated) return;
    // The report of a deleted segment is stored, so even one without a cause, or of a replaced process, stops a cut-over.
    // A process that claims such a segment after its cursor was removed cannot know that it was drained.
    const mustKnow = !link.isShared && !link.source.logs.has(report.segmentId) && !this.hasDiscarded;
    if (!mustKnow && (!isAlarming({ ...report, atMs: 0 }) || this.mayBeReplaced(process))) return;
    const isTrue =
      report.certainty === 'certain'
        ? [...this.discarded, ...this.undone].some((entry) => covers(report, entry))
        : this.hasDiscarded || this.undone.length > 0;
    if (isTrue) return;
    link.broken(`reports: ${process.name} reports a loss in segment ${report.segmentId} that did not happen`);
  }

  /** Returns a discarded entry that the remote lacks, and that no report covers. */
  unreported(isMissing: (entry: SourceEntry) => boolean): string | undefined {
    const { source, remote } = this.link;
    // A process can die after it has stored the loss of a deleted segment. The status of the next one shows it, without an event.
    const stored = [...source.toward(remote.cluster).records].flatMap(([segmentId, { losses = [] }]) =>
      source.logs.has(segmentId) ? [] : losses.map((loss) => ({ ...loss, segmentId })),
    );
    const reports = [...this.reports, ...stored];
    // The report of a deleted segment also stands for its successors, which the source may have deleted too.
    const isReported = (entry: SourceEntry) =>
      reports.some(
        (report) =>
          covers(report, entry) ||
          (!source.logs.has(report.segmentId) &&
            !source.logs.has(entry.segmentId) &&
            source.descends(entry.segmentId, report.segmentId)),
      );
    const entry = this.due.find((one) => isMissing(one) && !isReported(one));
    return entry && `${formatSourcePosition(entry.position)} in segment ${entry.segmentId}`;
  }
}

function covers({ segmentId, from, to }: LossReport, entry: { segmentId: number; position: SourcePosition }): boolean {
  const { position } = entry;
  return segmentId === entry.segmentId && !hasReached(from, position) && (to === undefined || hasReached(to, position));
}
