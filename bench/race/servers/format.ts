/** The batches of the hosts on a file are the units of the race. */
import { bucketHash, type ClusterFormat, hashKey, type MessageHashes, segmentHash } from 'isthmus/replication';
import { KEY_BYTES, LINE_END } from '../units.js';
import { type Batch, bytesOf } from './batch.js';

export interface Message extends MessageHashes {
  readonly line: Uint8Array;
}

export const format: Required<ClusterFormat<Batch, Message>> = {
  sizeOf: (batch) => batch.length,
  decode(batch) {
    const { buffer, byteOffset, length } = bytesOf(batch);
    // The search of a Buffer is faster than that of a Uint8Array.
    const bytes = Buffer.from(buffer, byteOffset, length);
    const messages: Message[] = [];
    for (let start = 0; start < length;) {
      const end = bytes.indexOf(LINE_END, start) + 1;
      const hash = hashKey(new Uint8Array(buffer, byteOffset + start, KEY_BYTES));
      const line = new Uint8Array(buffer, byteOffset + start, end - start);
      messages.push({ line, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) });
      start = end;
    }
    return messages;
  },
  encode: (messages) => Buffer.concat(messages.map(({ line }) => line)),
};
