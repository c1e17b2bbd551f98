/** The entries that `lmdb-writer.ts` replicates. Each encodes its source segment id and a sequence number. */
import type { EntryBuffers, SourcePosition } from 'isthmus';
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { openBroker } from 'isthmus/adapters/storage';
import { formatSourcePosition } from 'isthmus/core';

export const SOURCES = [0, 1];

export async function openTopic(folder: string) {
  const storage = await lmdbStorage(folder);
  const broker = await openBroker(storage, { cluster: 'a', remotes: [] });
  return { storage, topic: await broker.createTopic('orders', { segments: 2 }) };
}

/** Converts an entry's sequence number, starting at 1, to its source position. */
export function sourcePosition(number: number): SourcePosition {
  return { ledgerId: 7n, entryId: BigInt(number) };
}

/** Converts an entry's source position to its sequence number. */
export function numberOf(text: string): number {
  return Number(text.split(':')[1]);
}

export function hashOf(number: number): number {
  return (number * 40_503) & 0xffff;
}

/**
 * Builds an entry: its source segment id and position as text, and up to 5,000 bytes of padding, so that some entries exceed an
 * LMDB page.
 */
export function bodyOf(source: number, number: number): EntryBuffers {
  const head = new TextEncoder().encode(`${source} ${formatSourcePosition(sourcePosition(number))}\n`);
  return { head, payload: new Uint8Array(number % 11 === 0 ? 5000 : number % 100).fill(number & 0xff) };
}

/** Parses the source segment id and the sequence number of a stored entry. Throws if the entry is corrupt. */
export function readBody(bytes: Uint8Array): { readonly source: number; readonly number: number } {
  const text = new TextDecoder().decode(bytes.subarray(0, bytes.indexOf(0x0a)));
  const [source = '', position = ''] = text.split(' ');
  const body = { source: Number(source), number: numberOf(position) };
  const { head, payload } = bodyOf(body.source, body.number);
  const isSame = Buffer.from(bytes).equals(Buffer.concat([head, payload]));
  if (!isSame) throw new Error(`an entry with the head ${JSON.stringify(text)} is not what was sent`);
  return body;
}
