/** Finds out what the host may delete of one segment: the batches whose copies have outlasted the lag of the destination's replicas. */
import { earliest, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { hasSameInheritance, type Progress } from './progress.js';
import type { ProgressKeeper } from './progress-keeper.js';
import { withLasting } from './progress-merge.js';

/** A long lag must not cost one mark for each check. */
const MARKS_PER_LAG = 8;

/** How far a progress is. */
type Stage = Pick<Progress, 'cursor' | 'heals' | 'drainedSeal'>;

interface Mark {
  readonly progress: Progress;
  /** The destination has had these copies since this time, or for longer. */
  readonly sinceMs: number;
}

/** What the next loop takes over. */
export interface ReleaseRecord {
  readonly marks: readonly Mark[];
  readonly lasted: Stage | undefined;
}

export class Release<Data> {
  /** The marks that wait, the oldest first. */
  #marks: Mark[] = [];
  #lastRipe: Stage | undefined;

  constructor(
    private readonly keeper: ProgressKeeper<Data>,
    private readonly lagMs: number,
  ) {}

  get deletableUpTo(): SourcePosition | undefined {
    return releasedUpTo(this.keeper.kept, this.keeper.current, this.#lasted, this.lagMs);
  }

  /** True if no further save would make more deletable. */
  get isAtRest(): boolean {
    const { kept, saved, current } = this.keeper;
    if (saved !== current) return false;
    return (
      kept === current || (this.lagMs > 0 && kept.lasting === current.lasting && hasSameInheritance(kept, current))
    );
  }

  hasRipeMark(nowMs: number): boolean {
    return this.#marks.some(({ progress, sinceMs }) => nowMs >= sinceMs + this.lagMs && this.#isValid(progress));
  }

  /** Adds a mark for the present progress, which the destination must have confirmed. */
  record(nowMs: number): ReleaseRecord | undefined {
    if (this.lagMs === 0) return undefined;
    const marks = this.#marks.filter((mark) => this.#isValid(mark.progress));
    return withMark({ marks, lasted: this.#lasted }, this.keeper.current, nowMs, this.lagMs / MARKS_PER_LAG);
  }

  /** Call it after the load. A check covers only the stored progress, so a mark beyond that progress must go. */
  takeRecord({ marks, lasted }: ReleaseRecord): void {
    const { cursor, drainedSeal } = this.keeper.current;
    const isStored = (stage: Stage): boolean => {
      return (
        this.#isValid(stage) && !isAfter(stage.cursor, cursor) && (stage.drainedSeal ?? drainedSeal) === drainedSeal
      );
    };
    this.#marks = marks.filter(({ progress }) => isStored(progress));
    this.#lastRipe = lasted !== undefined && isStored(lasted) ? lasted : undefined;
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
    const isMarked =
      this.hasEndLasted ||
      this.#marks.some(({ progress }) => progress.drainedSeal !== undefined && this.#isValid(progress));
    if (!isMarked) this.#marks.push({ progress: this.keeper.current, sinceMs: nowMs });
  }

  /** Takes a check that has found all copies of `progress`. */
  takeCheck(progress: Progress, startMs: number): void {
    if (this.lagMs === 0) return;
    const valid = this.#marks.filter((mark) => this.#isValid(mark.progress));
    const isRipe = ({ sinceMs }: Mark): boolean => startMs >= sinceMs + this.lagMs;
    const ripe = valid.findLast(isRipe)?.progress;
    this.#marks = valid.filter((mark) => !isRipe(mark));
    if (ripe !== undefined) {
      this.#lastRipe = { cursor: ripe.cursor, heals: ripe.heals, drainedSeal: ripe.drainedSeal };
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

  get #lasted(): Stage | undefined {
    return this.#lastRipe !== undefined && this.#isValid(this.#lastRipe) ? this.#lastRipe : undefined;
  }

  /** Copies that any loop has sent again are new, and must wait again. */
  #isValid({ heals }: Stage): boolean {
    return heals === this.keeper.current.heals;
  }
}

/** Only stored progress counts, because a later process must know that these deletions do no harm. */
export function releasedUpTo(
  stored: Progress,
  current: Progress,
  lasted: Stage | undefined,
  lagMs: number,
): SourcePosition | undefined {
  const released =
    lagMs === 0 ? earliest(stored.cursor, current.cursor) : earliest(stored.lasting?.cursor, lasted?.cursor);
  return later(released, stored.startAfter);
}

/** The new mark replaces the newest mark, if that follows the mark before it within `spacingMs`. */
export function withMark(release: ReleaseRecord, progress: Progress, nowMs: number, spacingMs: number): ReleaseRecord {
  const { marks, lasted } = release;
  if (!isFurther(progress, marks.at(-1)?.progress ?? lasted)) return release;
  const [before, newest] = marks.slice(-2);
  const isClose = before !== undefined && newest !== undefined && newest.sinceMs < before.sinceMs + spacingMs;
  return { marks: [...(isClose ? marks.slice(0, -1) : marks), { progress, sinceMs: nowMs }], lasted };
}

function isFurther(progress: Progress, marked: Stage | undefined): boolean {
  return isAfter(progress.cursor, marked?.cursor) || progress.drainedSeal !== marked?.drainedSeal;
}
