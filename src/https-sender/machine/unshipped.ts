/** Counts the unsent records of a source topic, to decide whether the topic or a replication link can be deleted safely. */

/** Records that a member of the cluster has accepted for the source topic but not yet committed to it. */
export interface Backlog {
  readonly records: number;
  /** True if the backlog was too large to scan completely, so the record count is a lower bound. */
  readonly isCapped: boolean;
}

/** The number of unsent records of one replication link in one partition. */
export interface ChildLag {
  readonly child: string;
  readonly partition: number;
  readonly lag: number;
}

/** One cluster member's counts of unsent records. A field is absent if the member did not answer the query for it. */
export interface MemberCount {
  readonly backlog?: Backlog | undefined;
  readonly lags?: readonly ChildLag[] | undefined;
}

/** The records of a source topic that are not sent yet, and whether that count is complete. */
export interface UnshippedCount {
  readonly lagMessages: number;
  /** True if each partition of each replication link was reported exactly once. */
  readonly lagComplete: boolean;
  readonly dispatchBacklog: Readonly<Record<string, number>>;
  readonly notAnswering: readonly string[];
  /** Cluster members whose backlog was too large to scan completely. Their counts of unsent records are lower bounds. */
  readonly backlogOverScanLimit: readonly string[];
}

export function countUnshipped(
  members: ReadonlyMap<string, MemberCount>,
  children: readonly string[],
  partitions: number,
): UnshippedCount {
  const reports = [...members];
  const lags = reports.flatMap(([, { lags }]) => lags ?? []).filter(({ child }) => children.includes(child));
  const places = new Set(lags.map(({ child, partition }) => `${child} ${partition}`));
  const expected = children.length * partitions;
  return {
    lagMessages: lags.reduce((sum, { lag }) => sum + lag, 0),
    lagComplete: lags.length === expected && places.size === expected,
    dispatchBacklog: Object.fromEntries(
      reports.flatMap(([name, { backlog }]) => (backlog ? [[name, backlog.records]] : [])),
    ),
    notAnswering: reports.filter(([, { backlog, lags }]) => !backlog || !lags).map(([name]) => name),
    backlogOverScanLimit: reports.filter(([, { backlog }]) => backlog?.isCapped).map(([name]) => name),
  };
}

/** True if the counts are complete and show that all records were sent. */
export function isShipped(count: UnshippedCount): boolean {
  return (
    count.lagMessages === 0 &&
    count.lagComplete &&
    Object.values(count.dispatchBacklog).every((records) => records === 0) &&
    count.notAnswering.length === 0 &&
    count.backlogOverScanLimit.length === 0
  );
}
