/** Divides the offers of one call into parts. Each part is a list of valid offers, and commits with its own windows. */
import { IsthmusError, show } from '../../modules/errors.js';
import type { SpanAnswer, SpanOffer } from '../core/index.js';

export class OfferParts<Item> {
  /** The answers to the offers that are done. */
  readonly answers: SpanAnswer[] = [];
  /** An offer whose first records are stored is replaced with its rest. */
  readonly #offers: SpanOffer<Item>[];

  constructor(
    offers: readonly SpanOffer<Item>[],
    private readonly positionOf: (record: Item) => number | bigint,
  ) {
    this.#offers = [...offers];
  }

  get isDone(): boolean {
    return this.answers.length === this.#offers.length;
  }

  /** The next offers, with at most so many records together. Only the last offer can be cut. */
  next(maxRecords: number): SpanOffer<Item>[] {
    const part: SpanOffer<Item>[] = [];
    let room = maxRecords;
    for (const offer of this.#offers.slice(this.answers.length)) {
      if (offer.records.length > room) return room > 0 ? [...part, this.#headOf(offer, room)] : part;
      part.push(offer);
      room -= offer.records.length;
    }
    return part;
  }

  /** Takes the answers to a part that has committed. */
  settle(part: readonly SpanOffer<Item>[], answers: readonly SpanAnswer[]): void {
    for (const [i, sent] of part.entries()) {
      const answer = answers[i] as SpanAnswer;
      const offer = this.#offers[this.answers.length] as SpanOffer<Item>;
      const rest = sent === offer ? undefined : this.#restOf(offer, sent, answer);
      if (rest === undefined) this.answers.push(answer);
      else this.#offers[this.answers.length] = rest;
    }
  }

  #headOf(offer: SpanOffer<Item>, count: number): SpanOffer<Item> {
    const upTo = this.positionOf(offer.records[count - 1] as Item);
    const next = this.positionOf(offer.records[count] as Item);
    // With a wrong position, the window would pass records that are not written.
    if (!(BigInt(offer.after) < upTo && upTo < next && next <= BigInt(offer.upTo))) {
      const rule = `must rise, after ${offer.after} and up to ${offer.upTo}`;
      throw new IsthmusError('invalidArgument', `the results of positionOf are ${show([upTo, next])}: ${rule}`);
    }
    return { ...offer, upTo: `${upTo}`, ended: undefined, records: offer.records.slice(0, count) };
  }

  /** Leaves out all records that the database has. Returns undefined if the database has refused the head. */
  #restOf(offer: SpanOffer<Item>, head: SpanOffer<Item>, answer: SpanAnswer): SpanOffer<Item> | undefined {
    if (answer === 'unknownSource' || answer.lacks !== undefined) return undefined;
    const has = BigInt(answer.has);
    if (has < BigInt(head.upTo)) return undefined;
    const firstNew = offer.records.findIndex((record) => this.positionOf(record) > has);
    return {
      ...offer,
      after: has < BigInt(offer.upTo) ? answer.has : offer.upTo,
      // After a restore between two parts, the rest must not open a window.
      isFirst: false,
      records: firstNew < 0 ? [] : offer.records.slice(firstNew),
    };
  }
}
