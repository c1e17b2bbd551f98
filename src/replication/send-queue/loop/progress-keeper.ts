/** Holds the progress of one segment, and stores it in the background. */

import { formatSourcePosition, later } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { Changes } from '../../../modules/tasks/index.js';
import type { LoopRun } from './loop-run.js';
import {
  hasFallen,
  hasNoBatch,
  hasSameInheritance,
  lastSeenIn,
  NO_PROGRESS,
  noProgressIn,
  type Progress,
} from './progress.js';
import { formatProgress, parseProgress } from './progress-format.js';
import { isAhead, withStored } from './progress-merge.js';
import type { LoopParts } from './shared.js';

/** Old progress only makes the next process read more, so it is not worth a write for each request. */
export const SAVE_EVERY_MS = 1_000;

/** Gets the stored progress before each write, and can delay that write. */
export type BeforeSave = (stored: Progress, hasFallen: boolean) => Promise<void> | undefined;

export class ProgressKeeper<Data> {
  readonly #changes = new Changes();
  #current = NO_PROGRESS;
  #saved = NO_PROGRESS;
  #kept = NO_PROGRESS;
  #restsUntilMs = 0;

  constructor(
    readonly run: LoopRun,
    private readonly loop: Pick<LoopParts<Data, unknown>, 'source' | 'owner' | 'storeLife'>,
    private readonly owner: { readonly producer: string; readonly segment: Segment },
    private readonly beforeSave: BeforeSave,
  ) {}

  get current(): Progress {
    return this.#current;
  }

  /** The store has this progress, or the further progress of a second loop. */
  get saved(): Progress {
    return this.#saved;
  }

  /**
   * Progress that was still in the store a second after its save. A second loop reads before it writes, but
   * a write that is under way can replace a newer one.
   */
  get kept(): Progress {
    return this.#kept;
  }

  /** Loads the progress, and then stores each change. */
  async start(): Promise<void> {
    this.#saved = await this.load(this.run);
    this.#current = this.#saved;
    this.#kept = this.#saved;
    if (this.#saved.cursor !== undefined) this.run.distinguishBy(formatSourcePosition(this.#saved.cursor));
    this.run.start(() => this.#keepSaving());
  }

  /** Reads what the store has now. */
  load(run: LoopRun): Promise<Progress> {
    return run.ask('loadProgress', () => this.#read());
  }

  /** Like `load`, and takes over what a second loop has found out. */
  async refresh(run: LoopRun): Promise<Progress> {
    const saved = this.#saved;
    const stored = await this.load(run);
    this.#merge(stored, saved);
    return stored;
  }

  update(change: Partial<Progress>): void {
    this.#current = { ...this.#current, ...change };
    this.#changes.notify();
    this.loop.owner?.onChange();
  }

  async #keepSaving(): Promise<void> {
    const { run } = this;
    for (;;) {
      await this.#changes.until(() => this.#isDue());
      const hasRested = run.nowMs >= this.#restsUntilMs;
      const { progress, stored } = await this.#save();
      // A store that keeps no progress at all must not hold up the release for ever.
      const isReplaced = hasFallen(stored, this.#saved) && !hasNoBatch(stored);
      if (hasRested && !isReplaced) this.#kept = this.#saved;
      this.#saved = progress;
      run.failure = undefined;
      this.loop.owner?.onChange();
      this.#restsUntilMs = run.nowMs + SAVE_EVERY_MS;
      void run.sleep(SAVE_EVERY_MS).then(() => this.#changes.notify());
    }
  }

  /** Each attempt reads the store first, because a second loop can have written meanwhile. `stored` is from before the write. */
  async #save(): Promise<{ readonly progress: Progress; readonly stored: Progress }> {
    const { run, owner } = this;
    const { source } = this.loop;
    for (let failures = 1; ; failures++) {
      const stored = await this.#readBeforeSave(this.#saved);
      const progress = this.#current;
      const isStored =
        progress === this.#saved && !hasFallen(stored, progress) && withStored(stored, progress) === stored;
      if (isStored || isAhead(stored, progress)) return { progress, stored };
      const json = formatProgress(owner.producer, progress);
      const outcome = await run.call('saveProgress', () => source.saveProgress(owner.segment, json));
      if ('value' in outcome) return { progress, stored };
      run.report('callFailed', 'saveProgress has failed', outcome);
      await run.backOff(failures);
    }
  }

  /** After a delay, it reads again. Otherwise the write could replace progress on which a second loop has long relied. */
  async #readBeforeSave(known: Progress): Promise<Progress> {
    const stored = await this.run.insist('loadProgress', () => this.#read());
    const delay = this.beforeSave(stored, hasFallen(stored, known));
    await delay;
    this.#merge(stored, known);
    return delay === undefined ? stored : this.#readBeforeSave(stored);
  }

  async #read(): Promise<Progress> {
    const { producer, segment } = this.owner;
    const stored = parseProgress(producer, await this.loop.source.loadProgress(segment));
    return stored === NO_PROGRESS ? noProgressIn(this.loop.storeLife) : stored;
  }

  /** `saved` must be from before the read. */
  #merge(stored: Progress, saved: Progress): void {
    const merged = withStored(this.#current, stored);
    if (merged !== this.#current) this.update(merged);
    if (hasFallen(stored, saved)) this.update({ undoneUpTo: later(merged.undoneUpTo, lastSeenIn(merged)) });
  }

  #isDue(): boolean {
    const current = this.#current;
    const saved = this.#saved;
    // Pruning waits for these fields.
    if (current.drainedSeal !== saved.drainedSeal || !hasSameInheritance(current, saved)) return true;
    return (current !== saved || saved !== this.#kept) && this.run.nowMs >= this.#restsUntilMs;
  }
}
