/** Finds, stores and reports the batches of one segment that the cursor has passed although the destination lacks them. */
import { earliest, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { dropsIn, openHoleIn, withDrops } from './drops.js';
import { textOf } from './evidence.js';
import { liesIn } from './exclusions.js';
import type { LoopRun } from './loop-run.js';
import type { PositionSpan, Progress } from './progress.js';
import type { ReadBatch, ReadResult } from './reads.js';

export const SCAN_BATCHES = 32;
/** One failover can leave a copy that this process has never read. So many in quick succession come from a second store. */
const SECOND_STORE = { strays: 3, withinMs: 60_000 };

/** The copies that the destination has shown in quick succession, although the source lacks their batches and no loop has read them. */
export interface Strays {
  readonly count: number;
  readonly lastAtMs: number;
}

interface WatchedSegment<Data> {
  readonly progress: { readonly current: Progress; update(change: Partial<Progress>): void };
  readonly storeLife: string | undefined;
  read(after: SourcePosition | undefined, maxBatches: number): Promise<ReadResult<Data>>;
}

export class DropWatch<Data> {
  #strays: Strays | undefined;

  constructor(
    private readonly run: LoopRun,
    private readonly source: WatchedSegment<Data>,
    strays: Strays | undefined,
  ) {
    this.#strays = strays;
  }

  get strays(): Strays | undefined {
    return this.#strays;
  }

  /** A batch of another life has another key, so it can have any position. But only a store that names its life gets a new loop for it. */
  isOfThisLife({ isCopy, life }: ReadBatch<Data>): boolean {
    return !isCopy && (life === this.source.progress.current.life || this.source.storeLife === undefined);
  }

  /** Reads the batches that were written into the hole since the last call. */
  async checkHole(): Promise<void> {
    const { progress } = this.source;
    for (let maxBatches = 1; ; maxBatches = SCAN_BATCHES) {
      const hole = openHoleIn(progress.current);
      if (hole === undefined) return;
      const { batches } = await this.source.read(hole.end, maxBatches);
      if (batches.length === 0) return;
      // A copy there is no loss. A further failover can have brought it back, and a host does not name the copies that it deletes.
      const own = batches.filter((batch) => this.isOfThisLife(batch) && !isAfter(batch.position, hole.upTo));
      for (const { position } of own) this.takeReuse(position, hole);
      progress.update({ hole: { ...hole, end: earliest(batches.at(-1)?.position, hole.upTo) } });
    }
  }

  /** Takes a new batch in a hole. The earlier batches of that hole can be new too. */
  takeReuse(position: SourcePosition, { after, upTo }: PositionSpan): void {
    const { progress } = this.source;
    const { hole } = progress.current;
    const isReported = !isAfter(upTo, hole?.upTo) && isAfter(dropsIn(progress.current)?.upTo, after);
    progress.update({
      ...withDrops(progress.current, { after, upTo: position }),
      hole: { after, upTo, end: position },
    });
    if (isReported) return;
    const span = { after: textOf(after), upTo: textOf(upTo) };
    const found = `a new batch has the position ${textOf(position)}, but the source had reached ${span.upTo} before its restore`;
    const advice = `Produce all messages again that were written since the restore, up to ${span.upTo}, and take each position from nextPosition`;
    this.run.report('reusedPositions', `${found}, so the batch is not copied. ${advice}`, span);
  }

  /** Takes the hole of a copy that no loop of this process has read. `before` is the hole that it replaces. */
  async takeStray(hole: PositionSpan, before: PositionSpan | undefined): Promise<void> {
    const { nowMs } = this.run;
    const recent = this.#strays !== undefined && nowMs - this.#strays.lastAtMs < SECOND_STORE.withinMs;
    const count = recent ? (this.#strays?.count ?? 0) + 1 : 1;
    this.#strays = { count, lastAtMs: nowMs };
    if (count < SECOND_STORE.strays) return;
    const upTo = await this.#lastOwnIn({ ...hole, after: later(hole.after, before?.upTo) });
    if (upTo === undefined) return;
    const found =
      'the destination keeps getting batches that this store never had, so another store sends under the same name';
    const advice = 'Stop the store that is a copy, compare the clusters, and produce the missing messages again';
    this.#takeDrops(
      { after: hole.after, upTo },
      'reusedPositions',
      `${found}. Some messages can be missing. ${advice}`,
    );
  }

  /** The second starting point of a destination excludes the batches that were written since its first join. */
  async checkStart(owedAfter: SourcePosition): Promise<void> {
    const { startAfter, dropped } = this.source.progress.current;
    if (startAfter === undefined || dropped !== undefined) return;
    const upTo = await this.#lastOwnIn({ after: owedAfter, upTo: startAfter });
    if (upTo === undefined) return;
    const found =
      'a restore of the source has undone the join of the destination, which has joined again at the latest message';
    const harm = `It lacks the batches after ${textOf(owedAfter)} up to ${textOf(upTo)}. Produce those messages again`;
    this.#takeDrops({ after: owedAfter, upTo }, 'trimmed', `${found}. ${harm}`);
  }

  #takeDrops(span: PositionSpan, code: 'reusedPositions' | 'trimmed', problem: string): void {
    const { progress } = this.source;
    const isReported = dropsIn(progress.current) !== undefined;
    progress.update(withDrops(progress.current, span));
    if (!isReported) this.run.report(code, problem, { after: textOf(span.after), upTo: textOf(span.upTo) });
  }

  async #lastOwnIn(span: PositionSpan): Promise<SourcePosition | undefined> {
    let last: SourcePosition | undefined;
    for (let { after } = span; isAfter(span.upTo, after);) {
      const { batches } = await this.source.read(after, SCAN_BATCHES);
      if (batches.length === 0) break;
      last = batches.findLast(({ isCopy, position }) => !isCopy && liesIn(position, span))?.position ?? last;
      after = batches.at(-1)?.position;
    }
    return last;
  }
}
