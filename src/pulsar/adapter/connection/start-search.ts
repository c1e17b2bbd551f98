/** Finds where the recent entries of a partition or a segment begin, without reading the older ones. */
import { z } from 'zod';
import { hasReached, LAST_ID, positionBefore, type SourcePosition } from '../../../modules/entry/index.js';
import { within } from '../../../platform/index.js';
import { ReadPace } from '../../../supervisor/core/comparison/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import { type PulsarAdmin, persistentPath, reader, resultOf } from '../admin/index.js';
import { deletedUpTo, entryAt, lastEntryOf, lastOfLedger, readBack } from '../reading/index.js';

const ledgersIn = reader(
  z.object({ ledgers: z.array(z.object({ ledgerId: z.int(), timestamp: z.number().nullish() })).nullish() }),
);

/** The end of the last ledger that a partition has closed before a time. Unlike a publish time, that does not depend on producers. */
export async function closedBefore(
  admin: PulsarAdmin,
  partition: string,
  timeMs: number,
): Promise<SourcePosition | undefined> {
  const ledgers = resultOf(await admin.read(`${persistentPath(partition)}/internal-info`, ledgersIn)).ledgers ?? [];
  // Brokers give the open ledger the time of the request. The last ledger is never left out.
  const recent = ledgers.findIndex(({ timestamp }) => !timestamp || timestamp >= timeMs);
  const last = ledgers.slice(0, recent).at(-1);
  return last && { ledgerId: BigInt(last.ledgerId), entryId: LAST_ID };
}

const newestIn = reader(z.object({ ledgers: z.array(z.unknown()), lastLedgerCreatedTimestamp: z.string().nullish() }));

/** A ledger that began within this time after the creation of its topic is the first one, in milliseconds. */
const FIRST_LEDGER_MS = 1_000;

/** A time at or after the start of the oldest ledger of a partition. 0 if the partition never had an earlier ledger. */
export async function oldestLedgerMs(
  admin: PulsarAdmin,
  partition: string,
  createdAtMs: number,
): Promise<number | undefined> {
  const statistics = await admin.read(`${persistentPath(partition)}/internalStats`, newestIn);
  // Brokers create a partition when it is first used.
  if (statistics.type === 'notFound') return 0;
  const { ledgers, lastLedgerCreatedTimestamp } = resultOf(statistics);
  if (ledgers.length > 1) {
    const [oldest] = resultOf(await admin.read(`${persistentPath(partition)}/internal-info`, ledgersIn)).ledgers ?? [];
    return oldest?.timestamp || undefined;
  }
  // biome-ignore lint/style/noRestrictedGlobals: parsing a text reads no clock.
  const beganAtMs = Date.parse(lastLedgerCreatedTimestamp ?? '');
  if (!(beganAtMs > 0)) return undefined;
  return beganAtMs - createdAtMs < FIRST_LEDGER_MS ? 0 : beganAtMs;
}

/** One look reads this many entries, so that a single one with a wrong time does not mislead the search. */
const SAMPLE_ENTRIES = 8;
/** The search ends at a range of this many entries, which cost less to read than to search. */
const NEAR_ENTRIES = 100n;
/**
 * If a look gets no entry in this time, as during an open transaction, the search ends. The broker's last position cannot show that
 * sooner: with transactions enabled, it can be far too low.
 */
const SAMPLE_MS = 20_000;

/** Bisects the ledgers of a segment, whose times brokers do not report, and then the entries of one ledger. */
export async function lastOldEntry(
  place: Parameters<typeof readBack>[0],
  isOld: (sample: readonly StoredEntry[]) => boolean,
  signal: AbortSignal,
): Promise<SourcePosition | undefined> {
  const through = entryAt(await lastEntryOf(place.client, place.topic, place.readerName));
  const deleted = await deletedUpTo(place);
  if (through === undefined || hasReached(deleted, through)) return undefined;
  const pace = place.pace ?? new ReadPace({ messages: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY });
  let isStalled = false;
  /** Returns the first entry from a position on, if it is old. */
  const oldFrom = async (ledgerId: bigint, entryId: bigint) => {
    if (isStalled) return undefined;
    const sample: StoredEntry[] = [];
    const look = async (reading: AbortSignal) => {
      const range = { after: positionBefore({ ledgerId, entryId }), through };
      for await (const page of readBack({ ...place, pace, maxPermits: SAMPLE_ENTRIES }, range, reading))
        if (sample.push(...page) >= SAMPLE_ENTRIES) break;
    };
    isStalled = (await within(place.clock, SAMPLE_MS, look, signal)) === 'late' && sample.length === 0;
    return isOld(sample) ? sample[0]?.position : undefined;
  };
  let old = await oldFrom(0n, 0n);
  if (old === undefined) return undefined;
  for (let recent = through.ledgerId + 1n; recent - old.ledgerId > 1n;) {
    const middle: bigint = (old.ledgerId + recent) / 2n;
    const found = await oldFrom(middle, 0n);
    if (found === undefined) recent = middle;
    else old = found;
  }
  const { ledgerId } = old;
  const last = ledgerId === through.ledgerId ? through : await lastOfLedger(place, ledgerId);
  for (let recent = last?.ledgerId === ledgerId ? last.entryId : 0n; recent - old.entryId > NEAR_ENTRIES;) {
    const middle: bigint = (old.entryId + recent) / 2n;
    const found = await oldFrom(ledgerId, middle);
    if (found?.ledgerId === ledgerId) old = found;
    else recent = middle;
  }
  // Nothing is left out if the first entry is the result.
  const before = positionBefore(old);
  return hasReached(deleted, before) ? undefined : before;
}
