/** The format of the demo's batches: a list of messages in JSON. */
import { bucketHash, hashKey, type MessageHashes, segmentHash } from 'isthmus/replication';

export interface Message {
  readonly key: string;
  readonly value: string;
}

export type HashedMessage = Message & MessageHashes;

/** With a codec, the topics of a ready store can split. */
export const codec = {
  encode(messages: readonly Message[]): Uint8Array {
    return Buffer.from(JSON.stringify(messages.map(({ key, value }) => ({ key, value }))));
  },
  decode(batch: Uint8Array): HashedMessage[] {
    const messages: Message[] = JSON.parse(new TextDecoder().decode(batch));
    return messages.map(({ key, value }) => {
      const hash = hashKey(key);
      return { key, value, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
    });
  },
};
