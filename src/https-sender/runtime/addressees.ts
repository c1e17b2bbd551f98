/** Remembers for which target topic each record of a folder was stored. */

/** The records from the offset `from` up to the next addressee were stored for this topic. */
export interface Addressee {
  readonly from: number;
  readonly topic: string;
}

/**
 * Returns the addressees for a start with `topic`. The folder has the records from `first` on and before `next`.
 * Earlier addressees without records are left out.
 */
export function addresseesAtStart(
  stored: readonly Addressee[],
  topic: string,
  { first, next }: { readonly first: number; readonly next: number },
): readonly Addressee[] {
  const withRecords = stored.filter(({ from }, at) => Math.max(from, first) < (stored[at + 1]?.from ?? next));
  return withRecords.at(-1)?.topic === topic ? withRecords : [...withRecords, { from: next, topic }];
}
