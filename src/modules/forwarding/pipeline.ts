/**
 * The spans of one source on their way to one layout. A pipeline first asks each segment what it has, and then takes reads from the lowest
 * answer on. It never goes back: after a restore or a change of the layout, a new pipeline asks again.
 */

import { checkInteger } from '../errors.js';
import { overlaps } from '../ring/index.js';
import { checkRecords, clipped, type HashOf, type Origin } from './batch.js';
import { divide, reachOf } from './divide.js';
import { Lane, type Span } from './lane.js';
import type { LogRead } from './log.js';
import { checkPosition, checkRising, earlier, later, type Position, type SpanOffer } from './span.js';
import type { Target, Targets } from './targets.js';

/** A read counts as at least so many bytes, so that the limit also bounds the number of tiny ones. */
const LEAST_BYTES = 1024;

export interface Format<Item> {
  readonly hashOf: HashOf<Item>;
  readonly positionOf: (record: Item) => Position;
}

/** The segments in which a source can have records, each with that part of its range. */
export function reachedBy(origin: Origin, targets: Targets): Target[] {
  const reach = reachOf(origin, targets);
  return targets.segments
    .filter(({ range }) => overlaps(range, reach))
    .map(({ segmentId, range }) => ({ segmentId, range: clipped(range, reach) }));
}

export class Pipeline<Item, Whole extends Iterable<Item>> {
  readonly lanes: readonly Lane<Item, Whole>[];
  /** The bytes of the reads that are not confirmed in full. */
  heldBytes = 0;
  /** The number of segments that have not yet said what they have. Reading begins when it is 0. */
  asking: number;
  /** The index in the layout of the first lane. */
  readonly #offset: number;
  #turn = 0;

  /** The next read begins after `readTo`. At first, that is the cursor. */
  constructor(
    private readonly origin: Origin,
    readonly targets: Targets,
    public readTo: bigint,
    private readonly isFirst: boolean,
  ) {
    this.lanes = reachedBy(origin, targets).map((target) => new Lane(target, readTo));
    this.#offset = targets.segments.findIndex(({ segmentId }) => segmentId === this.lanes[0]?.target.segmentId);
    this.asking = this.lanes.length;
    this.check();
  }

  /** The position up to which each segment has confirmed all its records. */
  get cursor(): bigint {
    return this.lanes.map(({ confirmed }) => confirmed).reduce(earlier);
  }

  /** The highest position that a segment has confirmed. */
  get highest(): bigint {
    return this.lanes.map(({ confirmed }) => confirmed).reduce(later);
  }

  /** Gives each idle lane an empty span up to the last read. */
  check(): void {
    for (const lane of this.lanes) {
      const upTo = later(lane.confirmed, this.readTo);
      if (lane.isEmpty) lane.add({ after: upTo, upTo, bytes: 0, parts: 0 }, []);
    }
  }

  /** Takes the read after `readTo`, and returns the lanes that have got a part of it. Throws for an invalid read. */
  add(given: LogRead<Item, Whole>, format: Format<Item>): Lane<Item, Whole>[] {
    const { lanes, readTo: after } = this;
    checkRecords(given?.records);
    const bytes = Math.max(LEAST_BYTES, checkInteger('bytes of a read', given.bytes));
    const isWhole = lanes.length === 1 && !Array.isArray(given.records);
    const list = isWhole && given.upTo !== undefined ? [] : [...given.records];
    const last = checkRising(list, after, format.positionOf);
    const upTo = checkPosition('upTo of a read', given.upTo ?? last, last);
    if (upTo === after) return [];

    const parts = divide(this.origin, isWhole ? given.records : list, this.targets, format.hashOf);
    // An idle segment would hold back the cursor. So each read also goes to one segment in turn, if need be empty.
    this.#turn = (this.#turn + 1) % lanes.length;
    const inTurn = this.#offset + this.#turn;
    if (!parts.some(([index]) => index === inTurn)) parts.push([inTurn, []]);
    const read = { after, upTo, bytes, parts: 0 };
    const loaded: Lane<Item, Whole>[] = [];
    for (const [index, records] of parts) {
      const lane = lanes[index - this.#offset] as Lane<Item, Whole>;
      if (lane.confirmed >= upTo) continue;
      lane.add(read, records);
      loaded.push(lane);
    }
    if (loaded.length > 0) this.heldBytes += bytes;
    this.readTo = upTo;
    return loaded;
  }

  offerOf({ target }: Lane<Item, Whole>, span: Span<Whole | readonly Item[]>): SpanOffer<Item, Whole> {
    return {
      source: this.origin.source,
      segmentId: target.segmentId,
      range: target.range,
      partitions: this.targets.partitions,
      after: `${span.after}`,
      upTo: `${span.upTo}`,
      isFirst: this.isFirst && this.asking > 0,
      records: span.records,
    };
  }

  /** Takes what a segment has after an offer. Returns false if the segment has lost something, which ends this pipeline. */
  answer(lane: Lane<Item, Whole>, span: Span<unknown>, has: bigint): boolean {
    if (this.asking === 0) {
      this.heldBytes -= lane.answer(span, has);
      if (has >= span.confirmed) return true;
      lane.confirmed = has;
      return false;
    }
    lane.answer(span, span.upTo);
    lane.confirmed = has;
    if (--this.asking === 0) this.readTo = this.cursor;
    return true;
  }
}
