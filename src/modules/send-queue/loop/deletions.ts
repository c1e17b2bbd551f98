/** Reports the batches of one segment that the source has deleted before their copy. A report precedes the copies of later batches. */
import { isAfter, later, type SourcePosition } from '../../entry/index.js';
import { TICK_MS } from '../../tasks/index.js';
import { highestOf, justBefore, textOf } from './evidence.js';
import { copiedUpTo } from './losses.js';
import { hasNoBatch, type Progress, releasedBy } from './progress.js';
import { type ReadResult, readBatches } from './reads.js';
import type { Run } from './run.js';
import type { Shared } from './shared.js';
import type { SourceSegment } from './source-segment.js';

/** Retention can be close behind the reader. For so long after a loss, a further loss is reported without asking the destination. */
const CHASE_MS = 5_000;
const ADVICE = 'Compare the clusters, and produce the missing messages again. Delete no batch after deletableUpTo';

/** A read of the batches to copy. */
export interface InspectedRead<Data> extends ReadResult<Data> {
  readonly after: SourcePosition | undefined;
}

/** What the stored progress and the destination show, which can be more than this loop has sent. */
interface Copied {
  readonly stored: Progress;
  /** The destination has each batch up to here. */
  readonly all: SourcePosition | undefined;
  /** It has no batch after this position. */
  readonly some: SourcePosition | undefined;
}

export class Deletions<Data, Message> {
  /** The deletions up to here are reported, or have done no harm. */
  #judgedUpTo: SourcePosition | undefined;
  #lastLoss: { readonly copied: Copied; readonly atMs: number } | undefined;

  constructor(
    private readonly shared: Shared<Data, Message>,
    private readonly source: SourceSegment<Data, Message>,
  ) {}

  /** After the destination has lost copies, an old deletion can do harm. */
  judgeAgainAfter(position: SourcePosition | undefined): void {
    this.#judgedUpTo = position;
    this.#lastLoss = undefined;
  }

  async inspect(run: Run, read: InspectedRead<Data>): Promise<void> {
    if (read.retention !== undefined) await this.#inspectNamed(run, read.after, read.retention.deletedUpTo);
    else await this.#inspectUnnamed(run, read);
  }

  async #inspectNamed(run: Run, after: SourcePosition | undefined, upTo: SourcePosition | undefined): Promise<void> {
    const known = later(after, this.#judgedUpTo);
    if (!isAfter(upTo, known)) return;
    const copied = await this.#copied(run, ({ all }) => isAfter(upTo, all));
    if (isAfter(upTo, copied.all)) {
      const problem = isAfter(upTo, copied.some)
        ? 'before the destination had them all. Some messages are missing'
        : 'and the destination is not known to have them all. Some messages can be missing';
      this.#report(run, later(known, copied.all), upTo, problem);
    }
    this.#judgedUpTo = later(upTo, copied.all);
  }

  /** Positions may have gaps. So a deletion shows only if a batch that the loop has seen is gone, with all earlier batches. */
  async #inspectUnnamed(run: Run, { after, batches }: InspectedRead<Data>): Promise<void> {
    const { segment, progress, watch } = this.source;
    const { settings } = this.shared;
    const seen = later(after, later(progress.current.first, progress.current.unconfirmed));
    const isExplained = (by: Progress): boolean => !isAfter(seen, later(this.#judgedUpTo, releasedBy(by, settings)));
    if (seen === undefined || isExplained(progress.saved)) return;
    if (batches.some(({ position }) => !isAfter(position, seen))) return;
    const [oldest] = (await readBatches(this.shared, run, { segment, after: undefined, maxBatches: 1 })).batches;
    if (oldest !== undefined && !isAfter(oldest.position, seen)) return;

    const next = batches[0] ?? oldest;
    const upTo = next && justBefore(next.position);
    const isLoss = ({ stored, all }: Copied): boolean => {
      const isRestored = hasNoBatch(stored) || watch.hasReported(seen);
      return !isRestored && !isExplained(stored) && (upTo === undefined || isAfter(upTo, later(after, all)));
    };
    const copied = await this.#copied(run, isLoss);
    if (isLoss(copied)) {
      const found = `if it had any: ${textOf(seen)} is gone before the loop has released it. Some messages can be missing`;
      this.#report(run, later(after, copied.all), upTo, `${found}. For an exact report, let read return deletedUpTo`);
    }
    this.#judgedUpTo = upTo ?? seen;
  }

  async #copied(run: Run, isLoss: (copied: Copied) => boolean): Promise<Copied> {
    if (this.#lastLoss !== undefined && run.nowMs < this.#lastLoss.atMs + CHASE_MS) return this.#lastLoss.copied;
    let copied = await this.#ask(run);
    if (isLoss(copied)) {
      // One view can miss windows during a layout change of the destination.
      await run.sleep(TICK_MS);
      copied = await this.#ask(run);
    }
    run.failure = undefined;
    if (isLoss(copied)) this.#lastLoss = { copied, atMs: run.nowMs };
    return copied;
  }

  async #ask(run: Run): Promise<Copied> {
    const { segment, producer, progress } = this.source;
    const stored = await progress.refresh(run);
    const { view } = await this.source.compare(run);
    const shown = view.evidenceOf(producer, segment.range);
    const all = copiedUpTo(shown, segment.range, [stored, stored.lasting, progress.current.lasting]);
    return { stored, all, some: highestOf(shown) };
  }

  #report(run: Run, after: SourcePosition | undefined, upTo: SourcePosition | undefined, problem: string): void {
    const span = { after: textOf(after), upTo: textOf(upTo) };
    const from = span.after === undefined ? '' : ` after ${span.after}`;
    const to = span.upTo === undefined ? '' : ` up to ${span.upTo}`;
    run.report('trimmed', `the source has deleted the batches${from}${to}, ${problem}. ${ADVICE}`, span);
  }
}
