/** Asks a remote with dedup windows what it has. Each segment answers with a watermark: the last position that it has stored. */
import { comparePositions, formatSourcePosition, later, type SourcePosition } from '../../../../modules/entry/index.js';
import { isLegacy } from '../../../../modules/layout/index.js';
import type { Checkpoints } from '../cursor/cursor.js';
import type { Lane } from '../lanes/lane.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import type { Recovery } from '../segment/segment-events.js';
import type { SegmentState } from '../segment/segment-state.js';
import type { LaneControl, Opened, Question, RemoteCopies } from './remote-copies.js';

export class Watermarks implements RemoteCopies {
  readonly dropsRepeats = true;
  private layout: RemoteTopicLayout | undefined;
  /** The highest watermark of a sealed segment. */
  private sealedUpTo: SourcePosition | undefined;

  constructor(
    private readonly state: SegmentState,
    private readonly lanes: LaneControl,
  ) {}

  setLayout(layout: RemoteTopicLayout): void {
    this.layout = layout;
  }

  question(segmentId: number): Question {
    return { segmentId, checkpoint: undefined };
  }

  opened(lane: Lane, { watermark, floors = [], lastPosition }: Opened): boolean {
    const known = floors.reduce((last, floor) => later(last, floor.watermark), later(watermark, this.sealedUpTo));
    if (known !== undefined && (lastPosition === undefined || comparePositions(whole(known), lastPosition) > 0)) {
      const last = lastPosition === undefined ? 'nothing' : `up to ${formatSourcePosition(lastPosition)}`;
      // Stop, because the source was rebuilt and the remote would take its new entries for duplicates.
      const message = `the remote has ${formatSourcePosition(known)}, but the source has written ${last}`;
      this.state.stop('sourceWentBackwards', message);
      return false;
    }
    this.add(lane.segmentId, watermark);
    for (const floor of floors) this.state.found.addFloor(floor);
    return true;
  }

  answered(segmentId: number, answer: Recovery): void {
    if (answer.type === 'watermark') {
      this.sealedUpTo = later(this.sealedUpTo, answer.watermark);
      this.add(segmentId, answer.watermark);
    }
    this.lanes.forget(segmentId);
  }

  /** Keeps what a process that has read this remote back has stored. */
  current(): Checkpoints {
    const { checkpoints, remoteCreatedAtMs } = this.state.start.record;
    return { checkpoints, ...(remoteCreatedAtMs && { remoteCreatedAtMs }) };
  }

  /** A watermark holds for the range of its segment. The range of a legacy segment does not describe its keys. */
  private add(segmentId: number, watermark: SourcePosition | undefined): void {
    const segment = this.layout?.segments.get(segmentId);
    if (watermark === undefined || segment === undefined || isLegacy(segment)) return;
    this.state.found.addWatermark(segment.range, watermark);
  }
}

function whole({ ledgerId, entryId }: SourcePosition): SourcePosition {
  return { ledgerId, entryId };
}
