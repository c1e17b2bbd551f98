/** Compares the messages of a target server with the lines that were sent. */
import type { SentMessage } from 'isthmus/https-sender/testing';

export interface Comparison {
  readonly lost: number;
  /** Stored messages that equal none of the sent lines. */
  readonly strangers: number;
  /** Lines that arrived too early, before an earlier line with the same key. */
  readonly overtaken: number;
  /** Additional copies of lines that arrived more than once. */
  readonly duplicates: number;
}

/** Compares the stored messages with the sent lines. Each line must differ from all others. */
export function compare(lines: readonly string[], stored: readonly SentMessage[]): Comparison {
  const places = new Map<string, number>();
  const keys = new Map<string, string>();
  for (const [at, { key, payload }] of stored.entries()) {
    const line = Buffer.from(payload).toString();
    if (!places.has(line)) places.set(line, at);
    keys.set(line, Buffer.from(key).toString());
  }
  const last = new Map<string, number>();
  let lost = 0;
  let overtaken = 0;
  for (const line of lines) {
    const at = places.get(line);
    const key = keys.get(line) ?? '';
    if (at === undefined) lost++;
    else if (at < (last.get(key) ?? -1)) overtaken++;
    last.set(key, at ?? -1);
  }
  return { lost, strangers: places.size - lines.length + lost, overtaken, duplicates: stored.length - places.size };
}
