/** The store on which the laws of forwarding run. */
import type {
  Admission,
  admitSpan,
  admitSpans,
  BatchOffer,
  Destination,
  Forwarded,
  forwardLog,
  forwardTopic,
  SourceBatch,
  SourceLog,
  SourceWindow,
  SpanDestination,
  SpanOffer,
  TopicDestination,
} from '../../forwarding/core/index.js';
import { contains, cutRange, equalRanges, FULL_RANGE, type HashRange, overlaps } from '../../modules/ring/index.js';
import { check, checkEqual, needed } from '../suite/index.js';

/** An implementation of `isthmus/forwarding`. Each of its pure functions may answer with a promise. */
export interface Forwarding {
  createForwarder<Item>(destination: Destination<Item>): (batch: SourceBatch<Item>) => Promise<Forwarded>;
  admitOffer<Item>(
    offer: BatchOffer<Item>,
    window: SourceWindow | undefined,
    host: { readonly hashOf: (record: Item) => number | undefined; readonly nowMs: number },
  ): Admission<Item> | Promise<Admission<Item>>;
  inheritWindows(parents: SourceWindow[], range: HashRange): SourceWindow[] | Promise<SourceWindow[]>;
  /** With this and `admitSpan`, the laws of spans are tested too. */
  forwardLog?<Item>(
    ...args: [
      log: SourceLog<Item>,
      destination: SpanDestination<Item>,
      // The laws take any `Error` as a report.
      options: Omit<Parameters<typeof forwardLog>[2], 'onError'> & { readonly onError: (error: Error) => void },
    ]
  ): ReturnType<typeof forwardLog>;
  admitSpan?<Item>(
    ...args: Parameters<typeof admitSpan<Item>>
  ): ReturnType<typeof admitSpan<Item>> | Promise<ReturnType<typeof admitSpan<Item>>>;
  /** With this and `admitSpans`, whole topics are tested too. */
  forwardTopic?<Item>(...args: Parameters<typeof forwardTopic<Item>>): Promise<void>;
  admitSpans?<Item>(
    ...args: Parameters<typeof admitSpans<Item>>
  ): ReturnType<typeof admitSpans<Item>> | Promise<ReturnType<typeof admitSpans<Item>>>;
}

export interface Item {
  readonly source: string;
  readonly hash: number | undefined;
  readonly id: number;
}

/** The boundaries of segments, or a number of partitions. */
export type Cut = readonly number[] | number;
/** The outcome of one call of `store`. With boundaries, the layout changes just before it. */
export type Fault = 'none' | 'fails' | 'losesAnswer' | 'arrivesLate' | readonly number[];

type Admitted<Answer> = Omit<Admission<Item>, 'answer'> & { readonly answer: Answer };
type Segment = { readonly segmentId: number; readonly range: HashRange; readonly windows: Map<string, SourceWindow> };

export const BOUNDARIES = [0x4000, 0x5555, 0x8000, 0xc000];
export const HASHES = [undefined, 0, 0xffff, ...BOUNDARIES.flatMap((at) => [at - 1, at])];

/** A store that deletes the windows of a segment as soon as it is sealed. */
export class Store implements Destination<Item>, SpanDestination<Item>, TopicDestination<Item> {
  /** All stored records in their order, each with the range of its segment. */
  readonly log: { readonly record: Item; readonly range: HashRange }[] = [];
  /** Each of these delivers an offer whose call has already failed. */
  readonly late: (() => Promise<unknown>)[] = [];
  faults: Fault[] = [];
  nowMs = 0;
  hashed = 0;
  /** The position of the record with the id 0. */
  base = 0n;
  active: Segment[] = [];
  private nextId = 0;
  private turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly tested: Forwarding,
    private readonly cut: Cut,
  ) {
    const ranges =
      typeof cut === 'number'
        ? Array.from({ length: cut }, (_, at) => ({ start: at, end: at }))
        : cutRange(FULL_RANGE, cut);
    this.active = ranges.map((range) => ({ segmentId: this.nextId++, range, windows: new Map() }));
  }

  readonly hashOf = ({ hash }: Item) => {
    this.hashed++;
    return hash;
  };

  async layout() {
    if (typeof this.cut === 'number') return { partitions: this.cut };
    return this.active.map(({ segmentId, range }) => ({ segmentId, range }));
  }

  readonly positionOf = ({ id }: Item) => this.base + BigInt(id);

  store(offer: BatchOffer<Item>) {
    return this.storeOne(offer, (window) => this.tested.admitOffer(offer, window, this));
  }

  storeSpan(offer: SpanOffer<Item>) {
    return this.storeOne(offer, (window) => needed(this.tested.admitSpan?.(offer, window, this), 'admitSpan'));
  }

  storeSpans(segmentId: number, offers: readonly SpanOffer<Item>[], sources: readonly string[]) {
    return this.deliver(segmentId, async (segment) => {
      const before = sources.flatMap((source) => segment.windows.get(source) ?? []);
      const { batches, windows, answers } = await needed(this.tested.admitSpans?.(offers, before, this), 'admitSpans');
      for (const { records } of batches) this.append(segment, records);
      for (const window of windows) segment.windows.set(window.source, JSON.parse(JSON.stringify(window)));
      return answers;
    });
  }

  /** Returns a function that restores the present state. Both wait for the offers under way. */
  async backUp(): Promise<() => Promise<unknown>> {
    const { length, active } = await this.inTurn(async () => ({
      length: this.log.length,
      active: this.active.map((segment) => ({ ...segment, windows: new Map(segment.windows) })),
    }));
    return () =>
      this.inTurn(async () => {
        this.log.length = length;
        this.active = active;
      });
  }

  inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.turn.then(work);
    this.turn = result.catch(() => undefined);
    return result;
  }

  private deliver<Answer>(segmentId: number, write: (segment: Segment) => Promise<Answer>): Promise<Answer | 'sealed'> {
    return this.inTurn(async () => {
      const fault = this.faults.shift() ?? 'none';
      if (typeof fault === 'object') await this.change(fault);
      if (fault === 'arrivesLate') this.late.push(() => this.deliver(segmentId, write));
      if (fault === 'fails' || fault === 'arrivesLate') throw new Error('the store has not answered');
      const segment = this.active.find((one) => one.segmentId === segmentId);
      const answer = segment === undefined ? 'sealed' : await write(segment);
      if (fault === 'losesAnswer') throw new Error('the answer is lost');
      return answer;
    });
  }

  async change(boundaries: readonly number[]): Promise<void> {
    if (typeof this.cut === 'number') return;
    const before = this.active;
    const after = [];
    for (const range of cutRange(FULL_RANGE, boundaries)) {
      const same = before.find((segment) => equalRanges(segment.range, range));
      const parents = before.filter((segment) => overlaps(segment.range, range));
      const inherited = await this.tested.inheritWindows(
        parents.flatMap(({ windows }) => [...windows.values()]),
        range,
      );
      const windows = new Map(inherited.map((window) => [window.source, window]));
      after.push(same ?? { segmentId: this.nextId++, range, windows });
    }
    this.active = after;
  }

  private storeOne<Answer>(
    { source, segmentId }: Pick<BatchOffer<Item>, 'source' | 'segmentId'>,
    admit: (window: SourceWindow | undefined) => Admitted<Answer> | Promise<Admitted<Answer>>,
  ) {
    return this.deliver(segmentId, async (segment) => {
      const { records = [], window, answer } = await admit(segment.windows.get(source));
      this.append(segment, records);
      segment.windows.set(source, JSON.parse(JSON.stringify(window)));
      return answer;
    });
  }

  private append({ range }: Segment, records: readonly Item[]): void {
    for (const record of records) this.log.push({ record, range });
  }

  /** The clock of a loop. Time passes only while the store is idle, so that a slow implementation sees the same time as a fast one. */
  readonly wait = () => this.inTurn(() => new Promise((resolve) => setImmediate(resolve)));

  /** Each call uses a new forwarder, as another process would. */
  forward(batch: SourceBatch<Item>): Promise<Forwarded> {
    return this.tested.createForwarder(this)(batch);
  }

  /** Throws unless the log has exactly the records of these batches, each in its segment and in the order of its key. */
  expect(batches: readonly Pick<SourceBatch<Item>, 'records'>[]): void {
    const byKey = (records: readonly Item[]) => {
      const ids: Record<string, number[]> = {};
      for (const { source, hash, id } of records) ids[`${source} ${hash}`] = [...(ids[`${source} ${hash}`] ?? []), id];
      return ids;
    };
    const sent = byKey(batches.flatMap(({ records }) => records));
    checkEqual(byKey(this.log.map(({ record }) => record)), sent, 'a record is lost, stored twice or out of order');
    for (const { record, range } of this.log) {
      if (record.hash === undefined) continue;
      const place = typeof this.cut === 'number' ? record.hash % this.cut : record.hash;
      check(contains(range, place), `the record with the hash ${record.hash} is in a wrong segment`);
    }
  }
}
