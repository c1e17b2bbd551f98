/**
 * Finds out whether the source has lost batches of one segment. It only reports, and never holds up a copy: if positions never
 * return, a restored source needs no other care. A restore removes the last batches, whereas retention removes the first ones.
 */
import { formatSourcePosition, isAfter, isSameEntry, type SourcePosition } from '../../entry/index.js';
import type { Segment } from '../../layout/index.js';
import { Changes } from '../../tasks/index.js';
import { batchOf, somewhereBefore } from './evidence.js';
import type { ProgressKeeper } from './progress-keeper.js';
import { readBatches } from './reads.js';
import type { Run } from './run.js';
import type { Shared } from './shared.js';

/** A watch whose reads hang or lag drops further positions. */
const MAX_WAITING = 100;
const SCAN_BATCHES = 32;

/** The positions that the source has lost. No new batch may get one of them. */
interface Hole {
  readonly after: SourcePosition | undefined;
  readonly upTo: SourcePosition;
}

export class SourceWatch<Data, Message> {
  readonly #changes = new Changes();
  /** The positions to look for. */
  readonly #waiting: SourcePosition[] = [];
  /** The last batch that is known to have existed. */
  #last: SourcePosition | undefined;
  #lastAskedMs: number | undefined;
  #reportedUpTo: SourcePosition | undefined;
  /** It is kept until a batch after it appears. */
  #hole: Hole | undefined;

  constructor(
    readonly run: Run,
    private readonly shared: Shared<Data, Message>,
    private readonly source: { readonly segment: Segment; readonly progress: ProgressKeeper<Data> },
  ) {
    run.start(() => this.#keepWatching());
  }

  /** Takes the last copy that the destination shows at a start. The source may have been restored while no loop was running. */
  takeCopy(position: SourcePosition): void {
    if (!isAfter(batchOf(position), this.#last)) return;
    this.#last = batchOf(position);
    this.check();
  }

  /**
   * Takes the last position of a read. A failover between two reads shows only in the last batch of the earlier read. A failover
   * takes longer than a tick, so one search in each tick is enough.
   */
  takeRead(position: SourcePosition): void {
    if (!isAfter(position, this.#last)) return;
    if (this.#lastAskedMs !== this.run.nowMs && this.#last !== undefined) {
      this.#lastAskedMs = this.run.nowMs;
      this.check();
    }
    this.#last = position;
  }

  /** Looks for the last batch. */
  check(): void {
    const last = this.#last;
    if (last === undefined || this.#waiting.at(-1) === last || this.#waiting.length >= MAX_WAITING) return;
    this.#waiting.push(last);
    this.#changes.notify();
  }

  async #keepWatching(): Promise<void> {
    for (;;) {
      await this.#changes.until(() => this.#waiting.length > 0);
      const position = this.#waiting.shift() as SourcePosition;
      if (this.#hole !== undefined) await this.#checkHole(this.#hole);
      if (isAfter(position, this.#reportedUpTo)) await this.#lookFor(position);
    }
  }

  async #lookFor(position: SourcePosition): Promise<void> {
    const { progress } = this.source;
    const savedBefore = progress.saved.cursor;
    const found = await this.#scan(somewhereBefore(position), position);
    if (found !== undefined && isSameEntry(found, position)) return;

    // A host may delete the batches up to its cursor. That explains the gap only if all earlier batches are gone too.
    const { cursor: stored } = await progress.load(this.run);
    const isJustConfirmed = isAfter(position, savedBefore) && !isAfter(position, progress.current.cursor);
    const [first] = await this.#read(undefined, 1);
    const hasEarlier = first !== undefined && isAfter(position, first);
    if (!hasEarlier && (isJustConfirmed || !isAfter(position, stored))) return;

    const upTo = formatSourcePosition(position);
    const problem = `the source no longer has the batch ${upTo}: its store was restored or has failed over, or has deleted it too early`;
    this.run.report('sourceRestored', problem, { upTo });
    this.#reportedUpTo = position;
    const end = await this.#scan(isAfter(position, stored) ? stored : undefined, position);
    this.#hole = isAfter(position, end) ? { after: end, upTo: position } : undefined;
  }

  async #checkHole(hole: Hole): Promise<void> {
    const [next] = await this.#read(hole.after, 1);
    if (next === undefined) return;
    this.#hole = undefined;
    if (isAfter(next, hole.upTo)) return;
    const after = hole.after && formatSourcePosition(hole.after);
    const upTo = formatSourcePosition(hole.upTo);
    const found = `a new batch has the position ${formatSourcePosition(next)}, but the source had reached ${upTo} before its restore`;
    const advice = `New batches up to ${upTo} are not copied: produce their messages again, and begin each position with the time of its write`;
    this.run.report('reusedPositions', `${found}. ${advice}`, { after, upTo });
  }

  /** Returns the first position that reaches `goal`. If the segment ends before that, it returns the last position that it has seen. */
  async #scan(from: SourcePosition | undefined, goal: SourcePosition): Promise<SourcePosition | undefined> {
    let last = from;
    for (let maxBatches = 1; ; maxBatches = SCAN_BATCHES) {
      const positions = await this.#read(last, maxBatches);
      const reached = positions.find((position) => !isAfter(goal, position));
      if (reached !== undefined || positions.length === 0) return reached ?? last;
      last = positions.at(-1);
    }
  }

  async #read(after: SourcePosition | undefined, maxBatches: number): Promise<SourcePosition[]> {
    const batches = await readBatches(this.shared, this.run, { segment: this.source.segment, after, maxBatches });
    return batches.map(({ position }) => position);
  }
}
