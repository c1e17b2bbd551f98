/** Tracks a subscription's acknowledgements in one segment. Requires consecutive entry ids that start at 0. */

import { detached } from '../../../modules/detached.js';
import type { SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { StoredEntry } from '../replication/index.js';
import type { DeliveredEntry } from './ack-set.js';

/** The entries that a subscription acknowledges in one segment, cumulatively or individually. */
export interface Acknowledgement {
  /** Acknowledge all entries up to this position. */
  readonly upTo?: SourcePosition;
  /** Entries to acknowledge individually. If an entry has the bitmap `ackSet`, messages with a set bit stay unacknowledged. */
  readonly entries: readonly Pick<DeliveredEntry, 'position' | 'ackSet'>[];
}

export class SegmentProgress {
  /** A bitmap for each individually acknowledged entry, by entry id. A set bit marks a message that is still unacknowledged. */
  readonly ackSets: Map<number, readonly bigint[]>;

  constructor(
    /** The id of the first entry that is not completely acknowledged. */
    public place = 0,
    ackSets = new Map<number, readonly bigint[]>(),
  ) {
    this.ackSets = detached(ackSets);
  }

  /** Cumulatively acknowledges all entries whose id is below `place`. */
  moveTo(place: number): void {
    this.place = Math.max(this.place, place);
    for (const entryId of this.ackSets.keys()) if (entryId < this.place) this.ackSets.delete(entryId);
    while (isEmpty(this.ackSets.get(this.place))) this.ackSets.delete(this.place++);
  }

  /** Acknowledges entries. `end` is the segment's last position. Throws `invalidArgument` for an entry that does not exist. */
  acknowledge({ upTo, entries }: Acknowledgement, end: SourcePosition | undefined): void {
    for (const { ledgerId, entryId } of [...(upTo ? [upTo] : []), ...entries.map(({ position }) => position)]) {
      if (ledgerId === end?.ledgerId && entryId <= end.entryId) continue;
      throw new IsthmusError('invalidArgument', `entry ${ledgerId}:${entryId}: the segment has no such entry`);
    }
    for (const { position, ackSet = [] } of entries) {
      const entryId = Number(position.entryId);
      const before = this.ackSets.get(entryId);
      const after = before?.map((word, i) => word & (ackSet[i] ?? 0n)) ?? [...ackSet];
      if (entryId >= this.place) this.ackSets.set(entryId, after);
    }
    this.moveTo(upTo === undefined ? 0 : Number(upTo.entryId) + 1);
  }

  remaining(entry: StoredEntry): DeliveredEntry | undefined {
    const entryId = Number(entry.position.entryId);
    const ackSet = this.ackSets.get(entryId);
    if (entryId < this.place || isEmpty(ackSet)) return undefined;
    return ackSet === undefined ? entry : { ...entry, ackSet };
  }
}

function isEmpty(ackSet: readonly bigint[] | undefined): boolean {
  return ackSet?.every((word) => word === 0n) ?? false;
}
