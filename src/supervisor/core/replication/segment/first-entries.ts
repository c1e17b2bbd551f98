import type { StoredEntry } from '../remote-values.js';

/** Returns the longest prefix of `entries` within `maxEntries` and `maxBytes`. The first entry is always included. */
export function firstEntries<Entry extends StoredEntry>(
  entries: Iterable<Entry>,
  { maxEntries, maxBytes }: { readonly maxEntries: number; readonly maxBytes: number },
): Entry[] {
  const first: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.bytes.length;
    if (first.length > 0 && (first.length >= maxEntries || bytes > maxBytes)) break;
    first.push(entry);
  }
  return first;
}
