/** How a process comes to replicate a segment: it owns the whole topic, or it shares the segments with other processes. */
import type { Segment } from '../../../modules/layout/index.js';
import type { CursorRecord, CursorStore } from '../../ports/index.js';
import type { SegmentDriver } from '../segment/driver.js';
import type { ClaimHost } from './claims.js';
import type { Pacing } from './pacing.js';

export interface Ownership {
  /** The store through which this process writes its cursors. */
  readonly cursors: CursorStore;
  /** The segments that this process waits to claim. None of them has a driver. */
  readonly unclaimed: ReadonlySet<number>;
  /** Loads the cursors into `records`. If there are none and `startsAtEnd` is set, skips the existing entries. */
  load(startsAtEnd: boolean, signal: AbortSignal): Promise<void>;
  /** Replicates a segment that has no driver, as soon as this process may. */
  takeUp(segment: Segment): void;
  /** True while a drained segment that has no driver here may have got new entries after a restore. It does not count as drained. */
  isDoubted?(segmentId: number): boolean;
  /** Follows the progress of other processes, until the signal aborts. */
  followOthers?(signal: AbortSignal): Promise<void>;
  /** Stops to compete for the segments that the test selects. */
  giveUp?(selects: (segmentId: number) => boolean): void;
}

/** The parts of the replicator that an ownership uses. */
export interface OwnershipHost
  extends Pick<ClaimHost, 'source' | 'clock' | 'random' | 'stopping' | 'sourceLayout' | 'resume' | 'retry'> {
  /** The latest known cursors, by source segment. */
  readonly records: Map<number, CursorRecord>;
  readonly drivers: ReadonlyMap<number, SegmentDriver>;
  readonly pacing: Pacing;
  /** Aborts when the replicator stops. */
  readonly signal: AbortSignal;
  /** Creates the driver of a segment, which starts when `startReady` finds its parents drained. */
  begin(segment: Segment, record: CursorRecord): SegmentDriver;
  /** Forgets the driver of a segment. */
  end(segmentId: number): void;
  startReady(): void;
  isPaused(segmentId: number): boolean;
  /** Runs a task in the background, and reports its failure. */
  run(segmentId: number | undefined, task: Promise<void>): void;
}
