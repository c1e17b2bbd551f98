/**
 * The spans of one source on their way to one layout. A pipeline begins with what each segment has, and takes reads from the lowest of
 * those positions on. It never goes back: after a restore or a change of the layout, the segments are asked again for a new one.
 */

import { checkInteger } from '../../errors.js';
import { checkRecords } from '../contract/checks.js';
import type { RecordFormat } from '../contract/destination.js';
import type { LogRead } from '../contract/log.js';
import { checkPosition, checkRising, earlier, later, type SpanOffer } from '../contract/span.js';
import { divide } from '../placing/divide.js';
import { offerOf, type Route } from '../placing/route.js';
import { Lane, type Read, type Span } from './lane.js';

/** A read counts as at least so many bytes, so that the limit also bounds the number of tiny ones. */
const LEAST_BYTES = 1024;

export class Pipeline<Item, Whole extends Iterable<Item>> {
  readonly lanes: readonly Lane<Item, Whole>[];
  /** The reads that are not confirmed in full, each with the number of lanes that still have a part of it. */
  readonly #reads = new Map<Read, number>();
  /** The sum of the bytes of `reads`. */
  #heldBytes = 0;
  #readTo: bigint;
  #hasEnded = false;
  /** The index in the layout of the first lane. */
  readonly #offset: number;
  #turn = 0;

  /**
   * `positions` has what each segment of the route has. A single log costs a transaction for each offer, so it advances idle segments
   * in turn. The offers of a topic say instead where the log has ended, and its idle segments advance only in `check`.
   */
  constructor(
    readonly route: Route,
    positions: readonly bigint[],
    private readonly isOfTopic: boolean,
  ) {
    this.lanes = route.segments.map((target, i) => new Lane(target, positions[i] as bigint));
    this.#offset = route.targets.segments.findIndex(({ segmentId }) => segmentId === route.segments[0]?.segmentId);
    this.#readTo = this.cursor;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The next read begins after this position. */
  get readTo(): bigint {
    return this.#readTo;
  }

  /** The position up to which each segment has confirmed all its records. */
  get cursor(): bigint {
    return this.lanes.map(({ confirmed }) => confirmed).reduce(earlier);
  }

  /** The position up to which all records are stored. It is after the cursor while a segment that gets no records lags. */
  get stored(): bigint {
    return this.lanes.reduce((least, { oldest }) => earlier(least, oldest?.after ?? least), this.#readTo);
  }

  /** The highest position that a segment has confirmed. */
  get highest(): bigint {
    return this.lanes.map(({ confirmed }) => confirmed).reduce(later);
  }

  /** Gives each idle lane an empty span up to the last read. */
  check(): void {
    for (const lane of this.lanes) {
      const upTo = later(lane.confirmed, this.#readTo);
      if (lane.oldest === undefined) lane.add({ read: { after: upTo, upTo, bytes: 0 }, records: [], bytes: 0 });
    }
  }

  /** Takes the read after `readTo`, and returns the lanes that have got a part of it. Throws for an invalid read. */
  add(given: LogRead<Item, Whole>, format: RecordFormat<Item>): Lane<Item, Whole>[] {
    const { lanes, route } = this;
    const after = this.#readTo;
    checkRecords(given?.records);
    const bytes = Math.max(LEAST_BYTES, checkInteger('bytes of a read', given.bytes));
    const isWhole = lanes.length === 1 && !Array.isArray(given.records);
    const list = isWhole && given.upTo !== undefined ? [] : [...given.records];
    const last = checkRising(list, after, (record) => format.positionOf(record));
    const upTo = checkPosition('upTo of a read', given.upTo ?? last, last);
    this.#hasEnded = Boolean(given.ended);
    if (upTo === after) return [];

    const parts = divide(route.origin, isWhole ? given.records : list, route.targets, (one: Item) =>
      format.hashOf(one),
    );
    if (!this.isOfTopic) {
      // An idle segment would hold back the cursor. So each read also goes to one segment in turn, if need be empty.
      this.#turn = (this.#turn + 1) % lanes.length;
      const inTurn = this.#offset + this.#turn;
      if (!parts.some(([index]) => index === inTurn)) parts.push([inTurn, []]);
    }
    const read = { after, upTo, bytes };
    const loaded: Lane<Item, Whole>[] = [];
    for (const [index, records] of parts) {
      const lane = lanes[index - this.#offset] as Lane<Item, Whole>;
      if (lane.confirmed >= upTo) continue;
      const share = Array.isArray(records) ? records.length / (list.length || 1) : 1;
      lane.add({ read, records, bytes: bytes * share });
      loaded.push(lane);
    }
    if (loaded.length > 0) {
      this.#reads.set(read, loaded.length);
      this.#heldBytes += bytes;
    }
    this.#readTo = upTo;
    return loaded;
  }

  offerOf({ target }: Lane<Item, Whole>, span: Span<Whole | readonly Item[]>): SpanOffer<Item, Whole> {
    const offer = offerOf<Item, Whole>(this.route, target, span);
    return this.isOfTopic && this.#hasEnded && span.upTo >= this.#readTo ? { ...offer, ended: true } : offer;
  }

  /** Takes what a segment has after an offer. Returns false if the segment has lost something, which ends this pipeline. */
  answer(lane: Lane<Item, Whole>, span: Span<unknown>, has: bigint): boolean {
    for (const read of lane.answer(span, has)) {
      const lanes = this.#reads.get(read) ?? 0;
      if (lanes > 1) this.#reads.set(read, lanes - 1);
      else if (this.#reads.delete(read)) this.#heldBytes -= read.bytes;
    }
    if (has < span.confirmed) lane.goBack(has);
    return has >= span.confirmed;
  }
}
