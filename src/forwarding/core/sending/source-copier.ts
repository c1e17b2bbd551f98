/** Copies one source: starts it, runs one pipeline after another, and says how far it is. */

import { Changes } from '../../../modules/tasks/index.js';
import type { ShardStatus } from '../contract/topic.js';
import { SourceReader } from '../flow/source-reader.js';
import { fitsLayout } from '../placing/route.js';
import { type ForwardingRun, OVERDUE_MS, TICK_MS } from '../running/forwarding-run.js';
import type { Shard } from '../running/shard.js';
import type { Shared } from '../running/shared.js';
import type { Source } from '../running/source.js';
import { findAhead } from '../starting/ahead.js';
import { type Opened, Opener } from '../starting/opener.js';
import type { StartMemory } from '../starting/start.js';
import { describeStop, type Stop } from '../starting/stops.js';
import { type Loss, SourceProgress } from '../status/source-progress.js';
import { CursorSaver } from './cursor-saver.js';
import { Pipeline, type SegmentFailures } from './pipeline.js';
import { type Drop, type ReadEnd, Sender } from './sender.js';

type State<Item, Whole extends Iterable<Item>> =
  /** The source asks the segments what they have, or pauses before it does. */
  | { readonly name: 'starting' }
  /** A parent has not ended in some segment. The source asks again at each check, and when a parent ends in this process. */
  | { readonly name: 'waiting' }
  | { readonly name: 'copying'; readonly sender: Sender<Item, Whole> }
  /** The destination has the whole log. The checks go on, because a restore can make a child wait for this shard again. */
  | { readonly name: 'ended'; readonly sender: Sender<Item, Whole>; readonly atMs: number }
  /** This state is final. `stop` is undefined if the host has broken a rule, or has ended the run. */
  | { readonly name: 'stopped'; readonly stop: Stop | undefined };

/** The end of a log counts as unknown if the result of `lastPosition` is so much older than one check. */
const LAST_POSITION_GRACE_MS = 10_000;
/** The interval of `lastPosition` for a shard that has ended. Only a restore or a mistake changes its end, and sources limit such calls. */
const ENDED_CHECK_MS = 3_600_000;

export class SourceCopier<Item, Whole extends Iterable<Item>> {
  readonly shard: Shard<Item, Whole>;
  readonly #opener: Opener<Item, Whole>;
  readonly #cursors: CursorSaver<Item, Whole>;
  #state: State<Item, Whole> = { name: 'starting' };
  /** It is no part of the state `waiting`, because a parent can end while the question is still under way. */
  #mayAskAgain = false;
  /** The failures of the last pipeline. */
  #failures: SegmentFailures | undefined;
  /** The result of `signsOfRestore` at the last check of the log's end. */
  #seenSigns = 0;

  /** `signsOfRestore` counts the events at other shards that a restore of the source may have caused. */
  constructor(
    run: ForwardingRun,
    source: Source<Item, Whole>,
    shared: Shared<Item, Whole>,
    memory: StartMemory,
    private readonly signsOfRestore: () => number = () => 0,
    private readonly hasListedChild: () => boolean = () => false,
  ) {
    const changes = new Changes();
    const reader = new SourceReader(run, source, shared.budget, shared.reads, changes);
    const progress = new SourceProgress(run, source.isNew ? undefined : source.start);
    this.shard = { run, source, shared, reader, progress, changes };
    this.#opener = new Opener(this.shard, memory, () => this.#enter({ name: 'starting' }));
    this.#cursors = new CursorSaver(this.shard, () => this.#sender);
  }

  get memory(): StartMemory {
    return this.#opener.memory;
  }

  get isSending(): boolean {
    return this.#sender !== undefined;
  }

  get isStopped(): boolean {
    return this.shard.run.stopped !== undefined;
  }

  /** Copies until the end of the run. Settles like the run, but only when the read under way has ended. */
  async copy(): Promise<Stop | { readonly type: 'ended' | 'aborted' }> {
    const { run, shared, reader, changes } = this.shard;
    run.start(() => this.#forward());
    this.#cursors.start();
    run.every(shared.checkEveryMs, () => this.#check());
    run.every(shared.checkEveryMs, () => this.#checkEndOfLog());
    try {
      await run.done;
      if (this.#state.name === 'ended') return { type: 'ended' };
      return (this.#state.name === 'stopped' && this.#state.stop) || { type: 'aborted' };
    } finally {
      // A stopped shard stays in the list, and must not keep its reads.
      this.#enter({ name: 'stopped', stop: undefined });
      changes.abandon();
      await reader.close();
    }
  }

  /** Notes the progress since the last call. */
  advance(): void {
    const pipeline = this.#sender?.pipeline;
    if (pipeline !== undefined) this.shard.progress.advance(pipeline.stored, pipeline.readTo);
  }

  status(): ShardStatus {
    const { run, source, shared, progress } = this.shard;
    const { confirmed, stillMs } = progress;
    const state = this.isStopped ? 'stopped' : this.#state.name;
    const last =
      progress.last(shared.checkEveryMs + LAST_POSITION_GRACE_MS) ?? (state === 'ended' ? confirmed : undefined);
    // The positions of a log that has gone back no longer mean what the destination has.
    const isComparable = run.stopped?.code !== 'ahead';
    // Another process may have copied records that were written after the last call of `lastPosition`.
    const isOutdated = last !== undefined && confirmed !== undefined && last < confirmed;
    return {
      source: source.origin.source,
      state,
      confirmed,
      last: isComparable && !isOutdated ? last : undefined,
      stillMs,
      stop: run.stopped,
    };
  }

  /** Drops the pipeline if its segments have changed. */
  takeLayout(): void {
    const sender = this.#sender;
    const { targets } = this.shard.shared.layout;
    if (sender !== undefined && targets !== undefined && !fitsLayout(sender.pipeline.route, targets))
      sender.drop({ type: 'replaced' });
    this.shard.changes.notify();
  }

  /** Lets a shard that waits for its parents ask the segments again. */
  askAgain(): void {
    this.#mayAskAgain = true;
    this.shard.changes.notify();
  }

  advanceIdleSegments(): void {
    this.#sender?.advanceIdleSegments();
  }

  get #sender(): Sender<Item, Whole> | undefined {
    return 'sender' in this.#state ? this.#state.sender : undefined;
  }

  #enter(state: State<Item, Whole>): void {
    this.advance();
    if (this.#state.name !== 'stopped') this.#state = state;
  }

  async #forward(): Promise<void> {
    const { run, reader, changes } = this.shard;
    while (!run.isOver) {
      this.#mayAskAgain = false;
      const attempt = await this.#opener.attempt();
      if (attempt.type === 'stop') return this.#stop(attempt.stop);
      const hasFailed = attempt.type === 'opened' && (await this.#runPipeline(attempt));
      reader.release();
      if (hasFailed) await this.#awaitRetry();
      if (attempt.type === 'wait') {
        this.#enter({ name: 'waiting' });
        await changes.until(() => this.#mayAskAgain);
      }
    }
  }

  /** Waits until each segment that has failed may be tried again, or until the layout changes. */
  async #awaitRetry(): Promise<void> {
    const { run, shared, changes } = this.shard;
    const { targets } = shared.layout;
    const failed = [...(this.#failures ?? [])].filter(([, failures]) => failures > 0);
    const pauses = failed.map(([segmentId, failures]) => shared.awaitRetry(segmentId, failures, run));
    await Promise.race([Promise.all(pauses), changes.until(() => shared.layout.targets !== targets)]);
  }

  /** Returns true if a failure has ended the pipeline. */
  async #runPipeline({ route, positions, isLevelling }: Opened): Promise<boolean> {
    const { shared, progress } = this.shard;
    const pipeline = new Pipeline<Item, Whole>(route, positions, shared.rules.marksEnd, this.#failures);
    const loss = progress.findLoss(pipeline.segments);
    if (loss !== undefined) this.#reportLoss('a segment', loss);
    const sender = new Sender(this.shard, pipeline, (drop) => this.#takeDrop(pipeline, drop));
    this.#enter({ name: 'copying', sender });
    // The layout may have changed while the segments answered.
    if (!isLevelling) this.takeLayout();
    const end = await sender.readAll(isLevelling ? pipeline.highest : undefined);
    if (end !== undefined) await this.#takeEnd(sender, end);
    return sender.close();
  }

  async #takeEnd(sender: Sender<Item, Whole>, end: ReadEnd): Promise<void> {
    const { run, source, shared, reader, changes } = this.shard;
    const { readTo } = sender.pipeline;
    if (end === 'wentBack') return this.#stop({ type: 'ahead', has: readTo });
    await sender.finish();
    if (!sender.isDropped) await this.#cursors.save();
    if (sender.isDropped) return;
    switch (end) {
      case 'trimmed':
        return this.#opener.suspectTrim(readTo);
      case 'misplaced':
        return this.#opener.placeByKey();
      case 'levelled':
        return run.sleep(TICK_MS);
      case 'ended':
        this.#enter({ name: 'ended', sender, atMs: run.nowMs });
        reader.endAt(readTo);
        shared.onEnded(source.origin.source);
        return changes.until(() => sender.isDropped);
    }
  }

  #takeDrop(pipeline: Pipeline<Item, Whole>, drop: Drop): void {
    const { progress } = this.shard;
    this.#enter({ name: 'starting' });
    this.#failures = pipeline.failures;
    progress.endPipeline(pipeline.segments);
    if (drop.type === 'restored') this.#reportLoss(`segment ${drop.loss.segmentId}`, drop.loss);
    if (drop.type === 'forgotten') progress.takeWindow(undefined);
  }

  #reportLoss(segment: string, loss: Loss): void {
    const { run, progress } = this.shard;
    progress.goBack(loss.after);
    run.report('restored', `${segment} went back from ${loss.upTo} to ${loss.after}, so the log is read again`, loss);
  }

  #stop(stop: Stop): void {
    const { run } = this.shard;
    if (run.isOver) return;
    this.#enter({ name: 'stopped', stop });
    const { code, problem, facts } = describeStop(stop);
    run.stop(code, problem, facts);
  }

  /** Finds a restore of an idle segment, added partitions, and a stall. */
  #check(): void {
    const { shared } = this.shard;
    this.askAgain();
    // Added partitions seal nothing, so no answer shows them.
    if (shared.layout.targets?.partitions !== undefined) shared.layout.refresh();
    this.#sender?.checkSegments();
    this.#findStall();
  }

  #findStall(): void {
    const { run, progress } = this.shard;
    this.advance();
    const status = this.status();
    const wait = this.#describeWait(status);
    if (progress.check(wait !== undefined))
      run.report('stalled', `${wait}`, { after: status.confirmed, upTo: status.last });
  }

  /** It is a task of its own, so that the other checks go on while `lastPosition` fails. */
  async #checkEndOfLog(): Promise<void> {
    const signs = this.signsOfRestore();
    if (signs === this.#seenSigns && this.#isEndSettled) return;
    this.#seenSigns = signs;
    const stop = await findAhead(this.shard, this.#sender?.pipeline.highest ?? -1n);
    if (stop === undefined) this.#findStall();
    else this.#stop(stop);
  }

  /** True if the shard ended over a minute ago, and a recent `lastPosition` has confirmed that end. A reader can report an end too early. */
  get #isEndSettled(): boolean {
    const { run, progress } = this.shard;
    if (this.#state.name !== 'ended' || run.nowMs - this.#state.atMs <= OVERDUE_MS) return false;
    // A restore to before a split removes the children, and the shard can then get new records at any time.
    return this.hasListedChild() && progress.last(ENDED_CHECK_MS) === progress.confirmed;
  }

  /** The report for a minute without a move. Returns undefined if the source is up to date, or has a good reason to wait. */
  #describeWait({ source, state, confirmed, last }: ShardStatus): string | undefined {
    const { shared, reader } = this.shard;
    if (state === 'waiting') return shared.describeWaitForParents(source);
    if (confirmed !== undefined && last !== undefined && last > confirmed)
      return `it has not moved from ${confirmed} for a minute, although the log ends at ${last}`;
    if (state === 'starting') return 'it has not been able to start for a minute';
    if (this.#sender?.pipeline.heldBytes)
      return `it has not moved from ${confirmed} for a minute, although it has read further`;
    return reader.waitsForMemory ? 'it has waited for a minute for a part of maxBytesInFlight' : undefined;
  }
}
