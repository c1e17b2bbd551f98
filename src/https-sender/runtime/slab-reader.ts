/**
 * Reads the next records of a partition. Waits up to a second for the first one, and then 25 ms for more, so that slow writers do
 * not cause one request per record.
 */
import { timeOfDay } from '../../platform/index.js';
import { type PartitionPlace, recordBytes, type Slab, type SlabLimits, type SourceRecord } from '../machine/index.js';
import type { RecordPlace } from '../ports/index.js';
import type { SenderParts } from './parts.js';

const LONG_POLL_MS = 1_000;
const LINGER_MS = 25;
/** The longest polling interval while the next record waits for the configured replication delay, in milliseconds. */
const DELAY_POLL_MS = 30_000;

/**
 * Reads the next records of a partition, but none that are younger than the delay of the replication link. Rejects if the first
 * read fails. If a later one fails, returns the records that were read before.
 */
export async function readSlab(
  parts: Pick<SenderParts, 'parents' | 'clock'>,
  { link: { parent, delayMs = 0 }, partition, offset }: PartitionPlace,
  limits: SlabLimits,
  signal: AbortSignal,
): Promise<Slab> {
  const slab = await gathered(parts, { parent, partition, offset }, limits, signal);
  if (delayMs === 0) return slab;
  const { clock } = parts;
  const now = timeOfDay(clock);
  const early = slab.records.findIndex(({ storedAtMs }) => storedAtMs + delayMs > now);
  const first = slab.records[early];
  if (first === undefined) return slab;
  if (early === 0) await clock.sleep(Math.min(DELAY_POLL_MS, first.storedAtMs + delayMs - now), signal);
  return { ...slab, records: slab.records.slice(0, early), nextOffset: first.offset };
}

async function gathered(
  { parents, clock }: Pick<SenderParts, 'parents' | 'clock'>,
  place: RecordPlace,
  limits: SlabLimits,
  signal: AbortSignal,
): Promise<Slab> {
  let slab = await parents.read(place, limits, LONG_POLL_MS, signal);
  const endMs = clock.now() + LINGER_MS;
  while (slab.records.length > 0) {
    const waitMs = endMs - clock.now();
    const maxRecords = limits.maxRecords - slab.records.length;
    const maxBytes = limits.maxBytes - bytesOf(slab.records);
    if (waitMs <= 0 || maxRecords <= 0 || maxBytes <= 0) break;
    const at = { ...place, offset: slab.nextOffset };
    const more = await parents.read(at, { maxRecords, maxBytes }, waitMs, signal).catch(() => undefined);
    if (more === undefined || more.records.length === 0 || more.lost !== undefined) break;
    // A read returns at least one record, even if that exceeds `maxBytes`.
    if (bytesOf(more.records) > maxBytes) break;
    slab = { ...slab, records: [...slab.records, ...more.records], nextOffset: more.nextOffset };
  }
  return slab;
}

function bytesOf(records: readonly SourceRecord[]): number {
  return records.reduce((sum, record) => sum + recordBytes(record), 0);
}
