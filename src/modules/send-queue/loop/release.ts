/** Finds out what the host may delete of one segment: the batches whose copies have outlasted the lag of the destination's replicas. */
import { earliest, isAfter, type SourcePosition } from '../../entry/index.js';
import { hasSameInheritance, type Progress } from './progress.js';
import type { ProgressKeeper } from './progress-keeper.js';
import { withLasting } from './progress-merge.js';

/** A long lag must not cost one mark for each check. */
const MARKS_PER_LAG = 8;

interface Mark {
  readonly progress: Progress;
  /** The destination has had these copies since this time, or for longer. */
  readonly sinceMs: number;
}

export class Release<Data> {
  /** The marks that wait, the oldest first. */
  #marks: Mark[] = [];
  #lastRipe: Progress | undefined;

  constructor(
    private readonly keeper: ProgressKeeper<Data>,
    private readonly lagMs: number,
  ) {}

  /** Only stored progress counts, because a later process must know that these deletions do no harm. */
  get deletableUpTo(): SourcePosition | undefined {
    const { kept, current } = this.keeper;
    if (this.lagMs === 0) return earliest(kept.cursor, current.cursor);
    return earliest(kept.lasting?.cursor, this.#lasted?.cursor);
  }

  /** True if the destination has had all copies of the drained segment for long enough. */
  get hasEndLasted(): boolean {
    return this.lagMs === 0 || this.#lasted?.drainedSeal !== undefined;
  }

  /** True if the stored progress of this segment can stand for its drained parents. Without a lag, `isDrained` waits for no timer. */
  get hasStoredInheritance(): boolean {
    const { kept, saved, current } = this.keeper;
    return hasSameInheritance(this.lagMs === 0 ? saved : kept, current);
  }

  takeEnd(nowMs: number): void {
    if (this.lagMs > 0) this.#marks.push({ progress: this.keeper.current, sinceMs: nowMs });
  }

  /** Takes a check that has found all copies of `progress`. */
  takeCheck(progress: Progress, startMs: number): void {
    if (this.lagMs === 0) return;
    const valid = this.#marks.filter((mark) => this.#isValid(mark.progress));
    const isRipe = ({ sinceMs }: Mark): boolean => startMs >= sinceMs + this.lagMs;
    const ripe = valid.findLast(isRipe)?.progress;
    this.#marks = valid.filter((mark) => !isRipe(mark));
    if (ripe !== undefined) {
      this.#lastRipe = ripe;
      // Each update makes the keeper read the stored progress, which shows whether a second loop has healed a loss.
      this.keeper.update(withLasting(this.keeper.current, { cursor: ripe.cursor, evidence: ripe.evidence }));
    }

    const newest = this.#marks.at(-1);
    const isSpaced = newest === undefined || startMs >= newest.sinceMs + this.lagMs / MARKS_PER_LAG;
    const isNew = isFurther(progress, newest?.progress ?? this.#lasted);
    if (isSpaced && isNew) this.#marks.push({ progress, sinceMs: startMs });
  }

  reset(): void {
    this.#marks = [];
    this.#lastRipe = undefined;
  }

  get #lasted(): Progress | undefined {
    return this.#lastRipe !== undefined && this.#isValid(this.#lastRipe) ? this.#lastRipe : undefined;
  }

  /** Copies that any loop has sent again are new, and must wait again. */
  #isValid({ heals }: Progress): boolean {
    return heals === this.keeper.current.heals;
  }
}

function isFurther(progress: Progress, marked: Progress | undefined): boolean {
  return isAfter(progress.cursor, marked?.cursor) || progress.drainedSeal !== marked?.drainedSeal;
}
