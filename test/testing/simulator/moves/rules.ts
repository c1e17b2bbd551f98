/** The invariants that only a move has: in which partition a message is stored, and which messages share an entry. */
import type { Entry } from '../../../../src/modules/entry/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { SimulatedMove } from '../worlds/schedule.js';
import { clientHash, type Keys, stickyHash } from './client-hashes.js';

/** The largest entry that the destination stores, in bytes. Only a `largeBatch` exceeds it. */
export const MOVE_ENTRY_BYTES = 1_024;
/** More than the origin fields add to an entry, in bytes. */
const ORIGIN_BYTES = 256;

/** An entry that the destination has stored. */
export interface PlacedCopy {
  readonly copy: Entry;
  readonly isPart: boolean;
  readonly keys: readonly Keys[];
  readonly source: { readonly segmentId: number; readonly bytes: Uint8Array };
  readonly segmentId: number;
  /** Names the copy in an error. */
  readonly what: string;
}

export class MoveRules {
  /** The numbers of partitions; undefined for a scalable topic. */
  private readonly from: number | undefined;
  private readonly to: number | undefined;

  constructor(
    readonly move: SimulatedMove,
    [from, to]: readonly number[],
    private readonly count: (what: string) => void,
  ) {
    this.from = move.from === 'classic' ? from : undefined;
    this.to = move.to === 'classic' ? to : undefined;
  }

  /** True if the partition count of the destination divides that of the source. No batch has to be opened then. */
  get isByNumber(): boolean {
    return this.from !== undefined && this.to !== undefined && this.from % this.to === 0;
  }

  /** The options of the replicator. It gets no hash where it must not need one. */
  get options(): { readonly hash?: SimulatedMove['hash'] } {
    return this.isByNumber || (this.to ?? 1) === 1 ? {} : { hash: this.move.hash };
  }

  /** The partition that the applications choose; undefined if they may choose any. */
  partitionOf(keys: Keys, partitions: number): number | undefined {
    const hash = clientHash(this.move.hash, keys);
    return hash === undefined ? undefined : hash % partitions;
  }

  /** Throws `BrokenInvariant`. */
  check({ copy, isPart, keys, source, segmentId, what }: PlacedCopy): void {
    const { from, to, isByNumber } = this;
    const kind = isByNumber ? 'by number' : to === undefined ? 'by range' : `by ${this.move.hash}`;
    this.count(`moved ${this.move.from} to ${this.move.to} ${kind}`);
    if (to === undefined) return;
    if (isByNumber && isPart) {
      if (source.bytes.length + ORIGIN_BYTES <= MOVE_ENTRY_BYTES)
        throw new BrokenInvariant(`verbatim: ${what} was opened, although ${to} partitions divide ${from}`);
      this.count('cutForSize');
    }
    for (const one of keys) {
      const expected = this.partitionOf(one, to) ?? (isByNumber ? source.segmentId % to : segmentId);
      if (expected !== segmentId)
        throw new BrokenInvariant(`affinity: ${what} has a key that producers send to partition ${expected}`);
    }
    if (from !== undefined) return;
    const { partitionKeyBytes, orderingKey } = copy.metadata;
    const outer = stickyHash({ text: partitionKeyBytes && Buffer.from(partitionKeyBytes).toString(), orderingKey });
    if (keys.some((one) => stickyHash(one) !== outer))
      throw new BrokenInvariant(`affinity: ${what} has a key of another Key_Shared consumer than the entry`);
  }
}
