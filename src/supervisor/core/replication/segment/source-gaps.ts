/** Moves the cursor past what the source does not deliver: markers, and entries that it has deleted. Reports the losses. */
import { comparePositions, hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import { countLoss, type SourceLoss } from '../cursor/losses.js';
import type { Lanes } from '../lanes/lanes.js';
import type { Chunking } from '../planning/chunking.js';
import type { EntryRecord } from './entry-record.js';
import type { SegmentState } from './segment-state.js';

export class SourceGaps {
  constructor(
    private readonly state: SegmentState,
    private readonly lanes: Lanes,
    private readonly chunking: Chunking,
  ) {}

  /** Skips the entries up to `position`, which the source has deleted. In-flight sends still wait for their results. */
  passTo(position: SourcePosition): void {
    const { window } = this.state;
    const isPassed = (record: EntryRecord) => comparePositions(record.position, position) <= 0;
    if (this.state.phase === 'waiting') return;
    if (window.size === 0) return this.passMarkers(position);
    if (this.state.phase === 'stopping' || !isPassed(window.at(window.start))) return;
    const from = this.state.cursor.settled;
    for (const send of this.lanes.takeQueued(isPassed)) this.state.forgetSend(send);
    let last: SourcePosition | undefined;
    for (let index = window.start; index < window.end; index++) {
      const record = window.at(index);
      if (!isPassed(record)) break;
      if (record.settled || record.sends.length > 0) continue;
      last = record.position;
      if (record.held !== undefined) this.state.release(record);
      this.state.passedOver(record);
      this.chunking.passed(record);
      this.state.settle(record);
    }
    if (last === undefined) return;
    this.reportLoss(from, last);
  }

  /**
   * Advances the cursor past markers at the end of the source segment. Reads never return markers, so after a restart the
   * replicator would otherwise mistake them for entries that the source deleted before they were replicated.
   */
  passMarkers(position: SourcePosition): void {
    const { cursor, start, nowMs } = this.state;
    // Never move a legacy segment's cursor onto a marker. The check for a recreated topic needs a readable entry at the cursor.
    if (start.source.legacy) return cursor.passEmpty(position);
    if (hasReached(cursor.settled, position)) return;
    cursor.advance(position, 1, nowMs);
    // Persist the cursor now. Otherwise, a restarted replicator would mistake the skipped markers for lost entries.
    cursor.writeSoon();
    this.lanes.copies.settledTo?.(position);
  }

  /** Continues after a range in which the source has no entries any more. */
  passGap(upTo: SourcePosition, loss: SourceLoss | undefined): void {
    if (loss !== undefined) {
      this.state.passedOver();
      this.record(loss);
      this.chunking.lostNext();
    }
    const { cursor, window } = this.state;
    cursor.passEmpty(upTo, window.size === 0 ? undefined : window.at(window.end - 1).position);
  }

  /** The source has deleted an entry that had to be read again. Its messages are lost unless another process sent them. */
  lose(record: EntryRecord): void {
    this.reportLoss(this.state.before(record), record.position);
    this.chunking.passed(record);
    this.state.settle(record);
  }

  /** `doubt` says why the loss is only possible. */
  reportLoss(from: SourcePosition | undefined, to: SourcePosition, doubt?: string): void {
    this.state.hasUnstoredLoss = true;
    const loss = { atMs: Math.floor(this.state.timeOfDayMs), ...(from && { from }), to };
    this.record(doubt ? { certainty: 'possible', ...loss, cause: doubt } : { certainty: 'certain', ...loss });
  }

  /** Stores the cursor after a loss without delay, and then lets the lanes send again. */
  storeLoss(): void {
    const { state, lanes } = this;
    if (!state.hasUnstoredLoss || state.cursor.isWriting) return;
    if (!state.cursor.isClean) return state.cursor.writeSoon();
    // An earlier entry in flight keeps the cursor before the lost ones.
    if (lanes.inFlight > 0) return;
    state.hasUnstoredLoss = false;
    lanes.pumpAll();
  }

  private record(loss: SourceLoss): void {
    this.state.cursor.lose(loss);
    this.state.notice(countLoss(this.state.start.counters, loss));
  }
}
