/** Turns the messages of a replicated entry into records. A record has only a key and a payload. */
import { type Codecs, type Message, parseEntry, readEntry } from '../../modules/entry/index.js';
import { checkRecord, type TopicRecord } from '../store/index.js';
import type { SenderReplicationOptions } from './replication-options.js';

type ToRecord = NonNullable<SenderReplicationOptions['toRecord']>;
type WholeMessage = Parameters<ToRecord>[0];

/**
 * The parts of a message that a consumer may need, and that `plainRecord` cannot carry. The producer's name, the sequence id and the
 * publish time are not listed, because each message has them. Pulsar's clients can write "none" as 0, or as no bytes.
 */
const PARTS: readonly (readonly [name: string, isIn: (message: WholeMessage) => boolean])[] = [
  ['properties', ({ properties }) => properties !== undefined],
  ['delay', ({ deliverAtMs = 0, publishTimeMs }) => deliverAtMs > publishTimeMs],
  ['event time', ({ eventTimeMs = 0 }) => eventTimeMs !== 0],
  ['schema', ({ schemaVersion, schemaId }) => Boolean(schemaVersion?.length || schemaId?.length)],
  ['ordering key', hasSecondKey],
];

/** Throws if the entry cannot be opened, or `toRecord` fails for one of its messages. */
export function recordsOf(bytes: Uint8Array, codecs: Codecs, toRecord: ToRecord): TopicRecord[] {
  const { chunk, deliverAtMs, schemaVersion, schemaId } = parseEntry(bytes).metadata;
  if (chunk !== undefined) {
    throw new Error('the entry is a chunk of a large message, and the HTTPS sender does not join chunks');
  }
  const ofEntry = {
    ...(deliverAtMs !== undefined && { deliverAtMs }),
    ...(schemaVersion !== undefined && { schemaVersion }),
    ...(schemaId !== undefined && { schemaId }),
  };
  const records = readEntry(bytes, codecs).flatMap((message) => toRecord(Object.assign(message, ofEntry)) ?? []);
  for (const record of records) checkRecord(record);
  return records;
}

/** The default of `toRecord`. Throws if the record would lack a part of the message. */
export function plainRecord(message: WholeMessage): TopicRecord {
  const dropped = PARTS.filter(([, isIn]) => isIn(message)).map(([name]) => name);
  if (dropped.length > 0) {
    const rule = `a record has only a key and a payload, so a message would lose its ${dropped.join(', ')}`;
    throw new Error(`${rule}: give replicatorPorts a toRecord that puts these parts into the payload, or drops them`);
  }
  return { key: keyOf(message), payload: message.payload };
}

function keyOf({ partitionKey, partitionKeyB64, orderingKey }: Message): string | Uint8Array {
  if (partitionKey === undefined) return orderingKey ?? '';
  return partitionKeyB64 === true ? Buffer.from(partitionKey, 'base64') : partitionKey;
}

function hasSecondKey(message: Message): boolean {
  const { orderingKey } = message;
  return orderingKey !== undefined && orderingKey.length > 0 && !Buffer.from(keyOf(message)).equals(orderingKey);
}
