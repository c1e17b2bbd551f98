/** Sends batches to a store under test, as numbered batches or as spans, and compares its segments with them. */
import type { Destination } from '../../forwarding/core/index.js';
import { type Target, type Targets, targetsOf } from '../../forwarding/core/internal.js';
import { contains } from '../../modules/ring/index.js';
import type { StepSetup } from '../steps.js';
import {
  check,
  checkEqual,
  needed,
  type RegisterTest,
  type SuiteSetup,
  sameValue,
  testsOf,
  type Work,
} from '../suite/index.js';

/** An empty store with two or more segments or partitions, if it can have them, and the hooks of the suite. */
export interface ForwardingStoreSetup<Item> extends SuiteSetup, StepSetup {
  readonly destination: Destination<Item>;
  /** Makes a record of your format, with this key, from which `idsIn` can read the id. For spans, the id is also its position. */
  readonly recordOf: (key: string, id: number) => Item;
  /** The ids of the records in one segment, also a sealed one, in their stored order. There are at most 1,000, or `maxRecords`. */
  readonly idsIn: (segmentId: number) => Promise<readonly number[]>;
  /**
   * How many records one write may have, and `idsIn` can return. The test of large writes uses at most 12,000, so give `Infinity` if
   * you can. The other tests write up to 1,000.
   */
  readonly maxRecords?: number | undefined;
  /**
   * Makes the database client of `destination` call `committed` after each commit has taken effect. If `committed` throws, the commit
   * must fail as it does when the connection breaks before the response. Call it below any code that retries.
   */
  readonly interceptCommit?: ((committed: () => void) => void) | undefined;
  /** Opens the same data as another process would, without `intercept`. */
  readonly reopen?: (() => Promise<Destination<Item>> | Destination<Item>) | undefined;
  /** Replaces a segment by two. It must be able to run during a `store` of `destination`, and report its statements to `intercept`. */
  readonly split?: ((segmentId: number) => Promise<void>) | undefined;
  /**
   * Finishes the split of this segment as another process would, without `intercept`. It runs during and after `split`, and must do
   * nothing if the segment is not sealed yet. If your split is one transaction, give a function that does nothing.
   */
  readonly finishSplit?: ((segmentId: number) => unknown) | undefined;
  /** Replaces two adjacent segments by one, in the same way. */
  readonly merge?: ((lowerId: number, upperId: number) => Promise<void>) | undefined;
  /** Deletes a sealed segment with its windows. */
  readonly prune?: ((segmentId: number) => Promise<void>) | undefined;
  /** Deletes the windows of one source. */
  readonly forget?: ((source: string) => Promise<void>) | undefined;
  /** Deletes the windows whose `seenAtMs` is before this time of `Date.now()`. */
  readonly forgetBefore?: ((timeMs: number) => Promise<void>) | undefined;
}

/** The same setup with either kind of destination. */
export interface SetupOf<Item, To> extends Omit<ForwardingStoreSetup<Item>, 'destination' | 'reopen'> {
  readonly destination: To;
  readonly reopen?: (() => Promise<To> | To) | undefined;
}

/** A batch has so many keys, so that each of a few segments gets some. */
const KEYS = 48;
/** A batch has each key twice, so that the order within a batch shows. */
export const RECORDS = 2 * KEYS;
/** The most records that each setup must take in one segment. */
export const MANY_RECORDS = 1_000;
/** A store may resolve a conflict by failing, so a push is tried as often as a forwarder tries it. */
export const ATTEMPTS = 3;

export type Sharded<Item> = Pick<Destination<Item>, 'hashOf' | 'layout'>;

/** `position` numbers the batch. As a span, it has the ids after `after`, up to `upTo`. */
export interface Batch<Item> {
  readonly source: string;
  readonly position: number;
  readonly after: number;
  readonly upTo: number;
  readonly records: readonly Item[];
}

interface Offered<Item> extends Target {
  readonly partitions?: number | undefined;
  readonly records: readonly Item[];
}

/** The differences between numbered batches and spans. */
export interface Protocol<Item, To, Offer> {
  readonly title: string;
  /** True if a repetition renews `seenAtMs` only once an hour. */
  readonly renewsHourly?: boolean;
  offersOf(batch: Batch<Item>, targets: Targets, hashOf: Sharded<Item>['hashOf']): (Offer & Offered<Item>)[];
  /** Returns `stored`, `overtaken`, `sealed`, or another refusal. */
  store(to: To, offer: Offer): Promise<string>;
}

/** A position of the source `a`; or a position, its source, and the number of its records. */
type Pushed = number | readonly [position: number, source: string, count?: number];

/** Registers one test, which gets the setup and its trial. */
export type TrialTests<Item, To extends Sharded<Item>, Offer, More = unknown> = (
  title: string,
  work: Work<SetupOf<Item, To> & More & { readonly trial: Trial<Item, To, Offer> }>,
) => void;

export function trialsOf<Item, To extends Sharded<Item>, Offer>(
  protocol: Protocol<Item, To, Offer>,
  setup: () => Promise<SetupOf<Item, To>> | SetupOf<Item, To>,
  test: RegisterTest,
): TrialTests<Item, To, Offer> {
  const withTrial = async () => {
    const made = await setup();
    return { ...made, trial: new Trial(protocol, made) };
  };
  return testsOf(protocol.title, withTrial, test);
}

export class Trial<Item, To extends Sharded<Item>, Offer> {
  /** Each segment that was seen, parents first. A pruned one has its last content. */
  private readonly seen = new Map<number, Target & { ids?: readonly number[] }>();
  private readonly batches: (Batch<Item> & { readonly ids: readonly number[] })[] = [];

  constructor(
    readonly protocol: Protocol<Item, To, Offer>,
    private readonly setup: SetupOf<Item, To>,
  ) {}

  async targets(to: To = this.setup.destination): Promise<Targets> {
    const targets = targetsOf(await to.layout());
    for (const { segmentId, range } of targets.segments) {
      const known = this.seen.get(segmentId) ?? { segmentId, range };
      check(known.ids === undefined, `the id ${segmentId} of a deleted segment is used again`);
      checkEqual(range, known.range, `the id ${segmentId} is used again for another range`);
      this.seen.set(segmentId, known);
    }
    return targets;
  }

  /** The id of the segment with the lowest range. */
  async first(): Promise<number> {
    return ((await this.targets()).segments[0] as Target).segmentId;
  }

  /** The two segments with the lowest ranges. A single one is split first. */
  async pair(): Promise<readonly [Target, Target]> {
    if ((await this.targets()).segments.length < 2) await needed(this.setup.split, 'split')(await this.first());
    const [lower, upper] = (await this.targets()).segments;
    check(lower !== undefined && upper !== undefined, 'the layout does not show a split');
    return [lower, upper];
  }

  store(offer: Offer, to: To = this.setup.destination): Promise<string> {
    return this.protocol.store(to, offer);
  }

  async push(position: number, source = 'a', count = RECORDS, to: To = this.setup.destination): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const offers = await this.offersOf(position, source, count, to);
      const results = await Promise.allSettled(offers.map((offer) => this.store(offer, to)));
      if (attempt < ATTEMPTS && results.some((one) => one.status === 'rejected' || one.value === 'sealed')) continue;
      for (const result of results) {
        if (result.status === 'rejected') throw result.reason;
        checkEqual(result.value, 'stored', `batch ${position} of ${source} gets a wrong answer`);
      }
      return;
    }
  }

  /** The offers of a batch in the order of their ranges, without storing them. */
  async offersOf(position: number, source = 'a', count = RECORDS, to: To = this.setup.destination) {
    return this.divide(this.batchOf(position, source, count), await this.targets(to), to);
  }

  /** Defines the first batch of the source `a`, with one key for all records. Returns the offer that has them. */
  async offerOfOneKey(count: number): Promise<Offer> {
    const offers = this.divide(this.batchOf(0, 'a', count, KEYS), await this.targets());
    return offers.find(({ records }) => records.length > 0) ?? offers[0];
  }

  divide(batch: Batch<Item>, targets: Targets, to: To = this.setup.destination) {
    const offers = this.protocol.offersOf(batch, targets, (record) => to.hashOf(record));
    return offers.sort((a, b) => a.range.start - b.range.start) as [Offer & Offered<Item>, ...typeof offers];
  }

  /** Deletes the sealed segments, if the setup can. */
  async pruneSealed(): Promise<void> {
    const { prune, idsIn } = this.setup;
    const active = (await this.targets()).segments.map(({ segmentId }) => segmentId);
    for (const segment of this.seen.values()) {
      if (prune === undefined || active.includes(segment.segmentId)) continue;
      segment.ids = await idsIn(segment.segmentId);
      await prune(segment.segmentId);
    }
  }

  /** Throws unless the segments have exactly these batches, each record in its segment and in the order of its key. */
  async expect(batches: readonly Pushed[], rule: string): Promise<void> {
    this.compare(await this.storedIds(), batches, rule);
  }

  /** Like `expect`, for batches of different sources that were stored by overlapping calls. Any of those calls may come first. */
  async expectInAnyOrder(batches: readonly Pushed[], rule: string): Promise<void> {
    const found = await this.storedIds();
    this.compare(
      found.toSorted((a, b) => this.batchIndexOf(a) - this.batchIndexOf(b)),
      batches,
      rule,
    );
  }

  private async storedIds(): Promise<number[]> {
    const { partitions } = await this.targets();
    const { destination, idsIn, recordOf } = this.setup;
    const found: number[] = [];
    for (const { segmentId, range, ids } of this.seen.values()) {
      for (const id of ids ?? (await idsIn(segmentId))) {
        const hash = destination.hashOf(recordOf(keyOf(id), id)) ?? 0;
        const place = partitions === undefined ? hash : hash % partitions;
        check(contains(range, place), `segment ${segmentId} has a record of another one`);
        found.push(id);
      }
    }
    return found;
  }

  private compare(found: readonly number[], batches: readonly Pushed[], rule: string): void {
    const sent = batches.flatMap((one) => (typeof one === 'number' ? this.batchOf(one) : this.batchOf(...one)).ids);
    checkEqual(found.length, sent.length, `${rule}; the number of stored records`);
    const byKey = (ids: readonly number[]) => ids.toSorted((a, b) => (a % KEYS) - (b % KEYS));
    const actual = byKey(found);
    const expected = byKey(sent);
    const index = expected.findIndex((id, i) => id !== actual[i]);
    if (index < 0) return;
    const isPermuted = sameValue(found.toSorted(), sent.toSorted());
    const isInOneBatch = this.batchIndexOf(actual[index] as number) === this.batchIndexOf(expected[index] as number);
    const broken = isPermuted && isInOneBatch ? 'the records of one offer are not stored in their order' : rule;
    const excerpt = (ids: readonly number[]): number[] => ids.slice(index, index + 5);
    checkEqual(
      excerpt(actual),
      excerpt(expected),
      `${broken}; the stored records of each key, from the first difference`,
    );
  }

  private batchIndexOf(id: number): number {
    return this.batches.findIndex(({ upTo }) => id <= upTo);
  }

  /** Ids rise in the order in which batches are first named. Within a batch, they rise by `stride`. */
  batchOf(
    position: number,
    source = 'a',
    count = RECORDS,
    stride = 1,
  ): Batch<Item> & { readonly ids: readonly number[] } {
    const own = this.batches.filter((batch) => batch.source === source);
    const known = own.find((batch) => batch.position === position);
    if (known !== undefined) return known;
    const first = KEYS * Math.ceil(((this.batches.at(-1)?.upTo ?? -1) + 1) / KEYS);
    const ids = Array.from({ length: count }, (_, i) => first + i * stride);
    const records = ids.map((id) => this.setup.recordOf(keyOf(id), id));
    const batch = { source, position, after: own.at(-1)?.upTo ?? -1, upTo: first + (count - 1) * stride, ids, records };
    this.batches.push(batch);
    return batch;
  }
}

const keyOf = (id: number) => `key-${id % KEYS}`;
