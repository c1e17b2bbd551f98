/** Reads all segments of a topic in the order of each key: a segment begins when its parents have ended. */
import { comparePositions, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { ownPosition } from '../../send-queue/internal.js';
import { readSegment } from '../records.js';
import type { ReadLimit, SegmentRead, TopicReads } from '../store.js';

const SEGMENTS_AT_ONCE = 32;

export interface Visitor<Data> {
  /** The limit for the next reads together. Undefined ends the walk. */
  room(): ReadLimit | undefined;
  /** Returns how many of the batches it has passed, or `stop` before the first. After fewer than all, the walk leaves that segment. */
  take(segment: Segment, read: SegmentRead<Data>): number | 'stop' | Promise<number | 'stop'>;
}

export class SegmentWalk<Data> {
  /** The segments that had no further batch. */
  readonly ended: Set<number>;

  /** It moves the `cursors`, which have the last batch that is passed in each segment. It does not read the `finished` segments. */
  constructor(
    private readonly topic: Pick<TopicReads<Data>, 'read'>,
    private readonly layout: Layout,
    readonly cursors: Map<number, SourcePosition>,
    finished: Iterable<number> = [],
  ) {
    this.ended = new Set(finished);
  }

  /** Returns true if all segments have ended. A further call reads the active segments again. */
  async run(visitor: Visitor<Data>): Promise<boolean> {
    const { layout, ended, cursors } = this;
    for (const { segmentId } of layout.active) ended.delete(segmentId);
    const left = new Set<number>();
    for (;;) {
      const ready = this.#readySegments(left);
      const room = visitor.room();
      if (room === undefined || ready.length === 0) return [...layout.segments.keys()].every((id) => ended.has(id));
      const limit = {
        maxBatches: Math.ceil(room.maxBatches / ready.length),
        maxBytes: Math.ceil(room.maxBytes / ready.length),
      };
      const reads = await Promise.all(
        ready.map(({ segmentId }) => readSegment(this.topic, segmentId, cursors.get(segmentId), limit)),
      );
      for (const [i, segment] of ready.entries()) {
        const read = reads[i] as SegmentRead<Data>;
        const passed = await visitor.take(segment, read);
        const last = passed === 'stop' ? undefined : read.batches[passed - 1];
        if (last !== undefined) cursors.set(segment.segmentId, ownPosition(last.position));
        if (passed !== read.batches.length) left.add(segment.segmentId);
        else if (passed === 0 || read.factsAtEnd) ended.add(segment.segmentId);
      }
    }
  }

  /** The segment that lags most comes first, so that a busy segment starves no other. */
  #readySegments(left: ReadonlySet<number>): Segment[] {
    const { layout, ended, cursors } = this;
    const isOpen = (id: number): boolean => layout.segments.has(id) && !ended.has(id);
    const ready = [...layout.segments.values()].filter(
      ({ segmentId, parentIds }) => isOpen(segmentId) && !left.has(segmentId) && !parentIds.some(isOpen),
    );
    const cursorOf = ({ segmentId }: Segment): SourcePosition =>
      cursors.get(segmentId) ?? { ledgerId: 0n, entryId: 0n };
    return ready.sort((a, b) => comparePositions(cursorOf(a), cursorOf(b))).slice(0, SEGMENTS_AT_ONCE);
  }
}
