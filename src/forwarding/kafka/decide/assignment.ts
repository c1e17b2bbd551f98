/** Divides the partitions of a topic among the members of its group. */

export interface Member {
  readonly memberId: string;
  /** The number of partitions that this member has seen. */
  readonly partitions: number;
}

/** Members learn of added partitions at different times, so the highest number counts. */
export function assign(members: readonly Member[]): Map<string, number[]> {
  const count = Math.max(0, ...members.map(({ partitions }) => partitions));
  const all = Array.from({ length: count }, (_, partition) => partition);
  const ids = members.map(({ memberId }) => memberId).sort();
  return new Map(ids.map((id, i) => [id, all.filter((partition) => partition % ids.length === i)]));
}
