/** Asks a broker about the positions of a topic, with readers that receive no entries. */
import { randomUUID } from 'node:crypto';
import { type EntryPosition, type PulsarClient, reasonOf } from '../protocol/index.js';
import { LATEST, later } from './positions.js';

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

/** Returns the last entry before a ledger. The entry id is -1 if the broker does not know such an entry any more. */
export async function positionBefore(
  client: PulsarClient,
  topic: string,
  readerName: string,
  ledgerId: bigint,
): Promise<EntryPosition | undefined> {
  return (await askReader(client, topic, readerName, { ledgerId, entryId: 0n })).markDelete;
}

async function askReader(client: PulsarClient, topic: string, readerName: string, from: EntryPosition) {
  const result = await client.subscribe(
    { topic, subscription: `${readerName}.${randomUUID()}`, durable: false, from },
    { onEntry: () => undefined, onClosed: () => undefined },
  );
  if (result.type !== 'subscribed') throw new Error(`the end of ${topic} cannot be read: ${reasonOf(result)}`);
  const answer = await result.consumer.lastMessageId();
  await result.consumer.close();
  if (answer.type !== 'answered') throw new Error(`the end of ${topic} cannot be read: ${reasonOf(answer)}`);
  return answer;
}
