/** A simulated segment with the state of one subscription: any message can be acknowledged, and markers count as backlog. */

import {
  comparePositions,
  hasReached,
  isSameEntry,
  LAST_ID,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import { type Evidence, entryChecksum } from '../../../../src/supervisor/core/replication/index.js';
import { ackSetOf } from '../../../../src/supervisor/core/subscriptions/index.js';
import type { DeliveredEntry, StoredEntry } from '../../../../src/supervisor/ports/index.js';

export interface Message {
  /** Unique among all clusters. */
  readonly name: string;
  readonly key: string;
}

export interface Stored extends StoredEntry {
  /** Empty for a marker. */
  readonly messages: readonly Message[];
  /** True if the entry was published on this cluster. */
  readonly isOriginal: boolean;
  /** The only clusters that get a copy; empty for all. */
  readonly replicateTo: readonly string[];
  /** For each message, true until it is acknowledged. A marker has one element. */
  readonly open: boolean[];
}

export class SimulatedSegment {
  readonly entries: Stored[] = [];
  /** The number of entries that were deleted from the start. Readers that were open before still get them. */
  trimmed = 0;
  isPruned = false;
  private ledgerId: bigint;
  private entryId = 0n;

  constructor(
    readonly segmentId: number,
    /** False while the segment lacks the subscription. */
    public isCovered: boolean,
    private readonly nextLedger: () => bigint,
  ) {
    this.ledgerId = nextLedger();
  }

  append(entry: Omit<Stored, 'position' | 'open'>): void {
    const position = { ledgerId: this.ledgerId, entryId: this.entryId++ };
    this.entries.push({ ...entry, position, open: Array.from({ length: entry.messages.length || 1 }, () => true) });
  }

  /** Starts an empty ledger. Readers cannot count markers at the end of a ledger, so none is left there. */
  rollLedger(): void {
    if (this.entries.at(-1)?.messages.length === 0) return;
    this.ledgerId = this.nextLedger();
    this.entryId = 0n;
  }

  /** The last position. While the newest ledger is empty, a broker reports only a position between the ledgers. */
  get end(): SourcePosition {
    const { ledgerId, entryId } = this;
    return entryId > 0n ? { ledgerId, entryId: entryId - 1n } : { ledgerId: ledgerId - 1n, entryId: LAST_ID };
  }

  /** The entries that are not wholly acknowledged, including markers. */
  get backlog(): readonly Stored[] {
    return this.entries.filter(({ open }) => open.includes(true));
  }

  get acknowledgedUpTo(): SourcePosition | undefined {
    const first = this.entries.findIndex(({ open }) => open.includes(true));
    return first < 0 ? this.end : this.entries[first - 1]?.position;
  }

  /** The number of entries up to a position. */
  countUpTo(position: SourcePosition | undefined): number {
    if (position === undefined) return 0;
    return this.entries.findLastIndex((entry) => comparePositions(entry.position, position) <= 0) + 1;
  }

  /** See `EntrySource.holds`. */
  holds({ position, checksum }: Evidence): boolean {
    if (checksum === undefined) return hasReached(this.end, position);
    const entry = this.entries.find((one) => isSameEntry(one.position, position));
    return entry !== undefined && entryChecksum(entry.bytes) === checksum;
  }

  /** The broker acknowledges the markers that it passes while it delivers the first `count` entries. */
  passMarkers(count = this.entries.length): void {
    for (const { messages, open } of this.entries.slice(0, count)) if (messages.length === 0) open.fill(false);
  }
}

export function openMessages({ messages, open }: Stored): readonly Message[] {
  return messages.filter((_, index) => open[index]);
}

export function deliveryOf({ position, bytes, open }: Stored): DeliveredEntry {
  return open.includes(false) ? { position, bytes, ackSet: ackSetOf(open) } : { position, bytes };
}
