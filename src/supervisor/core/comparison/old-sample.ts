/** Judges by some consecutive entries whether all before them are older than a time. */
import { parseEntry } from '../../../modules/entry/index.js';
import type { StoredEntry } from '../replication/index.js';

/**
 * A copy can be stored long after it was published. So on the source, copies alone prove nothing. On the destination they may
 * mislead, because a comparison that lacks copies then reads the rest.
 */
export function isOldSample(sample: readonly StoredEntry[], sinceMs: number, side: 'source' | 'destination'): boolean {
  try {
    const entries = sample.map(({ bytes }) => parseEntry(bytes));
    const hasEvidence = entries.some(({ metadata }) => side === 'destination' || metadata.replicatedFrom === undefined);
    return hasEvidence && entries.every(({ publishedAtMs }) => publishedAtMs < sinceMs);
  } catch {
    // An entry that cannot be read has no time.
    return false;
  }
}
