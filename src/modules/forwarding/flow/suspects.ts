/** The shards whose offers have failed alone in one segment. Their next offers go alone too. */

import type { SpanOffer } from '../contract/span.js';
import type { Run } from '../running/run.js';

export class Suspects {
  /** Each is a suspect until the segment has taken an offer up to this position. */
  readonly #failedUpTo = new WeakMap<Run, bigint>();

  has(sender: Run): boolean {
    return this.#failedUpTo.has(sender);
  }

  /** Takes an offer that has failed alone. */
  blame(sender: Run, { upTo }: SpanOffer<unknown, Iterable<unknown>>): void {
    this.#failedUpTo.set(sender, BigInt(upTo));
  }

  /** Takes an offer that the segment has taken. */
  acquit(sender: Run, offer: SpanOffer<unknown, Iterable<unknown>>): void {
    const upTo = this.#failedUpTo.get(sender);
    if (upTo !== undefined && BigInt(offer.upTo) >= upTo) this.#failedUpTo.delete(sender);
  }
}
