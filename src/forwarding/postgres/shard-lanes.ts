/** Spreads the shards of one database over a fixed number of lanes. Each lane uses one connection at a time. */

import { ConcurrencyLimit } from '../../platform/index.js';
import type { SpanAnswer, SpanOffer } from '../core/index.js';
import { isOutage } from './failures.js';

type Store<Item> = (offers: readonly SpanOffer<Item>[], lane: number) => Promise<readonly SpanAnswer[]>;

interface Lane {
  readonly index: number;
  readonly turns: ConcurrencyLimit;
  /** The number of records in its unanswered offers. */
  records: number;
  /** The last failure to connect, or the last timeout. Queued calls fail with it, instead of waiting as long. */
  outage: unknown;
}

export class ShardLanes<Item> {
  readonly #lanes: Lane[];
  /** A shard keeps its lane while it has unanswered offers, so that they stay in order. */
  readonly #busy = new Map<string, { readonly lane: Lane; offers: number }>();

  constructor(
    count: number,
    private readonly storeInLane: Store<Item>,
  ) {
    this.#lanes = Array.from({ length: count }, (_, index) => ({
      index,
      turns: new ConcurrencyLimit(1),
      records: 0,
      outage: undefined,
    }));
  }

  /** If one lane fails, the others may have committed. To the caller, that is like a lost response. */
  async store(offers: readonly SpanOffer<Item>[]): Promise<SpanAnswer[]> {
    const chosen = offers.map((offer) => this.#enter(offer));
    const answers = new Map<Lane, SpanAnswer[]>();
    const calls = Array.from(new Set(chosen), async (lane) => {
      const own = offers.filter((_, i) => chosen[i] === lane);
      answers.set(lane, (await this.#inTurn(lane, own)).toReversed());
    });
    // An early failure would let the caller's retries pile up in a slow lane.
    for (const outcome of await Promise.allSettled(calls)) if (outcome.status === 'rejected') throw outcome.reason;
    return chosen.map((lane) => answers.get(lane)?.pop() as SpanAnswer);
  }

  #inTurn(lane: Lane, offers: readonly SpanOffer<Item>[]): Promise<readonly SpanAnswer[]> {
    const earlierOutage = lane.outage;
    return lane.turns.run(async () => {
      try {
        if (lane.outage !== earlierOutage) throw lane.outage;
        return await this.storeInLane(offers, lane.index);
      } catch (error) {
        if (isOutage(error)) lane.outage = error;
        throw error;
      } finally {
        for (const offer of offers) this.#leave(offer);
      }
    });
  }

  /** Empty offers weigh nothing, so the checks of an idle topic share one transaction. */
  #enter({ source, records }: SpanOffer<Item>): Lane {
    const shard = this.#busy.get(source) ?? {
      lane: this.#lanes.reduce((least, lane) => (lane.records < least.records ? lane : least)),
      offers: 0,
    };
    this.#busy.set(source, shard);
    shard.offers++;
    shard.lane.records += records.length;
    return shard.lane;
  }

  #leave({ source, records }: SpanOffer<Item>): void {
    const shard = this.#busy.get(source);
    if (shard === undefined) return;
    shard.offers--;
    shard.lane.records -= records.length;
    if (shard.offers === 0) this.#busy.delete(source);
  }
}
