/** The setup of the suite for the reader of a log, and what its tests share. */
import type { TopicShard } from '../../forwarding/core/index.js';
import type { StepSetup } from '../steps.js';
import { type RegisterTest, type SuiteSetup, testsOf, type Work } from '../suite/index.js';
import { type Log, LogReading } from './log-reading.js';

/** The setup of `testSourceLog`: a new, empty log, and the hooks of the suite. */
export interface SourceLogSetup<Item> extends SuiteSetup, StepSetup {
  /** A `SourceLog` fits too. */
  readonly log: TopicShard<Item, Iterable<Item>>;
  /** The same function as that of your destination. */
  readonly positionOf: (record: Item) => number | bigint;
  /** Reads the id from a record that `append` has made. */
  readonly idOf: (record: Item) => number;
  /** Appends one record for each id, in this order, and all of about the same size. They may form one batch. */
  readonly append: (ids: readonly number[]) => unknown;
  /**
   * Appends records in a transaction that stays open, and returns the function that commits it. Meanwhile the suite calls `append`,
   * which may wait for that commit. If your log has no transactions, give `(ids) => () => append(ids)`.
   */
  readonly beginAppend?: ((ids: readonly number[]) => Promise<() => unknown> | (() => unknown)) | undefined;
  /** Appends so many entries that the reader leaves out, such as aborted records or copies. */
  readonly appendSkipped?: ((count: number) => unknown) | undefined;
  /**
   * How many records the test of large pages may append. It appends at most 12,000, so give `Infinity` if you can. The other tests
   * append up to 1,400 entries.
   */
  readonly maxRecords?: number | undefined;
  /** Deletes the entries up to and including this position, and no later one. */
  readonly trim?: ((upTo: bigint) => unknown) | undefined;
  /** Ends the log, as a split does. */
  readonly seal?: (() => unknown) | undefined;
  /** Copies the log. The returned function puts the copy back, so that the log loses its end but keeps its `source`. */
  readonly backUp?: (() => Promise<() => unknown> | (() => unknown)) | undefined;
  /** Opens the same log as another process would. */
  readonly reopen?: (() => Promise<TopicShard<Item, Iterable<Item>>> | TopicShard<Item, Iterable<Item>>) | undefined;
  /** Another empty shard, which shares its client with `log`. */
  readonly sibling?:
    | { readonly log: TopicShard<Item, Iterable<Item>>; readonly append: (ids: readonly number[]) => unknown }
    | undefined;
}

export interface LogTest<Item> extends SourceLogSetup<Item> {
  /** Begins a pass through the log. */
  readonly from: (after: bigint, log?: Log<Item>, maxBytes?: number) => LogReading<Item>;
  /** Appends the records of `FIRST` in two batches, and reads them. The first batch ends with the id 119. */
  readonly fill: () => Promise<LogReading<Item>>;
}

export type LogTests<Item> = (title: string, work: Work<LogTest<Item>>) => void;

export const idsFrom = (first: number, count: number): number[] => Array.from({ length: count }, (_, i) => first + i);

/** More records than a small page of a query has, and the records that follow them. */
export const FIRST = idsFrom(0, 250);
export const NEXT = idsFrom(250, 10);
/** More entries than a common page of a server has. */
export const BEYOND_A_PAGE = 1_100;

export function logTestsOf<Item>(setup: () => Promise<SourceLogSetup<Item>>, test: RegisterTest): LogTests<Item> {
  async function withReading(): Promise<LogTest<Item>> {
    const made = await setup();
    const from: LogTest<Item>['from'] = (after, log = made.log, maxBytes) => new LogReading(made, log, after, maxBytes);
    async function fill(): Promise<LogReading<Item>> {
      for (const ids of [FIRST.slice(0, 120), FIRST.slice(120)]) await made.append(ids);
      return from(-1n).expect(FIRST, 'the log is not read whole and in order');
    }
    return { ...made, from, fill };
  }
  return testsOf('source log', withReading, test);
}
