/** The offers that wait for one segment, and which of them share the next transaction. Each shard keeps its order. */

import { hasRecords, type SpanOffer } from '../contract/span.js';
import type { Stored } from '../running/answers.js';
import type { ForwardingRun } from '../running/forwarding-run.js';
import type { Suspects } from './suspects.js';

export interface Call<Item, Whole extends Iterable<Item>> {
  /** It rises with each offer for the segment. */
  readonly serial: number;
  readonly offer: SpanOffer<Item, Whole>;
  readonly bytes: number;
  /** The size if each part counts as its whole read. */
  readonly readBytes: number;
  readonly sender: ForwardingRun;
  readonly settle: (outcome: Stored) => void;
}

/** An offer counts as so many bytes more than its records, which bounds the number of empty ones in a transaction. */
export const OFFER_BYTES = 100;

export function bytesOf(calls: readonly { readonly bytes: number }[]): number {
  return calls.reduce((sum, { bytes }) => sum + bytes, 0);
}

export class WaitingOffers<Item, Whole extends Iterable<Item>> {
  #calls: Call<Item, Whole>[] = [];
  #nextSerial = 0;

  constructor(private readonly suspects: Suspects) {}

  get bytes(): number {
    return bytesOf(this.#calls);
  }

  some(test: (call: Call<Item, Whole>) => boolean): boolean {
    return this.#calls.some(test);
  }

  add(offer: SpanOffer<Item, Whole>, bytes: number, sender: ForwardingRun, readBytes: number): Promise<Stored> {
    const sizes = { bytes: bytes + OFFER_BYTES, readBytes: readBytes + OFFER_BYTES };
    return new Promise((resolve) => {
      // No list of calls may be in the scope of this function. Each waiting offer would keep the offers before it
      // alive, and their records.
      const settle = (outcome: Stored): void => {
        if (!sender.isOver) resolve(outcome);
      };
      this.#calls.push({ serial: this.#nextSerial++, offer, ...sizes, sender, settle });
    });
  }

  /** Returns offers to their places. */
  putBack(calls: readonly Call<Item, Whole>[]): void {
    if (calls.length > 0) this.#calls = [...calls, ...this.#calls].sort((a, b) => a.serial - b.serial);
  }

  /** Removes the offers of the chosen shards, and settles them as failed. */
  fail(isChosen: (sender: ForwardingRun) => boolean): void {
    for (const { settle } of this.#remove(isChosen)) settle('failed');
  }

  /** Lets the offers of one shard with records go first. `choice` is any integer of 0 or more. */
  preferSample(choice: number): void {
    const writes = this.#calls.filter(({ offer }) => hasRecords(offer));
    const chosen = writes[choice % writes.length]?.sender;
    const sample = this.#remove((sender) => sender === chosen);
    this.#calls = [...sample, ...this.#calls];
  }

  dropAbandoned(): void {
    this.#calls = this.#calls.filter(({ sender }) => !sender.isOver);
  }

  /**
   * Takes the first offer, and all later ones that fit. So the offer of a small shard passes those of a backlog. The
   * offers of suspects and of healthy shards stay apart.
   */
  take(maxBytes: number, maxOffers: number): Call<Item, Whole>[] {
    this.dropAbandoned();
    const [first] = this.#calls;
    if (first === undefined) return [];
    const isRetry = this.suspects.has(first.sender);
    const most = isRetry ? this.suspects.maxOffers : maxOffers;
    if (most === 1) return this.#calls.splice(0, 1);
    const taken: Call<Item, Whole>[] = [];
    const left: Call<Item, Whole>[] = [];
    const passed = new Set<ForwardingRun>();
    let room = maxBytes;
    for (const call of this.#calls) {
      const fits = taken.length === 0 || (call.bytes <= room && taken.length < most);
      if (fits && !passed.has(call.sender) && this.suspects.has(call.sender) === isRetry) {
        taken.push(call);
        room -= call.bytes;
      } else {
        left.push(call);
        passed.add(call.sender);
      }
    }
    this.#calls = left;
    return taken;
  }

  #remove(isChosen: (sender: ForwardingRun) => boolean): Call<Item, Whole>[] {
    const removed = this.#calls.filter(({ sender }) => isChosen(sender));
    this.#calls = this.#calls.filter(({ sender }) => !isChosen(sender));
    return removed;
  }
}
