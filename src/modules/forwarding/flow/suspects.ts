/** Distinguishes a rejected record from a segment that refuses all writes, as with a full disk. Both still answer questions. */

import { hasRecords, type SpanOffer } from '../contract/span.js';
import type { Run } from '../running/run.js';

/** A segment counts as refusing after the offers of so many shards have failed alone, with no record stored in between. */
const REFUSED_SHARDS = 2;

export class Suspects {
  /** The shards whose offers go alone, each until the segment has taken an offer up to this position. */
  readonly #suspects = new WeakMap<Run, { readonly upTo: bigint; readonly failures: number }>();
  /** The first shards that have failed since the segment last stored a record. */
  readonly #refused = new Set<Run>();

  get isRefusing(): boolean {
    return this.#refused.size >= REFUSED_SHARDS;
  }

  has(sender: Run): boolean {
    return this.#suspects.has(sender);
  }

  failuresOf(sender: Run): number {
    return this.#suspects.get(sender)?.failures ?? 0;
  }

  /** Takes an offer that has failed alone. */
  blame(sender: Run, { upTo }: SpanOffer<unknown, Iterable<unknown>>): void {
    this.#suspects.set(sender, { upTo: BigInt(upTo), failures: this.failuresOf(sender) + 1 });
    if (!this.isRefusing) this.#refused.add(sender);
  }

  /** Takes an offer that the segment has taken. */
  acquit(sender: Run, offer: SpanOffer<unknown, Iterable<unknown>>): void {
    const suspect = this.#suspects.get(sender);
    if (suspect !== undefined && BigInt(offer.upTo) >= suspect.upTo) this.#suspects.delete(sender);
    if (this.#refused.size > 0 && hasRecords(offer)) this.#refused.clear();
  }
}
