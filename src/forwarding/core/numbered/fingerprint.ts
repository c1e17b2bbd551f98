/**
 * The fingerprint of a numbered batch: ten digits with its number of records, and ten with a hash of its keys. A half of zeros is unknown.
 * It leaves out the values and the order, because a correct retry can have a new time or trace id, or come from an unsorted query.
 */

const HALF = 10;
const UNKNOWN = '0'.repeat(HALF);
/** Matches each fingerprint in a text of several. */
export const FINGERPRINTS = /\d{20}/g;

export const isFingerprint = (value: unknown): value is string => typeof value === 'string' && /^\d{20}$/.test(value);

/** `hashes` has the result of `hashOf` for each record, or is empty if the keys were not opened. */
export function fingerprintOf(count: number, hashes: readonly (number | undefined)[]): string | undefined {
  if (count === 0) return undefined;
  let sum = 0;
  for (const hash of hashes) sum = (sum + mixed(hash ?? -1)) >>> 0;
  const keys = hashes.length === 0 ? 0 : sum + 1;
  return [count, keys].map((half) => `${half}`.padStart(HALF, '0')).join('');
}

/** True if the two fingerprints prove that their batches differ. */
export function differ(one: string, other: string): boolean {
  return [0, HALF].some((start) => {
    const halves = [one, other].map((text) => text.slice(start, start + HALF));
    return halves[0] !== halves[1] && !halves.includes(UNKNOWN);
  });
}

/** The last step of MurmurHash3. Without it, the hashes 1 and 4 would have the same sum as 2 and 3. */
function mixed(hash: number): number {
  const first = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}
