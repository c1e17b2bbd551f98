/** The shards whose offers have failed alone in one segment. They share no transaction with healthy shards. */

import type { SpanOffer } from '../contract/span.js';
import type { ForwardingRun } from '../running/forwarding-run.js';

export class Suspects {
  /** Each is a suspect until the segment has taken an offer up to this position. */
  readonly #failedUpTo = new WeakMap<ForwardingRun, bigint>();
  #acquittalsInARow = 0;

  /** How many of their offers may share a transaction. It doubles while they succeed, as after a full disk. */
  get maxOffers(): number {
    return Math.max(1, this.#acquittalsInARow);
  }

  /** Lets each of their offers go alone again. */
  separate(): void {
    this.#acquittalsInARow = 0;
  }

  has(sender: ForwardingRun): boolean {
    return this.#failedUpTo.has(sender);
  }

  /** Takes an offer that has failed alone. */
  blame(sender: ForwardingRun, { upTo }: SpanOffer<unknown, Iterable<unknown>>): void {
    this.#failedUpTo.set(sender, BigInt(upTo));
    this.separate();
  }

  /** Takes an offer that the segment has taken. */
  acquit(sender: ForwardingRun, offer: SpanOffer<unknown, Iterable<unknown>>): void {
    const upTo = this.#failedUpTo.get(sender);
    if (upTo === undefined || BigInt(offer.upTo) < upTo) return;
    this.#failedUpTo.delete(sender);
    this.#acquittalsInARow++;
  }
}
