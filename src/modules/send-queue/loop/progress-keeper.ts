/** Holds the progress of one segment, and stores it in the background. */
import type { Segment } from '../../layout/index.js';
import { Changes } from '../../tasks/index.js';
import type { ReplicationSource } from './ports.js';
import { formatProgress, NO_PROGRESS, type Progress, parseProgress } from './progress.js';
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
  ) {}

  get current(): Progress {
    return this.#current;
  }

  get saved(): Progress {
    return this.#saved;
  }

  /** Loads the progress, and then stores each change. */
  async start(): Promise<void> {
    this.#saved = await this.load(this.run);
    this.#current = this.#saved;
    this.run.start(() => this.#keepSaving());
  }

  /** Reads what the store has now. */
  load(run: Run): Promise<Progress> {
    const { source, owner } = this;
    return run.ask('loadProgress', async () => parseProgress(owner.producer, await source.loadProgress(owner.segment)));
  }

  update(change: Partial<Progress>): void {
    this.#current = { ...this.#current, ...change };
    this.#changes.notify();
  }

  async #keepSaving(): Promise<void> {
    const { run, source, owner } = this;
    for (;;) {
      await this.#changes.until(() => this.#isDue());
      this.#saved = await run.ask('saveProgress', async () => {
        const progress = this.#current;
        await source.saveProgress(owner.segment, formatProgress(owner.producer, progress));
        return progress;
      });
      this.#restsUntilMs = run.nowMs + SAVE_EVERY_MS;
      void run.sleep(SAVE_EVERY_MS).then(this.#changes.notify);
    }
  }

  #isDue(): boolean {
    const current = this.#current;
    const saved = this.#saved;
    // Pruning waits for these two fields.
    const isUrgent = current.drainedSeal !== saved.drainedSeal || current.inherited !== saved.inherited;
    return isUrgent || (current !== saved && this.run.nowMs >= this.#restsUntilMs);
  }
}
