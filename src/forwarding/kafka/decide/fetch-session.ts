/** A broker remembers the partitions of a fetch session. So a fetch names only the changes, and idle partitions cost no bytes. */

export interface PartitionRequest {
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly fetchOffset: bigint;
  /** The epoch of the record before `fetchOffset`, which the broker compares with its log. With -1, it compares nothing. */
  readonly lastFetchedEpoch: number;
  readonly partitionMaxBytes: number;
}

export type Requests = ReadonlyMap<number, PartitionRequest>;

export interface FetchSession {
  readonly id: number;
  /** The number of the next fetch. */
  readonly epoch: number;
  readonly requests: Requests;
}

export const NO_SESSION: FetchSession = { id: 0, epoch: 0, requests: new Map() };

/** True if a response to one request also serves the other. */
export function isSamePlace(a: PartitionRequest, b: PartitionRequest | undefined): boolean {
  return (
    a.fetchOffset === b?.fetchOffset &&
    a.lastFetchedEpoch === b.lastFetchedEpoch &&
    a.currentLeaderEpoch === b.currentLeaderEpoch
  );
}

export function changesOf(
  session: FetchSession,
  wanted: Requests,
): { changed: PartitionRequest[]; forgotten: number[] } {
  const changed: PartitionRequest[] = [];
  for (const request of wanted.values()) {
    const known = session.requests.get(request.partition);
    if (known === request) continue;
    if (!isSamePlace(request, known) || request.partitionMaxBytes !== known?.partitionMaxBytes) changed.push(request);
  }
  return { changed, forgotten: [...session.requests.keys()].filter((partition) => !wanted.has(partition)) };
}

/** `id` is that of the response. It is 0 if the broker has no room for a session. */
export function sessionAfter({ epoch }: FetchSession, requests: Requests, id: number): FetchSession {
  if (id === 0) return NO_SESSION;
  return { id, epoch: epoch === 2 ** 31 - 1 ? 1 : epoch + 1, requests };
}
