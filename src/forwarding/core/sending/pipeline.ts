/**
 * The spans of one source on their way to one layout. A pipeline begins with what each segment has, and takes reads from the lowest of
 * those positions on. It never goes back: after a restore or a change of the layout, the segments are asked again for a new one.
 */

import type { RecordFormat } from '../contract/destination.js';
import type { LogRead } from '../contract/log.js';
import { checkPosition, checkRising, earlier, later, type SpanOffer } from '../contract/span.js';
import { checkedSizes, shareBytes } from '../flow/part-sizes.js';
import type { SizeGuess } from '../flow/size-guess.js';
import { divide } from '../placing/divide.js';
import { offerOf, type Route } from '../placing/route.js';
import type { SegmentPosition } from '../status/source-progress.js';
import { type Read, type Span, SpanLane } from './span-lane.js';

/** A read counts as at least so many bytes, so that the limit also bounds the number of tiny ones. */
const LEAST_BYTES = 1024;

/** How many attempts in a row have failed, by segment. The back-off goes on from one pipeline to the next. */
export type SegmentFailures = ReadonlyMap<number, number>;

export class Pipeline<Item, Whole extends Iterable<Item>> {
  readonly lanes: readonly SpanLane<Item, Whole>[];
  /** The reads that are not confirmed in full, each with the number of lanes that still have a part of it. */
  readonly #reads = new Map<Read, number>();
  /** The sum of the bytes of `reads`. */
  #heldBytes = 0;
  #readTo: bigint;
  #hasEnded = false;
  /** The index in the layout of the first lane. */
  readonly #offset: number;

  /** `positions` has what each segment of the route has. With `marksEnd`, the last offers say that the log has ended. */
  constructor(
    readonly route: Route,
    positions: readonly bigint[],
    private readonly marksEnd: boolean,
    failures?: SegmentFailures,
  ) {
    this.lanes = route.segments.map(
      (target, i) => new SpanLane(target, positions[i] as bigint, failures?.get(target.segmentId) ?? 0),
    );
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
    const [oldest] = this.#reads.keys();
    return oldest?.after ?? this.#readTo;
  }

  /** The highest position that a segment has confirmed. */
  get highest(): bigint {
    return this.lanes.map(({ confirmed }) => confirmed).reduce(later);
  }

  get failures(): SegmentFailures {
    return new Map(this.lanes.map(({ target, failures }) => [target.segmentId, failures]));
  }

  /** True while the first records are on their way to a segment that has failed in the last pipeline. */
  get isOnTrial(): boolean {
    return this.lanes.some((lane) => lane.isOnTrial);
  }

  get segments(): SegmentPosition[] {
    return this.lanes.map(({ target, confirmed }) => ({ ...target, position: confirmed }));
  }

  /** Gives each of these lanes that is idle an empty span up to the last read, and returns those lanes. */
  check(lanes: readonly SpanLane<Item, Whole>[] = this.lanes): SpanLane<Item, Whole>[] {
    const idle = lanes.filter(({ oldest }) => oldest === undefined);
    for (const lane of idle) {
      const upTo = later(lane.confirmed, this.#readTo);
      lane.add({ read: { after: upTo, upTo, bytes: 0 }, records: [], bytes: 0 });
    }
    return idle;
  }

  /** Like `check`, for the lanes that hold the cursor back. */
  advanceIdleLanes(): SpanLane<Item, Whole>[] {
    return this.check(this.lanes.filter(({ confirmed }) => confirmed < this.#readTo));
  }

  /** Takes the read after `readTo`, and returns the lanes that have got a part of it. Throws for an invalid read. */
  add(given: LogRead<Item, Whole>, format: RecordFormat<Item>, guess: SizeGuess): SpanLane<Item, Whole>[] {
    const { lanes, route } = this;
    const after = this.#readTo;
    const bytes = Math.max(LEAST_BYTES, given.bytes);
    const isWhole = lanes.length === 1 && !Array.isArray(given.records);
    const list = isWhole && given.upTo !== undefined ? [] : [...given.records];
    const last = checkRising(list, after, (record) => format.positionOf(record));
    const upTo = checkPosition('upTo of a read', given.upTo ?? last, last);
    this.#hasEnded = Boolean(given.ended);
    if (upTo === after) return [];

    const known = checkedSizes(given.recordBytes, list.length);
    // The store may have a limit below the default, so even parts of known size count as whole reads for a while.
    const sizes = guess.isPaused ? undefined : known;
    const hashOf = (record: Item) => format.hashOf(record);
    const parts = divide(route.origin, isWhole ? given.records : list, route.targets, hashOf, sizes);
    const weights = parts.map(([, , weight]) => weight);
    const shares = sizes !== undefined || guess.unknownSize === 'byCount' ? shareBytes(bytes, weights) : [];
    const read = { after, upTo, bytes };
    const loaded: SpanLane<Item, Whole>[] = [];
    for (const [i, [index, records]] of parts.entries()) {
      const lane = lanes[index - this.#offset] as SpanLane<Item, Whole>;
      if (lane.confirmed >= upTo) continue;
      lane.add({ read, records, bytes: shares[i] ?? bytes });
      loaded.push(lane);
    }
    if (loaded.length > 0) {
      this.#reads.set(read, loaded.length);
      this.#heldBytes += bytes;
    }
    this.#readTo = upTo;
    return loaded;
  }

  offerOf({ target }: SpanLane<Item, Whole>, span: Span<Whole | readonly Item[]>): SpanOffer<Item, Whole> {
    const offer = offerOf<Item, Whole>(this.route, target, span);
    return this.marksEnd && this.#hasEnded && span.upTo >= this.#readTo ? { ...offer, ended: true } : offer;
  }

  /** Takes what a segment has after an offer. Returns false if the segment has lost something, which ends this pipeline. */
  answer(lane: SpanLane<Item, Whole>, span: Span<unknown>, has: bigint): boolean {
    for (const read of lane.answer(span, has)) {
      const lanes = this.#reads.get(read) ?? 0;
      if (lanes > 1) this.#reads.set(read, lanes - 1);
      else if (this.#reads.delete(read)) this.#heldBytes -= read.bytes;
    }
    return has >= span.confirmed;
  }
}
