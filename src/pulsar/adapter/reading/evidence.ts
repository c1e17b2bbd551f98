/** Asks a broker whether a topic still has an entry that it had before, with readers that change nothing. */

import { isAfter, isSameEntry, positionBefore, type SourcePosition } from '../../../modules/entry/index.js';
import { within } from '../../../platform/index.js';
import { type Evidence, entryChecksum, entryFact, type Fact } from '../../../supervisor/core/replication/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import { Feed } from './feed.js';
import type { FeedOptions } from './feed-types.js';
import { entryAt } from './positions.js';
import { deletedUpTo, entryUpTo, lastPositionOf } from './probes.js';
import { newReaderName } from './reader-name.js';

export type ProbePlace = Pick<FeedOptions, 'client' | 'clock' | 'topic' | 'readerName'>;

/** An open transaction or a dispatch rate can keep a broker from delivering an entry. In milliseconds. */
const DELIVERY_MS = 10_000;
const BUFFER_BYTES = 1024 * 1024;

/** The time for which an entry may follow the answer to a later request. */
const GRACE_MS = 100;

/** True if the broker delivers the entry at once. That takes two round trips. False proves nothing. */
export async function deliversEntry(
  { client, clock, topic, readerName }: ProbePlace,
  { position, checksum }: Evidence,
): Promise<boolean> {
  const { promise: delivered, resolve } = Promise.withResolvers<boolean>();
  const from = { ledgerId: position.ledgerId, entryId: position.entryId };
  const result = await client.subscribe(
    { topic, subscription: newReaderName(readerName), durable: false, from },
    {
      onEntry: (entry) => resolve(isSameEntry(entry, from) && entryChecksum(entry.bytes) === checksum),
      onClosed: () => resolve(false),
    },
  );
  if (result.type !== 'subscribed') return false;
  const { consumer } = result;
  consumer.flow(1);
  const late = consumer.lastMessageId().then(() => within(clock, GRACE_MS, () => delivered));
  return (await Promise.race([delivered, late]).finally(() => void consumer.close())) === true;
}

/** The present state of an entry that the topic has had. */
export async function entryIn(place: ProbePlace, evidence: Evidence): Promise<Fact<'entry'>> {
  const { position, checksum } = evidence;
  const end = await lastPositionOf(place.client, place.topic, place.readerName);
  const isDeleted = async () => !isAfter(position, await deletedUpTo(place));
  // A topic whose ledgers are all deleted reports its last entry as its end, although its empty ledger comes later.
  if (isAfter(position, end)) return (await isDeleted()) ? 'deleted' : 'gone';
  if (checksum === undefined) return 'same';
  if (entryAt(end) === undefined && (await isDeleted())) return 'deleted';
  const isStored = !isAfter(position, await entryUpTo(place, end));
  const entry = isStored ? await firstEntry(place, positionBefore(position), position) : 'none';
  const found = typeof entry === 'object' ? entryFact(evidence, entry) : undefined;
  return found ?? ((await isDeleted()) ? 'deleted' : entry === 'late' ? 'unknown' : 'gone');
}

/** Returns the first entry after a position, unless the broker delivers none up to `through`. The topic must reach `through`. */
export async function firstEntry(
  place: ProbePlace,
  after: SourcePosition | undefined,
  through: SourcePosition,
): Promise<StoredEntry | 'none' | 'late'> {
  const feed = new Feed({ ...place, bufferBytes: BUFFER_BYTES, isSealed: async () => false });
  try {
    const read = (signal: AbortSignal) => feed.read(after, { maxEntries: 1, maxBytes: 1, through, signal });
    const result = await within(place.clock, DELIVERY_MS, read);
    const entry = result === 'late' ? result : (result.entries[0] ?? 'none');
    return typeof entry === 'object' && isAfter(entry.position, through) ? 'none' : entry;
  } finally {
    await feed.close();
  }
}
