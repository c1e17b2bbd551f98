/** The sending side for a log: carries out the calls of one pipeline after another. */
import { checkInteger } from '../errors.js';
import { checkFunctions, type Origin, originOf, refuse } from './batch.js';
import type { Lane, Span } from './lane.js';
import type { SourceLog, SpanDestination } from './log.js';
import { type Format, Pipeline, reachedBy } from './pipeline.js';
import { Run, TICK_MS } from './run.js';
import { checkPosition, isPositionText } from './span.js';
import { type Layout, sharedLayout, type Targets, targetsOf } from './targets.js';

/**
 * Copies a log to a destination until it ends or the signal aborts: each record once, and in the order of its key. It keeps many
 * reads in flight, retries failed calls, follows splits and merges, and reads again what a restored segment has lost. Several
 * processes may forward the same log at once. Rejects with `invalidArgument` or `invalidLayout`.
 *
 * @example
 * ```ts
 * async function copy<Row>(log: SourceLog<Row>, destination: SpanDestination<Row>, signal: AbortSignal) {
 *   const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
 *   const result = await forwardLog(log, destination, { wait, signal, onError: console.error });
 *   if (result.type === 'ended') console.log('the children of this shard can begin');
 * }
 * ```
 */
export async function forwardLog<Item, Whole extends Iterable<Item> = readonly Item[]>(
  log: SourceLog<Item, Whole>,
  destination: SpanDestination<Item, Whole>,
  options: {
    /** Resolves after so many milliseconds, like `setTimeout` of `node:timers/promises`. It is the only clock of the loop. */
    readonly wait: (ms: number) => Promise<unknown>;
    /** Gets failures that are retried, restores that are healed, and the reason why the loop cannot go on. If it throws, the loop rejects. */
    readonly onError: (error: Error) => void;
    /** An `AbortSignal`. The loop then starts no more calls, and resolves within 100 ms. Offers under way may still be stored. */
    readonly signal?: { readonly aborted: boolean } | undefined;
    /** Reading pauses while so many bytes are unconfirmed, so one read can exceed it. Default 4 MiB. A segment has at most 256 offers in flight. */
    readonly maxBytesInFlight?: number | undefined;
    /**
     * One offer can join reads of so many bytes together; 0 never joins. Re-batched reads are joined while four offers are in flight,
     * and verbatim ones only while offers overtake each other. Default 512 KiB.
     */
    readonly maxJoinedBytes?: number | undefined;
    /** How often an idle segment gets an empty offer, which finds a restore and advances the cursor. Default 10,000. */
    readonly checkEveryMs?: number | undefined;
  },
): Promise<
  /** The log has ended, the destination has all its records, and the cursor is saved. */
  | { readonly type: 'ended' }
  | { readonly type: 'aborted' }
  /** A segment needs the records after this position, and the log no longer has them all. */
  | { readonly type: 'trimmed'; readonly after: bigint }
  /** This segment has forgotten the source, was restored to a time before it began, or has a new number of partitions. */
  | { readonly type: 'unknownSource'; readonly segmentId: number }
  /** A segment, or `startAfter`, has a position after the last one of the log. New records would be taken for duplicates. */
  | { readonly type: 'ahead'; readonly has: bigint }
> {
  checkFunctions('log', log, 'read', 'saveCursor');
  if (log.lastPosition !== undefined) checkFunctions('log', log, 'lastPosition');
  checkFunctions('destination', destination, 'hashOf', 'positionOf', 'layout', 'storeSpan');
  checkFunctions('options', options, 'wait', 'onError');
  const { signal } = options;
  if (signal !== undefined && typeof signal?.aborted !== 'boolean') refuse('signal', signal, 'must be an AbortSignal');
  return new Loop(log, destination, options).run.result;
}

const READ_AGAIN = 'so the log is read again';
const SAVE_EVERY_MS = 1_000;
/** A seal is normal while a split is under way. It is reported from this attempt on, which is after about three seconds. */
const SEALED_ATTEMPTS = 6;

/** All logs that go to one destination share its calls of `layout`. */
const layouts = new WeakMap<object, () => Promise<Layout>>();

class Loop<Item, Whole extends Iterable<Item>> {
  readonly run: Run<Awaited<ReturnType<typeof forwardLog>>>;
  readonly #origin: Origin;
  readonly #format: Format<Item>;
  readonly #layout: () => Promise<Layout>;
  readonly #maxBytesInFlight: number;
  readonly #maxJoinedBytes: number;
  /** The pipeline that may send. It is undefined while the last one waits for its answers. */
  #current: Pipeline<Item, Whole> | undefined;
  /** The last pipeline whose segments have all said what they have. It has the cursor. */
  #opened: Pipeline<Item, Whole> | undefined;
  #targets: Targets | undefined;
  #isRefreshing = false;
  #saved: bigint | undefined;
  #saving: Promise<void> = Promise.resolve();
  /** Lets `until` test its condition again. */
  #onChange: (() => void) | undefined;

  constructor(
    private readonly log: SourceLog<Item, Whole>,
    private readonly destination: SpanDestination<Item, Whole>,
    options: Parameters<typeof forwardLog>[2],
  ) {
    const { cursor } = log;
    const isNew = typeof cursor === 'object' && cursor !== null;
    if (cursor === undefined || cursor === null) refuse('cursor', cursor, 'a new source needs { startAfter: -1 }');
    const start = isNew ? checkPosition('startAfter', cursor.startAfter) : checkPosition('cursor', cursor);
    this.#saved = isNew ? undefined : start;
    this.#origin = originOf(log);
    this.#maxBytesInFlight = checkInteger('maxBytesInFlight', options.maxBytesInFlight ?? 4 * 2 ** 20, 1);
    this.#maxJoinedBytes = checkInteger('maxJoinedBytes', options.maxJoinedBytes ?? 2 ** 19);
    const checkEveryMs = checkInteger('checkEveryMs', options.checkEveryMs ?? 10_000, TICK_MS);
    this.#format = { hashOf: (one) => destination.hashOf(one), positionOf: (one) => destination.positionOf(one) };
    this.#layout = layouts.get(destination) ?? sharedLayout(destination);
    layouts.set(destination, this.#layout);
    this.run = new Run(log.source, options);
    this.run.start(() => this.#forward(start, isNew));
    this.#every(SAVE_EVERY_MS, () => this.#save());
    this.#every(checkEveryMs, () => this.#check());
  }

  async #forward(start: bigint, isNew: boolean): Promise<void> {
    for (let trimmed: bigint | undefined; ; ) {
      const cursor = this.#opened?.cursor ?? start;
      const isFirst = isNew && this.#opened === undefined;
      const pipeline = new Pipeline<Item, Whole>(
        this.#origin,
        this.#targets ?? (await this.#refresh()),
        cursor,
        isFirst,
      );
      this.#current = pipeline;
      if (isFirst) await this.#compareEnds(pipeline);
      if (await this.#flush(pipeline)) {
        const after = pipeline.cursor;
        if (after < cursor && !isFirst)
          this.run.report(`a segment went back from ${cursor} to ${after}, ${READ_AGAIN}`);
        await this.#compareEnds(pipeline);
        this.#opened = pipeline;
        // Another process may have forwarded the deleted records. So `trimmed` counts only after the segments were asked again.
        if (after === trimmed) {
          const problem = `a segment needs the records after ${after}, but the log is trimmed`;
          return this.run.end({ type: 'trimmed', after }, problem);
        }
        const end = await this.#copy(pipeline);
        if (end !== undefined && (await this.#finish(pipeline))) {
          await this.#save();
          if (end === 'ended') return this.run.end({ type: 'ended' });
          trimmed = pipeline.readTo;
        }
      }
      this.#current = undefined;
      await this.#until(() => pipeline.lanes.every(({ inFlight }) => inFlight === 0));
    }
  }

  /** Reads and sends until the log has no more. Returns undefined if the pipeline is dropped before. */
  async #copy(pipeline: Pipeline<Item, Whole>): Promise<'ended' | 'trimmed' | undefined> {
    const isDropped = () => this.#current !== pipeline;
    while (!isDropped()) {
      const after = pipeline.readTo;
      const read = await this.run.insist('read', () => this.log.read(after));
      if (read === 'trimmed') return read;
      for (const lane of pipeline.add(read, this.#format)) this.#send(pipeline, lane);
      if (read.ended) return 'ended';
      if (pipeline.readTo === after) await this.run.sleep(TICK_MS);
      await this.#until(() => isDropped() || pipeline.heldBytes < this.#maxBytesInFlight);
    }
    return undefined;
  }

  /** Lets each segment confirm the last read. Returns false if the pipeline is dropped before. */
  async #finish(pipeline: Pipeline<Item, Whole>): Promise<boolean> {
    await this.#flush(pipeline);
    pipeline.check();
    return this.#flush(pipeline);
  }

  /** Waits until all spans are confirmed. Returns false if the pipeline is dropped before. */
  async #flush(pipeline: Pipeline<Item, Whole>): Promise<boolean> {
    for (const lane of pipeline.lanes) this.#send(pipeline, lane);
    for (const lane of pipeline.lanes) await this.#until(() => this.#current !== pipeline || lane.isEmpty);
    return this.#current === pipeline;
  }

  #send(pipeline: Pipeline<Item, Whole>, lane: Lane<Item, Whole>): void {
    while (this.#current === pipeline) {
      const span = lane.take(this.#maxJoinedBytes, pipeline.lanes.length > 1);
      if (span === undefined) return;
      this.run.start(() => this.#offer(pipeline, lane, span));
    }
  }

  async #offer(
    pipeline: Pipeline<Item, Whole>,
    lane: Lane<Item, Whole>,
    span: Span<Whole | readonly Item[]>,
  ): Promise<void> {
    const { run } = this;
    const { segmentId } = lane.target;
    const outcome = await run.call('storeSpan', () => this.destination.storeSpan(pipeline.offerOf(lane, span)));
    if ('cause' in outcome || outcome.value === 'sealed') {
      if (lane.fail()) run.start(() => this.#pause(pipeline, lane, 'cause' in outcome ? outcome : undefined));
    } else if (outcome.value === 'unknownSource') {
      run.end(
        { type: 'unknownSource', segmentId },
        `segment ${segmentId} does not know this source, and needs startAfter`,
      );
    } else {
      if (!isPositionText(outcome.value?.has))
        refuse('the result of destination.storeSpan', outcome.value, 'must be `sealed`, or the `answer` of admitSpan');
      const has = BigInt(outcome.value.has);
      if (!pipeline.answer(lane, span, has) && this.#current === pipeline) {
        this.#current = undefined;
        run.report(`segment ${segmentId} went back from ${span.confirmed} to ${has}, ${READ_AGAIN}`);
      }
    }
    this.#send(pipeline, lane);
    this.#onChange?.();
  }

  /** Follows a failure, or a seal if there is none. The other lanes go on, also while the layout cannot be read. */
  async #pause(
    pipeline: Pipeline<Item, Whole>,
    lane: Lane<Item, Whole>,
    failure: { cause: unknown } | undefined,
  ): Promise<void> {
    const { run } = this;
    const segment = `segment ${lane.target.segmentId}`;
    if (failure !== undefined) run.report(`storeSpan has failed in ${segment}`, failure);
    else if (lane.failures >= SEALED_ATTEMPTS) run.report(`${segment} is sealed, and no layout replaces it`);
    if (!this.#isRefreshing) run.start(() => this.#refresh());
    await run.backOff(lane.failures);
    lane.isPaused = false;
    this.#send(pipeline, lane);
  }

  /** Reads the layout, and drops the pipeline if its segments have changed. */
  async #refresh(): Promise<Targets> {
    this.#isRefreshing = true;
    this.#targets = targetsOf(await this.run.insist('layout', this.#layout));
    this.#isRefreshing = false;
    const textOf = (targets: Targets) => JSON.stringify([targets.partitions, reachedBy(this.#origin, targets)]);
    if (this.#current !== undefined && textOf(this.#current.targets) !== textOf(this.#targets))
      this.#current = undefined;
    this.#onChange?.();
    return this.#targets;
  }

  /** Finds a restore of an idle segment, or of the log. */
  async #check(): Promise<void> {
    const pipeline = this.#current;
    if (pipeline === undefined || pipeline !== this.#opened) return;
    pipeline.check();
    for (const lane of pipeline.lanes) this.#send(pipeline, lane);
    await this.#compareEnds(pipeline);
  }

  async #compareEnds({ highest: has }: Pipeline<Item, Whole>): Promise<void> {
    if (this.log.lastPosition === undefined) return;
    const last = checkPosition('lastPosition', await this.run.insist('lastPosition', () => this.log.lastPosition?.()));
    if (has > last) this.run.end({ type: 'ahead', has }, `the log ends at ${last}, before position ${has}`);
  }

  /** Saves the cursor if it has changed, after the save that is under way. */
  #save(): Promise<void> {
    this.#saving = this.#saving.then(() =>
      this.run.insist('saveCursor', async () => {
        const cursor = this.#opened?.cursor;
        if (cursor === undefined || cursor === this.#saved) return;
        await this.log.saveCursor(cursor);
        this.#saved = cursor;
      }),
    );
    return this.#saving;
  }

  #every(ms: number, work: () => Promise<void>): void {
    this.run.start(async () => {
      for (;;) await this.run.sleep(ms).then(work);
    });
  }

  /** Only `forward` and its steps wait here, so there is one condition at a time. */
  #until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = () => {
        if (!holds()) return;
        this.#onChange = undefined;
        resolve();
      };
      this.#onChange();
    });
  }
}
