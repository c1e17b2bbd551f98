/** A restored source compares the stamp of its last copy with its entries, to find those that it had before the restore. */

/** The publish time of an entry in milliseconds since the epoch, and a hash of the name of its original producer. @internal */
export type Stamp = readonly [publishedAtMs: number, producerHash: number];

/** @internal */
export function isStamp(value: unknown): value is Stamp {
  return Array.isArray(value) && value.length === 2 && value.every(Number.isSafeInteger);
}

/** @internal */
export function latestStamp(stamps: readonly Stamp[]): Stamp | undefined {
  return [...stamps].sort(([a], [b]) => a - b).at(-1);
}
