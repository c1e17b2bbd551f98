/** Asks a broker about the positions of a topic, with readers that receive no entries. */

import { FIRST_POSITION, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { type EntryPosition, type PulsarClient, reasonOf } from '../protocol/index.js';
import { boundAt, entryAt, LATEST } from './positions.js';
import { newReaderName } from './reader-name.js';

interface Place {
  readonly client: PulsarClient;
  readonly topic: string;
  readonly readerName: string;
}

const ATTEMPTS = 5;

/**
 * Returns the last position of a topic. With transactions enabled, the broker reports a position that is too low. So this also
 * opens a reader at the end of the topic, and returns the higher of both positions. An entry id of -1 is before the first entry
 * of a ledger.
 */
export async function lastPositionOf(client: PulsarClient, topic: string, readerName: string): Promise<EntryPosition> {
  const answer = await askReader(client, topic, readerName, LATEST);
  const last = later(answer.last, answer.markDelete);
  if (last === undefined) throw new Error(`the broker does not report the end of ${topic}`);
  return last;
}

/**
 * Like `lastPositionOf`, but needs a second reader for an empty topic. In return, it finds the last entry of a topic that was sealed
 * while its newest ledger was empty, as it is after an unload.
 */
export async function lastEntryOf(client: PulsarClient, topic: string, readerName: string): Promise<EntryPosition> {
  const last = await lastPositionOf(client, topic, readerName);
  return (await entryUpTo({ client, topic, readerName }, last)) ?? last;
}

/** Returns the entry at a position, or else the last one before its ledger; undefined if the broker knows no such entry. */
export async function entryUpTo(place: Place, position: EntryPosition): Promise<SourcePosition | undefined> {
  if (position.entryId >= 0n) return entryAt(position);
  const { client, topic, readerName } = place;
  let lastBefore: EntryPosition | undefined;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const first = { ledgerId: position.ledgerId, entryId: 0n };
    const { markDelete, last } = await askReader(client, topic, readerName, first);
    if (entryAt(markDelete) !== undefined || entryAt(last) === undefined) return entryAt(markDelete);
    // When any ledger begins, the broker moves a reader from the last entry of its ledger to the start of the next one.
    const isRepeated = lastBefore !== undefined && !isAfter(last, lastBefore);
    if (isRepeated || !isAfter(boundAt(markDelete), await deletedUpTo(place))) return undefined;
    lastBefore = last;
  }
  throw new Error(`${topic} begins new ledgers so often that the end of an earlier one cannot be read`);
}

/** Returns the last entry in a ledger or before it; undefined if the broker knows no such entry. */
export function lastOfLedger(place: Place, ledgerId: bigint): Promise<SourcePosition | undefined> {
  return entryUpTo(place, { ledgerId: ledgerId + 1n, entryId: -1n });
}

/** Returns the position before the oldest entry that a topic keeps. A new reader at its beginning stands there. */
export async function deletedUpTo({ client, topic, readerName }: Place): Promise<SourcePosition | undefined> {
  const { markDelete } = await askReader(client, topic, readerName, FIRST_POSITION);
  if (markDelete === undefined) throw new Error(`the broker does not report the oldest position of ${topic}`);
  return boundAt(markDelete);
}

/** True if the topic still has the entry at a position. A new reader stands just before it, or before the next one that is left. */
export async function keeps({ client, topic, readerName }: Place, position: SourcePosition): Promise<boolean> {
  return !isAfter((await askReader(client, topic, readerName, position)).markDelete, position);
}

/** Connects a consumer that takes no entries, asks for its position and for the end of the topic, and closes it. */
export async function askConsumer(client: PulsarClient, options: Parameters<PulsarClient['subscribe']>[0]) {
  const result = await client.subscribe(options, { onEntry: () => undefined, onClosed: () => undefined });
  if (result.type !== 'subscribed') return result;
  const answer = await result.consumer.lastMessageId();
  // Only a durable subscription has a next consumer, for which this one must be gone.
  const closed = result.consumer.close();
  if (options.durable) await closed;
  return answer;
}

async function askReader(client: PulsarClient, topic: string, readerName: string, from: EntryPosition) {
  const answer = await askConsumer(client, { topic, subscription: newReaderName(readerName), durable: false, from });
  if (answer.type !== 'answered') throw new Error(`the end of ${topic} cannot be read: ${reasonOf(answer)}`);
  return answer;
}
