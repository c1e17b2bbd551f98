/**
 * Notes the first batch that waits in a segment without a reader, as during an outage after a start or a split. With a plain list,
 * only a batch that the loop has seen can show a deletion.
 */
import { isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { LoopRun } from './loop-run.js';
import { lacksFirst } from './progress.js';
import type { ProgressKeeper } from './progress-keeper.js';
import { readBatches } from './reads.js';
import type { Shared } from './shared.js';

/** The size of a read that follows a copy. No limit of memory counts these batches. */
const SCAN_BATCHES = 32;

export class Lookout<Data, Message> {
  /** A host that returns `deletedUpTo` needs no further look. */
  #state: 'idle' | 'reading' | 'needless' = 'idle';
  /** The last of the copies that follow the cursor. */
  #lastCopy: SourcePosition | undefined;

  constructor(
    readonly run: LoopRun,
    private readonly shared: Shared<Data, Message>,
    private readonly source: { readonly segment: Segment; readonly progress: ProgressKeeper<Data> },
  ) {}

  /** Reads once, unless a waiting batch is known. */
  look(): void {
    const { cursor, unconfirmed } = this.source.progress.current;
    if (this.#state !== 'idle' || isAfter(unconfirmed, cursor)) return;
    this.#state = 'reading';
    this.run.start(() => this.#read(cursor));
  }

  async #read(cursor: SourcePosition | undefined): Promise<void> {
    const { segment, progress } = this.source;
    const maxBatches = isAfter(this.#lastCopy, cursor) ? SCAN_BATCHES : 1;
    const read = { segment, after: later(cursor, this.#lastCopy), maxBatches, isPoll: true };
    const { batches, retention } = await readBatches(this.shared, this.run, read);
    this.#state = retention === undefined ? 'idle' : 'needless';
    if (retention !== undefined || this.run.isOver) return;

    const unconfirmed = batches.find(({ isCopy }) => !isCopy)?.position;
    if (unconfirmed === undefined) this.#lastCopy = batches.at(-1)?.position ?? this.#lastCopy;
    if (!isAfter(unconfirmed, progress.current.unconfirmed)) return;
    progress.update({ unconfirmed, ...(lacksFirst(progress.current) && { first: unconfirmed }) });
  }
}
