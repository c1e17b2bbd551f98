/**
 * Decides whether a reader has reached the end of a sealed segment. A broker reports the end as soon as it begins to seal a
 * segment, although writes in flight are still stored after that. It publishes the new layout when these writes have ended. So the
 * end is the last position that the broker reports after the layout has shown the seal.
 */

import { isAfter } from '../../../modules/entry/index.js';
import { within } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { Consumer, EntryPosition, PulsarClient } from '../protocol/index.js';
import { lastPositionOf } from './probes.js';
import { newReaderName } from './reader-name.js';

/** Timeout (milliseconds) and flow permits of the temporary reader that probes whether a segment has more entries. */
const PROBE_MS = 10_000;
const PROBE_MESSAGES = 100;

interface SealedEndOptions {
  readonly client: PulsarClient;
  readonly clock: Clock;
  readonly topic: string;
  readonly readerName: string;
}

export class SealedEnd {
  /** The last position of the segment, if the reader had reached it at the latest check. */
  reached: EntryPosition | undefined;

  constructor(
    private readonly options: SealedEndOptions,
    private readonly closing: AbortSignal,
  ) {}

  /** True if the reader is at the end. `isSealed` must come from the layout, and `cursor` asks for the reader's position. */
  async check(isSealed: boolean, cursor: () => Promise<EntryPosition | undefined>): Promise<boolean> {
    const { client, topic, readerName } = this.options;
    const end = isSealed ? (this.reached ?? (await lastPositionOf(client, topic, readerName))) : undefined;
    this.reached = end !== undefined && (await this.isAt(end, await cursor())) ? end : undefined;
    return this.reached !== undefined;
  }

  private async isAt(end: EntryPosition, cursor: EntryPosition | undefined): Promise<boolean> {
    if (cursor === undefined) return false;
    // After a broker restart, a segment may end with an empty ledger. In that case, the segment is fully read once the reader has
    // reached the last entry before that ledger.
    return !isAfter(end, cursor) || (end.entryId < 0n && (await this.isLast(cursor)));
  }

  /**
   * True if a sealed segment has no entry after a position. Opens a new reader to find out, because the broker reports the end of
   * a segment reliably only to readers that were opened after the segment was sealed.
   */
  private async isLast(position: EntryPosition): Promise<boolean> {
    const { client, clock, topic, readerName } = this.options;
    const { promise: decided, resolve: decide } = Promise.withResolvers<boolean>();
    let reader: Consumer | undefined;
    const from = position.entryId < 0n ? { ...position, entryId: 0n } : position;
    const result = await client.subscribe(
      { topic, subscription: newReaderName(readerName), durable: false, from },
      {
        // The broker redelivers the entry at the reader's start position. Acknowledge it, because the broker signals the end of a
        // sealed segment only once all entries are acknowledged.
        onEntry: (entry) => (isAfter(entry, position) ? decide(false) : reader?.ack('cumulative', [entry])),
        onEndOfTopic: () => decide(true),
        onClosed: () => decide(false),
      },
    );
    if (result.type !== 'subscribed') return false;
    reader = result.consumer;
    reader.flow(PROBE_MESSAGES);
    const isLast = await within(clock, PROBE_MS, () => decided, this.closing).catch(() => false);
    await reader.close();
    return isLast === true;
  }
}
