/** Decides by publish times whether a restored source had an entry before its restore. */
import type { Stamp } from '../../../../modules/dedup-keys/internal.js';
import { crc32c, parseEntry } from '../../../../modules/entry/index.js';

/**
 * Another producer can have another clock, and its write can be under way during a failover. So its entry must be this much older
 * than a copy, in milliseconds.
 */
const OTHER_PRODUCER_MS = 5_000;

const UTF8 = /* @__PURE__ */ new TextEncoder();

/** An entry and its copy have the same stamp. Undefined for a damaged entry. */
export function stampOf(bytes: Uint8Array): Stamp | undefined {
  return read(bytes)?.stamp;
}

/** True if an entry of the source was published before one of these copies, which were all sent before the restore. */
export function precedesCopy(bytes: Uint8Array, copies: readonly Stamp[]): boolean {
  const entry = read(bytes);
  // An entry from another cluster keeps the publish time of its original.
  if (entry === undefined || entry.isCopy) return false;
  const [atMs, producer] = entry.stamp;
  return copies.some(([copyMs, copyProducer]) => atMs < copyMs - (producer === copyProducer ? 0 : OTHER_PRODUCER_MS));
}

function read(bytes: Uint8Array): { readonly stamp: Stamp; readonly isCopy: boolean } | undefined {
  try {
    const { publishTimeMs, producerName, replicatedFrom } = parseEntry(bytes).metadata;
    return { stamp: [publishTimeMs, crc32c(UTF8.encode(producerName))], isCopy: replicatedFrom !== undefined };
  } catch {
    return undefined;
  }
}
