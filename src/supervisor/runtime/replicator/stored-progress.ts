/** Checks segments that this process does not replicate, by their stored cursors. It changes nothing. */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { createdAtMsOf, isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { orUndefined } from '../../../platform/index.js';
import { noteOf, readFromOf, recordOf } from '../../core/replication/index.js';
import type { Clock, CursorRecord, CursorStore, RemoteTopic, RemoteTopicLayout } from '../../ports/index.js';
import { currentLayout } from '../current-layout.js';
import { StepBackCheck } from '../restores/check.js';
import { SegmentEvidence } from '../restores/evidence.js';
import type { Source } from '../source.js';

export interface ProgressPorts {
  readonly source: Source;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  readonly clock: Clock;
  /** The layout of the remote, if a replicator follows it. */
  remoteLayout?(): RemoteTopicLayout | undefined;
}

/** By this time, in milliseconds, a process has got the claim on a free segment. */
const CLAIM_MS = 5_000;

export class StoredProgress {
  private readonly createdAtMs: number;

  constructor(private readonly ports: ProgressPorts) {
    this.createdAtMs = ports.clock.now();
  }

  /**
   * Returns the segments of which the remote has all acknowledged entries. A restore leaves the subscription where it was. It takes
   * the cursor back, or removes copies that the cursor names. A segment is left out if a cluster does not answer.
   */
  async confirmed(segments: readonly Segment[], layout: Layout, signal: AbortSignal): Promise<readonly Segment[]> {
    if (segments.length === 0) return [];
    return (await orUndefined(() => this.check(segments, layout, signal))) ?? [];
  }

  /** The stored cursors, if they can show more progress than the subscription. */
  async cursorsAhead(): Promise<ReadonlyMap<number, CursorRecord>> {
    const { source, cursors } = this.ports;
    return (source.needsLateAcknowledgements ? await orUndefined(() => cursors.load()) : undefined) ?? new Map();
  }

  private async check(segments: readonly Segment[], layout: Layout, signal: AbortSignal): Promise<readonly Segment[]> {
    const { source, remote, cursors, clock } = this.ports;
    // A cursor is stored before its acknowledgement, so the cursors are loaded last.
    const passed = await this.passedPositions(segments);
    const records = await cursors.load();
    const known = this.ports.remoteLayout?.() ?? (await currentLayout((ending) => remote.layouts(ending), signal));
    const remoteLayout = () => this.ports.remoteLayout?.() ?? known;
    const ports = {
      ...{ source, remote, cursors, clock, records, remoteLayout },
      options: { codecs: {} },
      loadUnwatched: () => cursors.load(),
      areCursorsOnRemote: cursors.isOnRemote === true,
      undoneSegments: new Set<string>(),
      sourceLayout: () => layout,
    };
    const isConfirmed = async (segment: Segment, position: SourcePosition | undefined) => {
      const record = recordOf(segment, records);
      // The children of a drained segment check its copies.
      if (record === undefined || record.drained) return record !== undefined;
      if (!(await this.hasPassed(segment, record, position, signal))) return false;
      const evidence = new SegmentEvidence(record, remote, remoteLayout);
      const checked = { ...segment, legacy: isLegacy(segment) };
      return new StepBackCheck(ports, checked, evidence, () => record, signal, ignore).hasAllCopies();
    };
    const results = await Promise.all(segments.map((one, i) => orUndefined(() => isConfirmed(one, passed[i]))));
    return segments.filter((_, i) => results[i]);
  }

  /** For each segment, the position up to which the source takes its entries for replicated. */
  private async passedPositions(segments: readonly Segment[]): Promise<readonly (SourcePosition | undefined)[]> {
    const { source, clock } = this.ports;
    const notes = await source.notes?.load();
    if (notes !== undefined) return segments.map((one) => noteOf(notes, one.segmentId, createdAtMsOf(one))?.last);
    // A source with claims may tell the position only to the owner of a segment. That owner has compared it at its start.
    const hasOtherOwner = source.claims !== undefined && clock.now() - this.createdAtMs >= CLAIM_MS;
    const ask = ({ segmentId }: Segment) => source.acknowledged(segmentId);
    return Promise.all(segments.map((one) => (hasOtherOwner ? orUndefined(() => ask(one)) : ask(one))));
  }

  private async hasPassed(
    { segmentId }: Segment,
    record: CursorRecord,
    position: SourcePosition | undefined,
    signal: AbortSignal,
  ): Promise<boolean> {
    const from = readFromOf(record);
    if (position === undefined || hasReached(from, position)) return true;
    return (await this.ports.source.markers.hasOnlyMarkers?.(segmentId, from, position, signal)) === true;
  }
}

const ignore = (): void => undefined;
