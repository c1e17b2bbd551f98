/** Passes the entries of a segment to a callback as they arrive, and knows when it has passed all up to a position. */

import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { messageOf } from '../../../modules/errors.js';
import { systemClock } from '../../../platform/index.js';
import type { SegmentReader, StoredEntry } from '../../../supervisor/ports/index.js';
import type { PulsarClient } from '../protocol/index.js';
import { Feed } from './feed.js';

interface ReaderOptions {
  /** The Pulsar topic that stores the segment. */
  readonly topic: string;
  /** The name prefix of the temporary subscription. */
  readonly name: string;
  readonly after?: SourcePosition | undefined;
}

const LIMITS = { maxEntries: 1_000, maxBytes: 8 * 1024 * 1024 };
const POLL_MS = 50;
/** Consumers stand still while a command waits for this reader, so it is less patient than a replicator. */
const PATIENCE_MS = 2_000;
/** How long a read waits for its next entry. An open transaction holds back all later entries. */
export const SILENCE_MS = 60_000;

export async function openReader(
  client: PulsarClient,
  { topic, name: readerName, after }: ReaderOptions,
  visit: (entry: StoredEntry) => void,
): Promise<VisitingReader> {
  const place = { client, topic, readerName, clock: systemClock };
  const feed = new Feed({
    ...place,
    bufferBytes: LIMITS.maxBytes,
    patienceMs: PATIENCE_MS,
    isSealed: async () => false,
  });
  await feed.openAfter(after);
  return new VisitingReader(feed, topic, after, visit);
}

export class VisitingReader implements SegmentReader {
  /** Why the reader has ended, if it was not closed. */
  failure: string | undefined;
  private readonly closing = new AbortController();

  constructor(
    private readonly feed: Feed,
    private readonly topic: string,
    /** The last visited position, or the position after which reading began. */
    private visited: SourcePosition | undefined,
    private readonly visit: (entry: StoredEntry) => void,
  ) {
    this.follow().catch((error: unknown) => {
      if (!this.closing.signal.aborted) this.failure = messageOf(error);
    });
  }

  async reach(end: SourcePosition, signal: AbortSignal): Promise<void> {
    for (let silentMs = 0; ;) {
      const { visited } = this;
      const isDone = !isAfter(end, visited) || (await this.feed.hasPassed(end));
      if (this.failure !== undefined) throw new Error(`${this.topic} cannot be read: ${this.failure}`);
      if (isDone) return;
      this.feed.replaceIfStuck();
      await systemClock.sleep(POLL_MS, signal);
      silentMs = visited === this.visited ? silentMs + POLL_MS : 0;
      if (silentMs > SILENCE_MS) throw new Error(`${this.topic} delivers no more entries. A transaction may be open`);
    }
  }

  close(): Promise<void> {
    this.closing.abort();
    return this.feed.close();
  }

  private async follow(): Promise<never> {
    for (;;) {
      const { entries } = await this.feed.read(this.visited, { ...LIMITS, signal: this.closing.signal });
      for (const entry of entries) {
        const { ledgerId, entryId } = entry.position;
        this.visited = entry.position;
        try {
          this.visit(entry);
        } catch (error) {
          throw new Error(`entry ${ledgerId}:${entryId}: ${messageOf(error)}`);
        }
      }
    }
  }
}
