/** Holds the progress of one segment, and stores it in the background. */
import { formatSourcePosition } from '../../entry/index.js';
import type { Segment } from '../../layout/index.js';
import { Changes } from '../../tasks/index.js';
import type { ReplicationSource } from './ports.js';
import { formatProgress, NO_PROGRESS, type Progress, parseProgress } from './progress.js';
import { isAhead, withStored } from './progress-merge.js';
import type { Run } from './run.js';

/** Old progress only makes the next process read more, so it is not worth a write for each request. */
const SAVE_EVERY_MS = 1_000;

export class ProgressKeeper<Data> {
  readonly #changes = new Changes();
  #current = NO_PROGRESS;
  #saved = NO_PROGRESS;
  #restsUntilMs = 0;

  constructor(
    readonly run: Run,
    private readonly source: ReplicationSource<Data>,
    private readonly owner: { readonly producer: string; readonly segment: Segment },
    /** Gets the stored progress before each write. */
    private readonly onStored: (stored: Progress) => void,
  ) {}

  get current(): Progress {
    return this.#current;
  }

  /** The store has this progress, or the further progress of a second loop. */
  get saved(): Progress {
    return this.#saved;
  }

  get hasSavedInheritance(): boolean {
    return this.#saved.inherited === this.#current.inherited && this.#saved.takenOver === this.#current.takenOver;
  }

  /** Loads the progress, and then stores each change. */
  async start(): Promise<void> {
    this.#saved = await this.load(this.run);
    this.#current = this.#saved;
    if (this.#saved.cursor !== undefined) this.run.distinguishBy(formatSourcePosition(this.#saved.cursor));
    this.run.start(() => this.#keepSaving());
  }

  /** Reads what the store has now. */
  load(run: Run): Promise<Progress> {
    return run.ask('loadProgress', () => this.#read());
  }

  /** Like `load`, and takes over what a second loop has found out. */
  async refresh(run: Run): Promise<Progress> {
    const stored = await this.load(run);
    this.#merge(stored);
    return stored;
  }

  update(change: Partial<Progress>): void {
    this.#current = { ...this.#current, ...change };
    this.#changes.notify();
  }

  async #keepSaving(): Promise<void> {
    const { run } = this;
    for (;;) {
      await this.#changes.until(() => this.#isDue());
      this.#saved = await this.#save();
      run.failure = undefined;
      this.#restsUntilMs = run.nowMs + SAVE_EVERY_MS;
      void run.sleep(SAVE_EVERY_MS).then(this.#changes.notify);
    }
  }

  /** Each attempt reads the store first, because a second loop can have written meanwhile. */
  async #save(): Promise<Progress> {
    const { run, source, owner } = this;
    for (let failures = 1; ; failures++) {
      const stored = await run.insist('loadProgress', () => this.#read());
      this.onStored(stored);
      this.#merge(stored);
      const progress = this.#current;
      if (isAhead(stored, progress)) return progress;
      const json = formatProgress(owner.producer, progress);
      const outcome = await run.call('saveProgress', () => source.saveProgress(owner.segment, json));
      if ('value' in outcome) return progress;
      run.report('callFailed', 'saveProgress has failed', outcome);
      await run.backOff(failures);
    }
  }

  async #read(): Promise<Progress> {
    const { producer, segment } = this.owner;
    return parseProgress(producer, await this.source.loadProgress(segment));
  }

  #merge(stored: Progress): void {
    const merged = withStored(this.#current, stored);
    if (merged !== this.#current) this.update(merged);
  }

  #isDue(): boolean {
    const current = this.#current;
    const saved = this.#saved;
    // Pruning waits for these fields.
    const isUrgent = current.drainedSeal !== saved.drainedSeal || !this.hasSavedInheritance;
    return isUrgent || (current !== saved && this.run.nowMs >= this.#restsUntilMs);
  }
}
