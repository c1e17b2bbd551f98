/** Reads the entries of one source segment for its state machine, within the rate limit and the memory budget. */

import { countMessages, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { Amount } from '../../../modules/rate-limit/index.js';
import { ABORTED } from '../../../platform/index.js';
import {
  type MemoryBudget,
  ReadAllowance,
  type SegmentEffect,
  type SegmentEvent,
} from '../../core/replication/index.js';
import type { CursorRecord, EntryRead, StoredEntry } from '../../ports/index.js';
import type { StepBackChecker } from '../restores/checker.js';
import { type GapPorts, lossIn } from '../restores/gaps.js';
import type { SharedLimit } from '../shared-limit.js';
import type { BacklogWatch } from './backlog.js';

interface ReadOwner {
  readonly checker: StepBackChecker;
  readonly backlog: BacklogWatch;
  latestRecord(): CursorRecord;
  /** False if the read asks for entries that the state machine has had before, and counts already. */
  isForNew(readId: number): boolean;
  readonly settled: () => SourcePosition | undefined;
  onOutcome(failure: { readonly error: unknown } | undefined): void;
  /** Is called after a gap that is no loss, unless an operator has caused it. */
  onPassed(): void;
  dispatch(event: SegmentEvent): void;
}

export class SegmentReads {
  /** The oldest entry that was read and waits for the rate limit. */
  rateLimited: StoredEntry | undefined;
  /** The read whose result the state machine has not got yet. */
  pending: { readonly after: SourcePosition | undefined; readonly cancelling: AbortController } | undefined;
  private allowance: ReadAllowance | undefined;
  /** The memory of the entries that were read, and that the state machine has not got yet. */
  private waitingBytes = 0;

  constructor(
    private readonly context: GapPorts & {
      readonly rate: SharedLimit | undefined;
      readonly memory: MemoryBudget | undefined;
    },
    private readonly segmentId: number,
    private readonly owner: ReadOwner,
  ) {
    this.allowance = context.memory && new ReadAllowance(context.memory);
  }

  /** True if the segment has settled entries lately. Known only with a memory budget. */
  get isMoving(): boolean {
    return this.allowance?.isMoving === true;
  }

  /** Call this after each step of the state machine, with the memory of its entries. */
  holds(bytes: number, nowMs: number): void {
    this.allowance?.hold(bytes + this.waitingBytes, nowMs);
  }

  close(): void {
    this.cancel();
    this.allowance?.close();
    this.allowance = undefined;
  }

  private cancel(): void {
    this.waitingBytes = 0;
    this.pending?.cancelling.abort(ABORTED);
    this.context.rate?.release(this);
  }

  /** Cancels the read before. */
  async read({ readId, after, maxEntries, maxBytes }: Extract<SegmentEffect, { type: 'read' }>): Promise<void> {
    const { owner, segmentId } = this;
    const { source, rate, clock } = this.context;
    this.cancel();
    this.rateLimited = undefined;
    this.pending = undefined;
    const allowance = owner.isForNew(readId) ? this.allowance : undefined;
    const allowed = allowance === undefined ? { maxEntries, maxBytes } : allowance.next(clock.now());
    if (allowed === undefined) return owner.dispatch({ type: 'readDeferred', readId });
    this.pending = { after, cancelling: new AbortController() };
    const { signal } = this.pending.cancelling;
    const share = rate?.share ?? { bytes: maxBytes, messages: maxEntries };
    const limits = {
      maxEntries: Math.min(maxEntries, share.messages, allowed.maxEntries),
      maxBytes: Math.min(maxBytes, share.bytes, allowed.maxBytes),
      signal,
      reportsGaps: true,
    };
    const read = owner.backlog.isResending ? source.retention.readAgain : source.read;
    try {
      const { entries, ended, gap } = this.admitted(
        await read(segmentId, after, limits),
        signal.aborted ? undefined : allowance,
      );
      await owner.checker.checkSource();
      const place = { segmentId, record: owner.latestRecord(), from: after, settled: owner.settled, signal };
      const judged = gap && (await lossIn(this.context, place, gap, owner.backlog.isResent));
      const loss = judged === 'passed' ? undefined : judged;
      if (signal.aborted) return;
      owner.onOutcome(undefined);
      if (judged === 'passed') owner.onPassed();
      owner.backlog.delivered(entries);
      owner.checker.evidence.read(entries, source.notes !== undefined);
      const arrived = () => {
        this.rateLimited = undefined;
        this.pending = undefined;
        this.waitingBytes = 0;
        rate?.release(this);
        owner.dispatch({ type: 'read', readId, entries, ended, gap: gap && { upTo: gap.upTo, loss } });
      };
      [this.rateLimited] = entries;
      if (rate === undefined || this.rateLimited === undefined) return arrived();
      rate.acquire(this, sizeOf(entries), arrived);
    } catch (error) {
      if (signal.aborted) return;
      this.pending = undefined;
      this.waitingBytes = 0;
      owner.onOutcome({ error });
      owner.checker.poll();
      owner.dispatch({ type: 'readFailed', readId, reason: messageOf(error) });
    }
  }

  /** Leaves out the entries that do not fit into the budget. The next read asks for them again. */
  private admitted(read: EntryRead, allowance: ReadAllowance | undefined): EntryRead {
    if (allowance === undefined) return read;
    const { count, bytes } = allowance.admit(read.entries, this.context.clock.now());
    this.waitingBytes = bytes;
    return count === read.entries.length ? read : { entries: read.entries.slice(0, count), ended: false };
  }
}

function sizeOf(entries: readonly StoredEntry[]): Amount {
  let bytes = 0;
  let messages = 0;
  for (const entry of entries) {
    bytes += entry.bytes.length;
    messages += countMessages(entry.bytes);
  }
  return { bytes, messages };
}
