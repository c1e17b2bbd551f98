/** Gives the host its cursor, which is the lowest position of all segments. */

import { TICK_MS } from '../running/forwarding-run.js';
import type { Shard } from '../running/shard.js';
import type { Sender } from './sender.js';

const SAVE_EVERY_MS = 1_000;
/** A save waits for so many ticks at most until the idle segments have followed. */
const FOLLOW_TICKS = 5;

export class CursorSaver<Item, Whole extends Iterable<Item>> {
  #saved: bigint | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(
    private readonly shard: Shard<Item, Whole>,
    private readonly currentSender: () => Sender<Item, Whole> | undefined,
  ) {
    this.#saved = shard.progress.cursor;
  }

  start(): void {
    const { run, source } = this.shard;
    if (source.log.saveCursor === undefined) return;
    run.every(SAVE_EVERY_MS, async () => {
      await this.#letIdleSegmentsFollow();
      await this.save();
    });
  }

  /** Saves the cursor if it has changed, after the save that is under way. */
  save(): Promise<void> {
    const { run, source, progress } = this.shard;
    const work = async (): Promise<void> => {
      const cursor = this.currentSender()?.pipeline.cursor ?? progress.cursor;
      if (cursor === undefined || cursor === this.#saved) return;
      await source.log.saveCursor?.(cursor);
      this.#saved = cursor;
    };
    this.#saving = this.#saving.then(() => run.insist('saveCursor', work));
    return this.#saving;
  }

  /** A source that needs acknowledgements delivers nothing more while a segment without records holds the cursor back. */
  async #letIdleSegmentsFollow(): Promise<void> {
    const sender = this.currentSender();
    if (sender === undefined) return;
    const { stored } = sender.pipeline;
    sender.advanceIdleSegments();
    for (let ticks = 0; ticks < FOLLOW_TICKS && sender.pipeline.cursor < stored; ticks++)
      await this.shard.run.sleep(TICK_MS);
  }
}
