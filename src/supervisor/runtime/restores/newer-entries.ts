/** Finds out by publish times whether a subscription has passed entries that a restored source got after its restore. */

import { hasReached, parseEntry, positionBefore, type SourcePosition } from '../../../modules/entry/index.js';
import { within } from '../../../platform/index.js';
import { publishTimeOf } from '../../core/replication/index.js';
import type { StoredEntry } from '../../ports/index.js';
import { type CopyPorts, LAYOUT_WAIT_MS } from './lost-copies.js';

type Ports = Pick<CopyPorts, 'source' | 'clock'>;

/** So many entries before the subscription are read first. Usually they decide, and the rest of the segment is not read. */
const LAST_ENTRIES = 1_000n;
const LIMITS = { maxEntries: 500, maxBytes: 4 * 1024 * 1024, reportsGaps: true };

/**
 * True if an entry up to the position `upTo` was published after `knownMs`. The last entry alone does not show that, because it can
 * be a marker, or a copy, which keeps the publish time of its original.
 */
export async function hasNewerEntry(
  ports: Ports,
  segmentId: number,
  upTo: SourcePosition,
  knownMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const entryId = upTo.entryId > LAST_ENTRIES ? upTo.entryId - LAST_ENTRIES : 0n;
  for (const after of new Set([positionBefore({ ledgerId: upTo.ledgerId, entryId }), undefined])) {
    let hasOriginal = false;
    for await (const { bytes } of entriesBetween(ports, segmentId, after, upTo, signal)) {
      if (publishTimeOf(bytes) > knownMs) return true;
      hasOriginal ||= isOriginal(bytes);
    }
    if (hasOriginal) break;
  }
  return false;
}

export async function* entriesBetween(
  { source, clock }: Ports,
  segmentId: number,
  after: SourcePosition | undefined,
  upTo: SourcePosition,
  ending: AbortSignal,
): AsyncGenerator<StoredEntry, void, undefined> {
  for (let from = after; !hasReached(from, upTo);) {
    const read = (signal: AbortSignal) => source.read(segmentId, from, { ...LIMITS, signal });
    const result = await within(clock, LAYOUT_WAIT_MS, read, ending);
    if (result === 'late') {
      // A read waits if only markers are left.
      if ((await source.markers.hasOnlyMarkers?.(segmentId, from, upTo, ending)) !== false) return;
      throw new Error(`the source does not deliver the acknowledged entries of segment ${segmentId}`);
    }
    yield* result.entries.filter(({ position }) => hasReached(upTo, position));
    from = result.entries.at(-1)?.position ?? result.gap?.upTo ?? upTo;
  }
}

function isOriginal(bytes: Uint8Array): boolean {
  try {
    const { replicatedFrom, markerType } = parseEntry(bytes).metadata;
    return replicatedFrom === undefined && markerType === undefined;
  } catch {
    return false;
  }
}
