/** The state of a comparison for one source ledger: 13 bytes for each entry. */
import type { Entry } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';

/** The value of `missing` for an entry that is not compared. */
export const IGNORED = -0x8000_0000;
const FIRST_ENTRIES = 64;

/** The arrays are indexed by the entry id minus `firstId`. */
export class Ledger {
  /** The entry's message count minus the copies found on the destination. Negative if there are extra copies. */
  missing = new Int32Array(0);
  /** The sum of the entry's message checksums, minus the checksums of the copies found on the destination. */
  sums = new Uint32Array(0);
  /** The publish time in seconds since the epoch. */
  seconds = new Uint32Array(0);
  /** Only after a restore of the source: the low 32 bits of the producer's publish time, which each copy has too. */
  times: Uint32Array | undefined;
  /** 1 if the destination has a copy of any message of the entry. */
  hasCopy = new Uint8Array(0);
  /** The index after the last entry. */
  length = 0;
  /** See `LedgerStart`. */
  firstMs: number | undefined;
  firstOwnMs: number | undefined;

  constructor(
    readonly segment: Segment,
    readonly ledgerId: bigint,
    readonly firstId: bigint,
    /** An entry's number in the order of all source entries is `base` plus its index. */
    readonly base: number,
  ) {}

  indexOf(entryId: bigint): number {
    return Number(entryId - this.firstId);
  }

  positionAt(index: number): { readonly ledgerId: bigint; readonly entryId: bigint } {
    return { ledgerId: this.ledgerId, entryId: this.firstId + BigInt(index) };
  }

  isCompared(index: number): boolean {
    return (this.missing[index] ?? IGNORED) !== IGNORED;
  }

  isDifferent(index: number): boolean {
    return this.isCompared(index) && (this.missing[index] !== 0 || this.sums[index] !== 0);
  }

  set(index: number, messages: number, sum: number, { publishedAtMs, metadata }: Entry): void {
    if (index >= this.missing.length) this.grow(Math.max(FIRST_ENTRIES, index + 1, 2 * this.missing.length));
    this.missing[index] = messages;
    this.sums[index] = sum;
    this.seconds[index] = Math.min(0xffff_ffff, publishedAtMs / 1_000);
    if (this.times) this.times[index] = metadata.publishTimeMs;
    this.length = Math.max(this.length, index + 1);
  }

  private grow(length: number): void {
    const { missing, sums, seconds, hasCopy, times } = this;
    this.missing = new Int32Array(length).fill(IGNORED);
    this.missing.set(missing);
    this.sums = new Uint32Array(length);
    this.sums.set(sums);
    this.seconds = new Uint32Array(length);
    this.seconds.set(seconds);
    this.hasCopy = new Uint8Array(length);
    this.hasCopy.set(hasCopy);
    this.times = times && new Uint32Array(length);
    this.times?.set(times ?? []);
  }
}
