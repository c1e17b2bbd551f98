/**
 * What a failover of a scalable topic's subscription would miss and skip. While consumers run, a broker shows only the sizes of their
 * backlogs. Markers and divided batches make those differ between clusters, so a smaller backlog alone proves no skip.
 */

/** Entries, by segment. */
export type Backlogs = ReadonlyMap<number, number>;

/** Read them in this order, so that an entry which arrives meanwhile counts on the standby too. */
export interface BacklogReading {
  readonly active: Backlogs;
  readonly unreplicated: Backlogs;
  /** The copies of a move in the active backlog. */
  readonly moved?: Backlogs | undefined;
  /** Undefined if the standby has not answered. */
  readonly standby: Backlogs | undefined;
}

/** Numbers of entries. */
export interface Balance {
  readonly missed: number;
  /** Undefined if the standby has the smaller backlog, and nothing shows why. */
  readonly skipped: number | undefined;
}

/** Reading a backlog makes the broker drop its markers, which no plan counts. */
const MARKERS_OF_SEGMENT = 8;

export function totalOf(backlogs: Backlogs): number {
  return [...backlogs.values()].reduce((sum, entries) => sum + entries, 0);
}

export class BacklogBalance {
  private standby: number | undefined;
  private synced: number | undefined;
  private dropped = 0;
  private readings: readonly [number, number] = [0, 0];
  /** By how many entries the backlog of the standby was smaller at the last reading, also if they are only on their way. */
  private difference = Number.POSITIVE_INFINITY;

  /**
   * By how many entries the backlog of the standby was too small in both of the last two readings. `stored` is the result of an
   * earlier comparison. Only the whole difference lowers it, because the backlog of the replicator also has entries that have arrived.
   */
  lacking(stored = 0): number {
    return Math.max(Math.min(...this.readings), Math.min(stored, this.difference));
  }

  /** Notes the entries that isthmus has acknowledged on the standby. Infinite if their number is not known. */
  noteSynced(entries: number): void {
    this.synced = (this.synced ?? 0) + entries;
  }

  add({ active, unreplicated, moved, standby }: BacklogReading): Balance {
    const missed = [...active].reduce(
      (sum, [id, entries]) => sum + Math.min(entries, (unreplicated.get(id) ?? entries) + (moved?.get(id) ?? 0)),
      0,
    );
    if (standby === undefined) return { missed, skipped: undefined };
    const there = totalOf(standby);
    const lacking = Math.max(0, totalOf(active) - missed - there);
    const explained = this.synced === undefined ? 0 : this.synced + MARKERS_OF_SEGMENT * standby.size;
    const fall = Math.max(0, (this.standby ?? there) - there - explained);
    this.dropped = Math.min(lacking, this.dropped + fall);
    this.readings = [this.readings[1], lacking];
    this.difference = Math.max(0, totalOf(active) - there);
    this.standby = there;
    this.synced = undefined;
    return { missed, skipped: lacking === 0 || this.dropped > 0 ? lacking : undefined };
  }
}
