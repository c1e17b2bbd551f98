/** Tracks the questions to sealed remote segments about the entries that they have stored, and repeats those that fail. */
import type { SegmentState } from '../segment/segment-state.js';

interface Question {
  failures: number;
  /** Undefined while the answer is awaited. */
  retryAtMs: number | undefined;
  reason: string;
}

export class SealedQuestions {
  /** Sealed remote segments for which the replicator knows which source entries they contain. Disjoint from `open`. */
  private readonly done = new Set<number>();
  private readonly open = new Map<number, Question>();

  constructor(
    private readonly state: Pick<SegmentState, 'nowMs' | 'retryAt'>,
    private readonly ask: (segmentId: number) => void,
  ) {}

  isAnswered(segmentId: number): boolean {
    return this.done.has(segmentId);
  }

  isOpen(segmentId: number): boolean {
    return this.open.has(segmentId);
  }

  /** Describes the oldest question without an answer; undefined if there is none. */
  get reason(): string | undefined {
    for (const [id, { reason }] of this.open) return `waits for what sealed segment ${id} has stored: ${reason}`;
    return undefined;
  }

  begin(segmentId: number): void {
    if (this.open.has(segmentId)) return;
    this.open.set(segmentId, { failures: 0, retryAtMs: undefined, reason: 'asked' });
    this.ask(segmentId);
  }

  fail(segmentId: number, reason: string): void {
    const question = this.open.get(segmentId);
    if (question === undefined) return;
    question.reason = reason;
    question.retryAtMs = this.state.retryAt(question.failures++);
  }

  finish(segmentId: number): void {
    this.open.delete(segmentId);
    this.done.add(segmentId);
  }

  /** Repeats the questions that are due, and passes the time of each later retry to `later`. */
  retryDue(later: (atMs: number) => void): void {
    for (const [segmentId, question] of this.open) {
      if (question.retryAtMs === undefined) continue;
      if (question.retryAtMs > this.state.nowMs) later(question.retryAtMs);
      else {
        question.retryAtMs = undefined;
        this.ask(segmentId);
      }
    }
  }
}
