/**
 * Finds the acknowledgements of a subscription in a segment that shows only its position and the size of its backlog. An entry is
 * acknowledged if the broker leaves it out. The size says how many such entries there are, so the rest need not be delivered.
 */
import { countMessages, hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import type { DeliveredEntry } from '../ack-set.js';
import { appendRange, countEntries, openRuns, type PositionRanges, runsIn } from '../position-ranges.js';

/** How far after every other acknowledgement a partly acknowledged batch is found. A consumer prefetches 1,000 messages by default. */
export const BATCH_DISTANCE = { messages: 1_000, entries: 10 };

export class BacklogSearch {
  readonly acknowledged: PositionRanges[number][];
  readonly batches: DeliveredEntry[] = [];
  /** The entries that the broker has delivered, and those that it has left out. */
  readonly counts = { delivered: 0, skipped: 0 };
  private at: SourcePosition | undefined;
  private readonly expected: number;
  private distance = { messages: 0, entries: 0 };

  /** `backlog` was counted after `ledgers` were listed. Each entry that came between them can hide an acknowledgement. */
  constructor(
    private readonly ledgers: readonly SourcePosition[],
    position: SourcePosition | undefined,
    backlog: number,
  ) {
    this.at = position;
    this.acknowledged = position === undefined ? [] : [[undefined, position]];
    this.expected = countEntries(openRuns(this.acknowledged, ledgers)) - backlog;
  }

  get isAtEnd(): boolean {
    return hasReached(this.at, this.ledgers.at(-1));
  }

  get hasFoundEntries(): boolean {
    return this.counts.skipped >= this.expected;
  }

  get hasFoundBatches(): boolean {
    return this.distance.messages >= BATCH_DISTANCE.messages && this.distance.entries >= BATCH_DISTANCE.entries;
  }

  /** Adds the next entry that the broker has delivered. */
  add(entry: DeliveredEntry): void {
    const { position, bytes, ackSet } = entry;
    this.counts.delivered++;
    this.skipTo({ ...position, entryId: position.entryId - 1n });
    this.at = position;
    this.distance.messages += countMessages(bytes);
    this.distance.entries++;
    if (ackSet === undefined) return;
    this.batches.push(entry);
    this.distance = { messages: 0, entries: 0 };
  }

  /** Call this when the broker has delivered the whole backlog. */
  end(): void {
    const end = this.ledgers.at(-1);
    if (end !== undefined) this.skipTo(end);
    this.at = end;
  }

  private skipTo(through: SourcePosition): void {
    if (hasReached(this.at, through)) return;
    const runs = runsIn([[this.at, through]], this.ledgers);
    const run = runs.at(-1);
    if (run === undefined) return;
    appendRange(this.acknowledged, [this.at, { ledgerId: run.ledgerId, entryId: run.last }]);
    this.counts.skipped += countEntries(runs);
    this.distance = { messages: 0, entries: 0 };
  }
}
