/** Reads the entries of one source segment for its state machine, within the rate limit. A new read cancels the one before. */

import { countMessages, type SourcePosition } from '../../core/entry/index.js';
import { messageOf } from '../../core/errors.js';
import type { Amount, SegmentEffect, SegmentEvent } from '../../core/replication/index.js';
import { ABORTED } from '../../platform/index.js';
import type { CursorRecord, StoredEntry } from '../../ports/index.js';
import type { SharedLimit } from '../shared-limit.js';
import type { StepBackChecker } from '../step-backs/checker.js';
import { type GapPorts, lossIn } from '../step-backs/gaps.js';
import type { BacklogWatch } from './backlog.js';

interface ReadOwner {
  readonly checker: StepBackChecker;
  readonly backlog: BacklogWatch;
  latestRecord(): CursorRecord;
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

  constructor(
    private readonly context: GapPorts & { readonly rate: SharedLimit | undefined },
    private readonly segmentId: number,
    private readonly owner: ReadOwner,
  ) {}

  cancel(): void {
    this.pending?.cancelling.abort(ABORTED);
    this.context.rate?.release(this);
  }

  async read({ readId, after, maxEntries, maxBytes }: Extract<SegmentEffect, { type: 'read' }>): Promise<void> {
    const { owner, segmentId } = this;
    const { source, rate } = this.context;
    this.cancel();
    this.rateLimited = undefined;
    this.pending = { after, cancelling: new AbortController() };
    const { signal } = this.pending.cancelling;
    const share = rate?.share ?? { bytes: maxBytes, messages: maxEntries };
    const limits = {
      maxEntries: Math.min(maxEntries, share.messages),
      maxBytes: Math.min(maxBytes, share.bytes),
      signal,
      reportsGaps: true,
    };
    try {
      const { entries, ended, gap } = await source.read(segmentId, after, limits);
      if (source.holds !== undefined) await owner.checker.checkSource();
      const place = { segmentId, record: owner.latestRecord(), from: after, settled: owner.settled, signal };
      const judged = gap && (await lossIn(this.context, place, gap, owner.backlog.isResent));
      const loss = judged === 'passed' ? undefined : judged;
      if (signal.aborted) return;
      owner.onOutcome(undefined);
      if (judged === 'passed') owner.onPassed();
      owner.backlog.delivered(entries);
      owner.checker.evidence.read(entries);
      const arrived = () => {
        this.rateLimited = undefined;
        this.pending = undefined;
        rate?.release(this);
        owner.dispatch({ type: 'read', readId, entries, ended, gap: gap && { upTo: gap.upTo, loss } });
      };
      [this.rateLimited] = entries;
      if (rate === undefined || this.rateLimited === undefined) return arrived();
      rate.acquire(this, sizeOf(entries), arrived);
    } catch (error) {
      if (signal.aborted) return;
      this.pending = undefined;
      owner.onOutcome({ error });
      owner.checker.poll();
      owner.dispatch({ type: 'readFailed', readId, reason: messageOf(error) });
    }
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
