/** The message format. isthmus never looks into a payload, so you can use any format here. */
import { type BatchFormat, bucketHash, hashKey, type Stamp, segmentHash } from 'isthmus/send-queue';

export interface Message {
  readonly key: string;
  readonly value: string;
}

export interface HashedMessage extends Message {
  readonly segmentHash: number;
  readonly bucketHash: number;
}

/** Messages for one bucket of one segment. */
export interface Batch {
  /** The cluster on which the messages were produced. */
  readonly origin: string;
  /** The lowest and the highest bucket hash of their keys. */
  readonly stamp: Stamp;
  /** The encoded messages. */
  readonly payload: string;
}

/** `hashKey` is Murmur3. The high 16 bits of the hash choose the segment of a key, and the low 16 bits its bucket. */
export function withHashes(message: Message): HashedMessage {
  const hash = hashKey(message.key);
  return { ...message, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
}

export function encodeBatch(origin: string, messages: readonly HashedMessage[]): Batch {
  const hashes = messages.map((message) => message.bucketHash).sort((a, b) => a - b);
  const stamp = { min: hashes.at(0) ?? 0, max: hashes.at(-1) ?? 0 };
  const payload = JSON.stringify(messages.map(({ key, value }) => ({ key, value })));
  return { origin, stamp, payload };
}

export function decodeBatch(batch: Batch): Message[] {
  return JSON.parse(batch.payload);
}

/** The three functions through which isthmus handles the batches of this cluster. */
export function formatOf(cluster: string): BatchFormat<Batch, HashedMessage> {
  return {
    decode: (batch) => decodeBatch(batch).map(withHashes),
    encode: (messages) => encodeBatch(cluster, messages),
    sizeOf: (batch) => Buffer.byteLength(batch.payload),
  };
}
