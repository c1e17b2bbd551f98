/**
 * Simulates a source that stores its segments in ledgers, as Pulsar does. When a ledger ends, a subscription that has acknowledged
 * all of it moves to the start of the next one, and the source deletes it. The source then has no record of its entries.
 */

import { hasReached, LAST_ID, type SourcePosition } from '../../../../src/modules/entry/index.js';
import type { SourceGap } from '../../../../src/supervisor/core/replication/index.js';
import type { Direction, World } from '../link/direction.js';
import type { SimulationSchedule } from '../worlds/schedule.js';
import type { SegmentLog } from './log.js';

/** True if the sources of a simulation have ledgers. The others delete single entries, and show where their subscriptions are. */
export function hasLedgers({ seed }: SimulationSchedule): boolean {
  return Math.abs(seed) % 3 === 1;
}

/** The position of a subscription as a source with ledgers shows it: undefined at the start of a ledger. */
export function shownPosition(position: SourcePosition | undefined): SourcePosition | undefined {
  return position?.entryId === LAST_ID ? undefined : position;
}

/** The range that a reader passes when it starts after a position. */
export function gapAfter(log: SegmentLog, after: SourcePosition | undefined): SourceGap | undefined {
  const upTo = startOf(log.firstLedgerId);
  if (hasReached(after, upTo)) return undefined;
  const { lastPosition } = log;
  // The source remembers its last entry until it writes the next one.
  if (lastPosition === undefined || log.trimmed < log.entries.length) return { upTo, held: 'unknown' };
  return { upTo, held: hasReached(after, lastPosition) ? 'nothing' : 'entries' };
}

/** Ends the ledger of a segment. Deletes all earlier ledgers if no subscription or pin needs them. */
export function endLedger(
  world: World & { readonly links: readonly Direction[] },
  { source }: Direction,
  log: SegmentLog,
): void {
  const { segmentId, entries } = log;
  const start = startOf(log.roll());
  const subscriptions = world.links.flatMap((link) =>
    link.source === source ? source.toward(link.remote.cluster).acknowledged : [],
  );
  const pins = world.links.flatMap((link) =>
    link.remote === source && link.supports.dedup === 'readBack' ? source.pin(link.source.cluster) : [],
  );
  const isDone = (places: Map<number, SourcePosition>) => log.indexAfter(places.get(segmentId)) === entries.length;
  for (const places of subscriptions.filter(isDone)) places.set(segmentId, start);
  if (![...subscriptions, ...pins].every(isDone)) return;
  world.count('ledgerDeleted');
  world.trace(() => `${source.cluster}/${segmentId} deletes its ledgers`);
  log.trimmed = entries.length;
  log.firstLedgerId = start.ledgerId + 1n;
}

function startOf(ledgerId: bigint): SourcePosition {
  return { ledgerId: ledgerId - 1n, entryId: LAST_ID };
}
