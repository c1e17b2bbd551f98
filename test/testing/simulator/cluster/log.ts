/** A simulated segment on its server: the entries, the connected producers, and the readers that wait for new entries. */

import type { DedupWindow } from '../../../../src/modules/dedup-keys/index.js';
import { comparePositions, hasReached, type SourcePosition } from '../../../../src/modules/entry/index.js';
import type { HashRange } from '../../../../src/modules/ring/index.js';
import { type Evidence, entryChecksum } from '../../../../src/supervisor/core/replication/index.js';
import type { StoredEntry } from '../../../../src/supervisor/ports/index.js';

/** A producer connection, as the server of the segment sees it. */
export interface NameHolder {
  /** Closes the connection on the server, which then stores nothing that still arrives on it. */
  end(): void;
}

export class SegmentLog {
  readonly entries: StoredEntry[] = [];
  /** True if the segment accepts no more writes. The layout may still show it as active. */
  sealed = false;
  pruned = false;
  /** By producer name: the connection that uses the name. Only one connection can use a name at a time. */
  readonly names = new Map<string, NameHolder>();
  /** One-shot callbacks that run when the next entry is appended, or when the segment is sealed or removed. */
  readonly waiting = new Set<() => void>();
  /** The number of entries that were deleted from the start of the segment. */
  trimmed = 0;
  /** The oldest ledger that exists, if the source deletes whole ledgers. */
  firstLedgerId: bigint;
  private ledgerId: bigint;
  private entryId = 0n;

  constructor(
    readonly segmentId: number,
    readonly range: HashRange,
    readonly window: DedupWindow,
    private readonly nextLedger: () => bigint,
  ) {
    this.ledgerId = nextLedger();
    this.firstLedgerId = this.ledgerId;
  }

  /** Begins a new ledger, and returns its id. */
  roll(): bigint {
    this.ledgerId = this.nextLedger();
    this.entryId = 0n;
    return this.ledgerId;
  }

  append(bytes: Uint8Array, rollsLedger: boolean): SourcePosition {
    if (rollsLedger) this.roll();
    const position = { ledgerId: this.ledgerId, entryId: this.entryId++ };
    this.entries.push({ position, bytes });
    this.wake();
    return position;
  }

  seal(): void {
    this.sealed = true;
    this.wake();
  }

  /** Deletes the segment. Connections that are still open get the same answer as from a sealed segment. */
  remove(): void {
    this.pruned = true;
    this.seal();
  }

  get lastPosition(): SourcePosition | undefined {
    return this.entries.at(-1)?.position;
  }

  indexAfter(position: SourcePosition | undefined): number {
    if (position === undefined) return 0;
    let low = 0;
    let high = this.entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (comparePositions((this.entries[middle] as StoredEntry).position, position) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** See `EntrySource.holds`. */
  holds({ position, checksum }: Evidence): boolean {
    const index = this.indexAfter(position) - 1;
    const entry = this.entries[index];
    if (checksum === undefined) return position.ledgerId < this.ledgerId || hasReached(this.lastPosition, position);
    if (entry === undefined || !hasReached(entry.position, position)) return false;
    return index < this.trimmed || entryChecksum(entry.bytes) === checksum;
  }

  private wake(): void {
    const readers = [...this.waiting];
    this.waiting.clear();
    for (const reader of readers) reader();
  }
}
