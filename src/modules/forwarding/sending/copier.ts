/** Copies one source: carries out the calls of one pipeline after another. */

import { show } from '../../errors.js';
import type { LogRead } from '../contract/log.js';
import type { ShardStatus } from '../contract/topic.js';
import { isMisplaced, neighbourOf, routeOf } from '../placing/route.js';
import { type Run, TICK_MS } from '../running/run.js';
import { answerOf, Changes, reportFailure, type Shared } from '../running/shared.js';
import type { Source } from '../running/source.js';
import { type Opened, Opener } from '../starting/opener.js';
import { type Stop, stopRun } from '../starting/stops.js';
import type { Lane, Span } from './lane.js';
import { Pipeline } from './pipeline.js';
import { Progress } from './progress.js';
import { Reader } from './reader.js';

const SAVE_EVERY_MS = 1_000;

export class Copier<Item, Whole extends Iterable<Item>> {
  readonly #changes = new Changes();
  readonly #reader: Reader<Item, Whole>;
  readonly #opener: Opener<Item, Whole>;
  readonly #progress: Progress;
  #result: Stop | { readonly type: 'ended' } | undefined;
  #state: Exclude<ShardStatus['state'], 'stopped'> = 'starting';
  /** The pipeline that may send. It is defined in the states `copying` and `ended`. */
  #current: Pipeline<Item, Whole> | undefined;
  /** The latest pipeline, also after it is dropped. It has the cursor. */
  #latest: Pipeline<Item, Whole> | undefined;
  /** Where a read has said `trimmed` in the latest pipeline, and where one has said `ended` in any. */
  #trimmedAt: bigint | undefined;
  #endsAt: bigint | undefined;
  /** How many attempts have failed since the source last moved or passed a check. */
  #failures = 0;
  /** It is set by each check, and by the end of a parent. */
  #mayAskAgain = false;
  /** A single log is not hashed if it passes verbatim. Only its first read after each check is. */
  #isSampleDue = false;
  #saved: bigint | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(
    readonly run: Run,
    readonly source: Source<Item, Whole>,
    private readonly shared: Shared<Item, Whole>,
  ) {
    this.#reader = new Reader(run, source, shared.budget, shared.reads, this.#changes.notify);
    this.#opener = new Opener(run, source, shared, this.#reader, this.#changes);
    this.#progress = new Progress(run.nowMs);
    this.#saved = source.isNew ? undefined : source.start;
  }

  /** It is undefined while the source goes on, and after an abort. */
  get result(): Stop | { readonly type: 'ended' } | undefined {
    return this.#result;
  }

  /** Copies until the end of the run. Settles like the run, but only when the read under way has ended. */
  copy(): Promise<void> {
    const { run } = this;
    run.start(() => this.#forward());
    if (this.source.log.saveCursor !== undefined) run.every(SAVE_EVERY_MS, () => this.#save());
    run.every(this.shared.checkEveryMs, () => this.#check());
    return run.done.finally(() => this.#reader.close());
  }

  /** Notes the progress since the last call. */
  advance(): void {
    const pipeline = this.#current;
    if (pipeline === undefined) return;
    this.#progress.see(pipeline.readTo);
    if (this.#progress.confirm(pipeline.stored, this.run.nowMs)) this.#failures = 0;
  }

  status(): ShardStatus {
    const { confirmed, last, movedAtMs } = this.#progress;
    const { stopped: stop, nowMs } = this.run;
    const state = stop === undefined ? this.#state : 'stopped';
    return { source: this.source.origin.source, state, confirmed, last, stillMs: nowMs - movedAtMs, stop };
  }

  /** Drops the pipeline if its segments have changed. */
  takeLayout(): void {
    const route = this.#current?.route;
    const { targets } = this.shared.layout;
    if (route !== undefined && targets !== undefined) {
      const textOf = (one: typeof route) => JSON.stringify([one.targets.partitions, one.segments]);
      if (textOf(route) !== textOf(routeOf(route.origin, targets))) this.#drop();
    }
    this.#changes.notify();
  }

  /** Lets a shard that waits for its parents ask the segments again. */
  askAgain(): void {
    this.#mayAskAgain = true;
    this.#changes.notify();
  }

  async #forward(): Promise<void> {
    const { run, source } = this;
    while (!run.isOver) {
      const cursor = this.#latest?.cursor ?? (source.isNew ? undefined : source.start);
      this.#mayAskAgain = false;
      const attempt = await this.#opener.attempt(cursor ?? source.start);
      if (attempt?.type === 'opened') await this.#use(attempt, cursor);
      else if (attempt?.type === 'waiting') {
        this.#state = 'waiting';
        await this.#changes.until(() => this.#mayAskAgain);
      } else if (attempt?.type === 'failed') this.#failures++;
      else if (attempt !== undefined) this.#stop(attempt);
      this.#drop();
      await this.#changes.until(() => this.#latest?.lanes.every(({ inFlight }) => inFlight === 0) ?? true);
      if (this.#failures > 0) await run.backOff(this.#failures);
    }
  }

  /** Runs one pipeline until it is dropped, or the log has no more for it. */
  async #use(opened: Opened<Item, Whole>, cursor: bigint | undefined): Promise<void> {
    const { topic } = this.shared;
    const pipeline = new Pipeline<Item, Whole>(opened.route, opened.positions, topic !== undefined);
    const after = pipeline.cursor;
    if (cursor !== undefined && after < cursor) this.#reportRestore(undefined, after, cursor);
    this.#current = pipeline;
    this.#state = 'copying';
    // The layout may have changed while the segments answered.
    if (!opened.isLevelling) this.takeLayout();
    await this.#compareEnds(pipeline.highest);
    this.#latest = pipeline;
    // Another process may have forwarded the deleted records. So `trimmed` counts only after the segments were asked again.
    if (after === this.#trimmedAt) return this.#stop({ type: 'trimmed', after });

    const end = await this.#read(pipeline, opened);
    if (end === undefined || !(await this.#finish(pipeline))) return;
    await this.#save();
    if (end === 'trimmed') this.#trimmedAt = pipeline.readTo;
    else if (opened.isLevelling) await this.run.sleep(TICK_MS);
    else if (end === 'misplaced') this.#opener.placeByKey();
    else if (topic === undefined) {
      this.#result = { type: 'ended' };
      this.run.end();
    } else if (this.#current === pipeline) {
      // An ended shard goes on with its checks, because a restore can make it the parent that a child waits for.
      this.#state = 'ended';
      this.#endsAt = pipeline.readTo;
      topic.onEnded(this.source.origin.source);
      await this.#changes.until(() => this.#current !== pipeline);
    }
  }

  /** Reads and sends until the log has no more for this pipeline. Returns undefined if the pipeline is dropped before. */
  async #read(
    pipeline: Pipeline<Item, Whole>,
    opened: Opened<Item, Whole>,
  ): Promise<'ended' | 'trimmed' | 'misplaced' | undefined> {
    const { run, shared } = this;
    const reader = this.#reader;
    const { highest } = pipeline;
    const isVerbatim = neighbourOf(pipeline.route) !== undefined;
    const isDropped = () => this.#current !== pipeline;
    for (let read: LogRead<Item, Whole> | 'trimmed' | undefined = opened.read; ; read = undefined) {
      const after = pipeline.readTo;
      const { nowMs } = run;
      if (opened.isLevelling && after >= highest) return 'ended';
      if (after === this.#endsAt) read = { records: [], bytes: 0, ended: true };
      if (read === undefined) {
        reader.ask();
        await this.#changes.until(() => isDropped() || reader.mayRead);
        if (isDropped()) return undefined;
        read = await reader.read(after);
      }
      if (read === 'trimmed') return read;
      if (read?.wentBack) return void this.#stop({ type: 'ahead', has: after });
      if (isVerbatim && (await this.#isMisplaced(pipeline, read))) return 'misplaced';
      if (isDropped()) return undefined;
      for (const lane of pipeline.add(read, shared.format)) this.#send(pipeline, lane);
      reader.hold(pipeline.heldBytes);
      if (read.ended) return 'ended';
      // A read that has waited for records can be repeated at once.
      if (pipeline.readTo === after && run.nowMs === nowMs) await run.sleep(TICK_MS);
    }
  }

  /** Finds a source that has got more partitions than it says. A single log has promised not to hash, so it only reports that. */
  async #isMisplaced({ route, readTo: after }: Pipeline<Item, Whole>, read: LogRead<Item, Whole>): Promise<boolean> {
    const { format, topic } = this.shared;
    if (topic !== undefined) return isMisplaced(route, read?.records, format);
    if (!this.#isSampleDue || !(read?.bytes > 0)) return false;
    this.#isSampleDue = false;
    const found = await this.run.call('hashOf', () => isMisplaced(route, read.records, format));
    if ('value' in found && found.value)
      this.run.report('misplaced', 'a key belongs to another partition: check sourcePartitions and hashOf', { after });
    return false;
  }

  /** Lets each segment confirm the last read. Returns false if the pipeline is dropped before. */
  async #finish(pipeline: Pipeline<Item, Whole>): Promise<boolean> {
    const isDropped = () => this.#current !== pipeline;
    const flush = async () => {
      for (const lane of pipeline.lanes) await this.#changes.until(() => isDropped() || lane.oldest === undefined);
    };
    await flush();
    this.#checkSegments(pipeline);
    await flush();
    return !isDropped();
  }

  #send(pipeline: Pipeline<Item, Whole>, lane: Lane<Item, Whole>): void {
    while (this.#current === pipeline) {
      const span = lane.take(this.shared.maxJoinedBytes, pipeline.lanes.length > 1);
      if (span === undefined) return;
      this.run.start(() => this.#offer(pipeline, lane, span));
    }
  }

  async #offer(
    pipeline: Pipeline<Item, Whole>,
    lane: Lane<Item, Whole>,
    span: Span<Whole | readonly Item[]>,
  ): Promise<void> {
    const { run, shared } = this;
    const offer = pipeline.offerOf(lane, span);
    const outcome = await shared.store(offer, span.bytes, run);
    const answer = answerOf(outcome);
    const isCurrent = this.#current === pipeline;
    if (typeof answer === 'object') {
      const has = BigInt(answer.has);
      const isIntact = pipeline.answer(lane, span, has);
      if (isCurrent && isIntact) this.#reader.hold(pipeline.heldBytes);
      else if (isCurrent) {
        this.#drop();
        this.#reportRestore(offer.segmentId, has, span.confirmed);
      }
    } else if (lane.fail()) {
      if (answer === undefined) {
        reportFailure(run, offer, outcome, lane.failures);
        shared.layout.refresh();
      }
      // The next question says why a window is missing. A shard that fails gives up its reads, because the others need the budget.
      const isSealed = outcome !== 'failed' && 'value' in outcome && answer === undefined;
      if (answer === undefined && (isSealed || shared.topic === undefined))
        run.start(() => this.#pause(pipeline, lane));
      else if (isCurrent) {
        this.#drop();
        this.#failures++;
      }
    }
    this.#send(pipeline, lane);
    this.#changes.notify();
  }

  /** The other lanes go on meanwhile, also while the layout cannot be read. */
  async #pause(pipeline: Pipeline<Item, Whole>, lane: Lane<Item, Whole>): Promise<void> {
    await this.run.backOff(lane.failures);
    lane.resume();
    this.#send(pipeline, lane);
  }

  #drop(): void {
    this.advance();
    if (this.#current !== undefined) this.#state = 'starting';
    this.#current = undefined;
    this.#reader.hold(0);
  }

  #stop(stop: Stop): void {
    if (this.run.isOver) return;
    this.#drop();
    this.#result = stop;
    stopRun(this.run, stop);
  }

  #reportRestore(segmentId: number | undefined, after: bigint, upTo: bigint): void {
    const segment = segmentId === undefined ? 'a segment' : `segment ${segmentId}`;
    this.#progress.goBack(after, this.run.nowMs);
    const problem = `${segment} went back from ${upTo} to ${after}, so the log is read again`;
    this.run.report('restored', problem, { segmentId, after, upTo });
  }

  /** Finds a restore of an idle segment or of the log, added partitions, and a stall. */
  async #check(): Promise<void> {
    const { layout, topic } = this.shared;
    const pipeline = this.#current;
    this.askAgain();
    this.#isSampleDue = true;
    // Added partitions seal nothing, so no answer shows them.
    if (layout.targets?.partitions !== undefined) layout.refresh();
    if (pipeline !== undefined) {
      this.#failures = 0;
      this.#checkSegments(pipeline);
    }
    await this.#compareEnds(pipeline?.highest ?? -1n);
    this.advance();

    const { confirmed: after, last: upTo } = this.#progress;
    const isWaiting = this.#state === 'waiting';
    const parent = isWaiting ? this.source.parents.find(({ source }) => !topic?.lists(source)) : undefined;
    const isBehind = isWaiting ? parent !== undefined : (upTo ?? -1n) > (after ?? -1n);
    if (!this.#progress.check(isBehind, this.run.nowMs)) return;
    const problem = parent
      ? `it waits for its parents, and ${show(parent.source)} is not listed here`
      : `it has not moved from ${after} for a minute, although the log ends at ${upTo}`;
    this.run.report('stalled', problem, { after, upTo });
  }

  #checkSegments(pipeline: Pipeline<Item, Whole>): void {
    pipeline.check();
    for (const lane of pipeline.lanes) this.#send(pipeline, lane);
  }

  async #compareEnds(has: bigint): Promise<void> {
    const last = await this.#reader.lastPosition();
    if (last === undefined) return;
    this.#progress.see(last);
    if (has > last) this.#stop({ type: 'ahead', has });
  }

  /** Saves the cursor if it has changed, after the save that is under way. */
  #save(): Promise<void> {
    this.#saving = this.#saving.then(() =>
      this.run.insist('saveCursor', async () => {
        const cursor = this.#latest?.cursor;
        if (cursor === undefined || cursor === this.#saved) return;
        await this.source.log.saveCursor?.(cursor);
        this.#saved = cursor;
      }),
    );
    return this.#saving;
  }
}
