/** The batches in the tests of the ready stores: a text, or a list of messages with keys. */
import { bucketHash, hashKey, type MessageHashes, type SourcePosition, segmentHash } from 'isthmus/replication';
import type { BrokerMessage } from 'isthmus/testing';
import type { BatchCodec, ReadyStore } from '../../../src/replication/ready-store/index.js';

export type KeyedMessage = BrokerMessage & MessageHashes;

export function textOf(batch: Uint8Array): string {
  return new TextDecoder().decode(batch);
}

export function batchesOf(...texts: readonly string[]): Uint8Array[] {
  return texts.map((text) => new TextEncoder().encode(text));
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix} ${i}`);
}

export function encode(messages: readonly BrokerMessage[]): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(messages.map(({ key, value }) => ({ key, value }))));
}

export function messagesOf(batch: Uint8Array): BrokerMessage[] {
  return JSON.parse(textOf(batch));
}

function decode(batch: Uint8Array): KeyedMessage[] {
  return messagesOf(batch).map((message) => {
    const hash = hashKey(message.key);
    return { ...message, segmentHash: segmentHash(hash), bucketHash: bucketHash(hash) };
  });
}

export const CODEC: BatchCodec<KeyedMessage> = { decode, encode };

/** Reads a whole segment, page by page. */
export async function readAll(store: Pick<ReadyStore, 'read'>, topic: string, segmentId = 0) {
  const pages = [];
  let after: SourcePosition | undefined;
  for (;;) {
    const { batches } = await store.read(topic, { after, segmentId });
    if (batches.length === 0) return pages.flat();
    pages.push(batches);
    after = batches.at(-1)?.position;
  }
}

export async function textsIn(store: Pick<ReadyStore, 'read'>, topic: string): Promise<string[]> {
  return (await readAll(store, topic)).map(({ data }) => textOf(data));
}
