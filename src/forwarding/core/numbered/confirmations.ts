/** The last batch of each source that each segment has confirmed to one forwarder. A window before that batch proves a restore. */
import type { BatchAnswer, BatchOffer } from '../contract/batch.js';

type Offered = Pick<BatchOffer<unknown>, 'source' | 'segmentId' | 'position'>;

/** Clients come and go, so a forwarder remembers the latest pairs of a source and a segment: between this number and twice as many. */
const GENERATION = 25_000;

const keyOf = ({ segmentId, source }: Offered): string => `${segmentId} ${source}`;

export class Confirmations {
  #recent = new Map<string, number>();
  #older = new Map<string, number>();

  /** Returns undefined for a retry or a replay, which stores a lost batch again. */
  before(offer: Offered): number | undefined {
    const key = keyOf(offer);
    const position = this.#recent.get(key) ?? this.#older.get(key);
    return position !== undefined && position < offer.position ? position : undefined;
  }

  /** Forgets the confirmation after `restored`, so that a loss is reported once and blocks no client. */
  take(offer: Offered, answer: BatchAnswer | 'sealed'): void {
    if (answer === 'restored') for (const generation of [this.#recent, this.#older]) generation.delete(keyOf(offer));
    if (answer !== 'stored') return;
    this.#recent.set(keyOf(offer), offer.position);
    if (this.#recent.size < GENERATION) return;
    this.#older = this.#recent;
    this.#recent = new Map();
  }
}
