/**
 * Remembers which copy has ended a pause of a range of keys. After a restore, the last copy that the destination still has can be old,
 * and deleted on the source. Only this shows that the first lost copy is a much later batch, which the source may well have.
 */
import { comparePositions, type SourcePosition } from '../../../modules/entry/index.js';
import { covers, type HashRange, intersection } from '../../../modules/ring/index.js';
import type { Target } from './view.js';

const PAUSE_MS = 1_000;
const MAX_PAUSES = 64;

interface Pause {
  readonly range: HashRange;
  readonly after: SourcePosition | undefined;
  readonly next: SourcePosition;
}

export class Pauses {
  readonly #pauses: Pause[] = [];
  readonly #lastCopyMs = new WeakMap<Target, number>();

  /** `keys` is the range of the source segment. */
  constructor(private readonly keys: HashRange) {}

  takeCopy(target: Target, after: SourcePosition | undefined, next: SourcePosition, nowMs: number): void {
    const quietMs = nowMs - (this.#lastCopyMs.get(target) ?? Number.NEGATIVE_INFINITY);
    this.#lastCopyMs.set(target, nowMs);
    // The queue leaves out what a floor has, so there can be batches between two copies.
    if (quietMs < PAUSE_MS || target.snapshot.floors !== undefined) return;
    this.#pauses.push({ range: intersection(target.range, this.keys), after, next });
    if (this.#pauses.length > MAX_PAUSES) this.#pauses.shift();
  }

  /** The first copy for these keys after a watermark, if it is known. */
  copyAfter(range: HashRange, watermark: SourcePosition | undefined): SourcePosition | undefined {
    const isAt = (after: SourcePosition | undefined): boolean => {
      return after === undefined || watermark === undefined
        ? after === watermark
        : comparePositions(after, watermark) === 0;
    };
    return this.#pauses.find((pause) => covers(pause.range, range) && isAt(pause.after))?.next;
  }
}
