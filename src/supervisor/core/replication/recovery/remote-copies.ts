/**
 * Before a lane sends, it asks one question: what does the remote already have? A remote with dedup windows answers with a
 * watermark, see watermarks.ts. Any other remote is searched for copies, see read-back.ts. Both put the answer into `KnownCopies`,
 * and the planner sends only the rest. docs/internals/life-of-an-entry.md explains why nothing is lost or doubled.
 */
import type { SourcePosition } from '../../../../modules/entry/index.js';
import type { Segment } from '../../../../modules/layout/index.js';
import type { Checkpoints } from '../cursor/cursor.js';
import type { Lane } from '../lanes/lane.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import type { FollowedSegment, Recovery, SegmentEffect, SegmentEvent } from '../segment/segment-events.js';
import type { SealedQuestions } from './sealed-questions.js';

export type Question = Omit<Extract<SegmentEffect, { type: 'open' }>, 'type' | 'laneId'>;
export type Opened = Extract<SegmentEvent, { type: 'opened' }>;
export type SearchEvent = Extract<SegmentEvent, { type: 'found' | 'empty' | 'end' | 'searchLost' }>;

/** The optional members keep a search short and possible. A remote with dedup windows needs none of them. */
export interface RemoteCopies {
  /** True if the remote drops an entry that it has stored before. Then a send may be repeated without a new question. */
  readonly dropsRepeats: boolean;
  /** Call this before the lanes to sealed segments close. */
  setLayout(layout: RemoteTopicLayout): void;
  /** Returns the question to a remote segment: with the lane that opens a producer, or without one if the segment is sealed. */
  question(segmentId: number, opening?: Lane): Question;
  /** Takes the answer of an active segment. Returns true if the lane may send now. */
  opened(lane: Lane, answer: Opened): boolean;
  /** Takes the answer of a sealed segment, and ends its lane. */
  answered(segmentId: number, answer: Recovery): void;
  /** Returns what the next cursor record must say, so that a successor can ask too. */
  current(): Checkpoints;

  /** True if a successor has nothing to ask, and this process sends nothing before it has stored the opposite. */
  readonly isClear?: boolean;
  added?(lane: Lane): void;
  /** Call this before a sealed segment is forgotten. It gets no more copies, and all that it has are known. */
  ended?(segmentId: number): void;
  /** Finds the remote segments that need neither a lane nor a question. Call this after a new layout. */
  findUnused?(): void;
  /** Opens lanes before an entry needs them. */
  openAhead?(): void;
  /** Closes the lanes that no entry needs. Returns the time at which the next one may close. */
  closeQuiet?(): number | undefined;
  take?(event: SearchEvent): void;
  sent?(lane: Lane, position: SourcePosition): void;
  stored?(lane: Lane, position: SourcePosition, at: SourcePosition): void;
  /** Call this after the cursor has moved. */
  settledTo?(position: SourcePosition): void;
  written?(record: Checkpoints): void;
  followed?(): readonly FollowedSegment[];
}

/** The operations on lanes that the answer of a remote can cause. */
export interface LaneControl {
  /** By remote segment. */
  readonly bySegment: ReadonlyMap<number, Lane>;
  readonly questions: Pick<SealedQuestions, 'isAnswered' | 'isOpen'>;
  /** Returns the lane that waits for the producer with this id. */
  opening(laneId: number | undefined): Lane | undefined;
  /** Asks the sealed segments before a remote segment. True if all have answered, so that a send cannot overtake one to them. */
  isGateOpen(segment: Segment): boolean;
  /** Returns the lane to a remote segment, and opens it if its gate is open. */
  open(segment: Segment): Lane;
  begin(lane: Lane): void;
  /** Removes the lane to an active segment. */
  remove(lane: Lane, hasProducer: boolean): void;
  /** Removes the lane to a sealed segment, and the question to it. */
  forget(segmentId: number): void;
}
