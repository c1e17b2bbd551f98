/** The checkpoint of one lane. It passes the copies in the remote segment one by one, as the cursor passes their entries. */
import { comparePositions, hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import { Fifo } from '../../../../modules/fifo.js';
import type { Candidate } from './checkpoints.js';

export class LaneCheckpoint {
  /** The last source entry that was sent with the lane's current producer. */
  lastSent: SourcePosition | undefined;
  /** In the lane's state `naming`: the checkpoint that has to be stored. */
  awaited: SourcePosition | undefined;
  /** A checkpoint that was dropped while the lane opened. It can lie after the lane's barrier, and the pin may have reached it. */
  dropped: SourcePosition | undefined;
  /**
   * The places in the remote segment after the checkpoint, in the order of that segment. Every copy of an unsettled entry that
   * lies before the last of them is one of them.
   */
  private candidates = new Fifo<Candidate & { readonly isNewCopy?: boolean }>();
  private highestCandidate: SourcePosition | undefined;

  constructor(public at: SourcePosition | undefined) {}

  /** Call this when a producer opens. The search finds the copies after the checkpoint again. */
  beginSearch(): void {
    this.lastSent = undefined;
    this.dropped = undefined;
    this.candidates = new Fifo();
  }

  /**
   * Call this when the remote segment was searched up to its last position. Returns false if the checkpoint was after that end:
   * it then belongs to a deleted topic, and is discarded.
   */
  searchedTo(end: SourcePosition): boolean {
    const isValid = hasReached(end, this.at);
    if (!isValid) this.at = undefined;
    this.passLater(end, undefined);
    return isValid;
  }

  /** Lets the checkpoint move to `at` when the cursor has reached `until`. */
  passLater(at: SourcePosition, until: SourcePosition | undefined): void {
    this.highestCandidate = at;
    this.candidates.push({ at, until });
  }

  /** Notes a copy that this process has stored. A remote that has gone back in time can put it before earlier places. */
  stored(at: SourcePosition, until: SourcePosition): void {
    const isNewCopy = !hasReached(this.highestCandidate, at) && !hasReached(this.at, at);
    if (isNewCopy) this.highestCandidate = at;
    this.candidates.push({ at, until, isNewCopy });
  }

  advanceTo(at: SourcePosition): void {
    if (this.at === undefined || comparePositions(at, this.at) > 0) this.at = at;
  }

  settledTo(position: SourcePosition | undefined): void {
    const { candidates } = this;
    for (let { first } = candidates; first !== undefined; first = candidates.first) {
      if (!hasReached(position, first.until)) return;
      this.advanceTo(first.at);
      candidates.shift();
    }
  }

  /** True if the cursor `settled` has passed every entry with a copy in the remote segment. */
  isSettled(settled: SourcePosition | undefined): boolean {
    return this.candidates.size === 0 && hasReached(settled, this.lastSent);
  }

  /** The place of the oldest copy of an unsettled entry, if it comes next and this process has stored it. */
  unsettledCopy(settled: SourcePosition | undefined): SourcePosition | undefined {
    const { first } = this.candidates;
    return first?.isNewCopy && !hasReached(settled, first.until) ? first.at : undefined;
  }
}
