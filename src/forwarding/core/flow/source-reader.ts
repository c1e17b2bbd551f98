/** The reads of one source: within the budget, and never two at once. */

import { checkInteger } from '../../../modules/errors.js';
import type { Changes } from '../../../modules/tasks/index.js';
import { checkRecords } from '../contract/checks.js';
import type { LogRead } from '../contract/log.js';
import { checkPosition } from '../contract/span.js';
import type { ForwardingRun } from '../running/forwarding-run.js';
import type { Source } from '../running/source.js';
import type { Budget, Share } from './budget.js';

/** The reads under way, by source. A read outlives its run, because only the host can cancel it. */
export type Reads = Map<string, { readonly run: ForwardingRun; readonly done: Promise<unknown> }>;

export class SourceReader<Item, Whole extends Iterable<Item>> {
  readonly #share: Share;
  /** Resolves when the latest call of `read` has ended. */
  #reading: Promise<void> | undefined;
  /** The read that has arrived, and is not yet in a pipeline. */
  #unsent: { readonly after: bigint; readonly read: LogRead<Item, Whole> } | undefined;
  /** The end of the log, once the destination has all its records. The source may then delete the log, so it is not asked again. */
  #endsAt: bigint | undefined;

  constructor(
    private readonly run: ForwardingRun,
    private readonly source: Source<Item, Whole>,
    private readonly budget: Budget,
    private readonly reads: Reads,
    private readonly changes: Changes,
  ) {
    this.#share = budget.join(() => changes.notify());
  }

  get exceedsMaxBytes(): boolean {
    return this.#share.lastRead?.wasTooLarge === true;
  }

  /** True if its reads are larger than their grants while another shard waits for memory. */
  get blocksOthers(): boolean {
    return this.exceedsMaxBytes && this.budget.hasOtherWaiter(this.#share);
  }

  get waitsForMemory(): boolean {
    return this.#share.isAsking;
  }

  /**
   * Returns the read after this position, and keeps it until `handOver` or `release`. Returns undefined if the caller gives up while it
   * waits for the budget.
   */
  async peek(
    after: bigint,
    givesUp: () => boolean = () => false,
  ): Promise<LogRead<Item, Whole> | 'trimmed' | undefined> {
    const share = this.#share;
    if (this.#unsent?.after === after) return this.#unsent.read;
    if (this.#unsent !== undefined) this.release();
    if (after === this.#endsAt) return { records: [], bytes: 0, ended: true };
    this.budget.ask(share);
    await this.changes.until(() => givesUp() || share.grant !== undefined);
    if (givesUp() || share.grant === undefined) {
      this.budget.cancel(share);
      return undefined;
    }
    const read = await this.#read(after, Math.max(1, share.grant.bytes));
    if (read === 'trimmed') {
      this.budget.cancel(share);
      return read;
    }
    checkRecords(read?.records);
    this.budget.endRead(share, checkInteger('bytes of a read', read.bytes));
    this.#unsent = { after, read };
    return read;
  }

  /** Sets the bytes of the reads in the pipeline. */
  hold(bytes: number): void {
    this.budget.hold(this.#share, bytes + (this.#unsent?.read.bytes ?? 0));
  }

  /** Takes the news that the last read is in the pipeline, which now has so many bytes. */
  handOver(bytes: number): void {
    this.#unsent = undefined;
    this.hold(bytes);
  }

  /** Gives up all reads. Call it only while no pipeline has any. */
  release(): void {
    this.handOver(0);
  }

  endAt(position: bigint): void {
    this.#endsAt = position;
  }

  /** Returns undefined if the log has no `firstPosition`. */
  async firstPosition(): Promise<bigint | undefined> {
    const { log } = this.source;
    if (log.firstPosition === undefined) return undefined;
    return checkPosition('firstPosition', await this.run.insist('firstPosition', () => log.firstPosition?.()), 0);
  }

  /** Gives up its share. Resolves when its read under way has ended. */
  async close(): Promise<void> {
    this.#unsent = undefined;
    this.budget.leave(this.#share);
    await this.#reading;
  }

  async #read(after: bigint, maxBytes: number): Promise<LogRead<Item, Whole> | 'trimmed'> {
    const { run, reads } = this;
    const name = this.source.origin.source;
    // A reader that seeks and then polls would give the next records to the read of a run that discards them.
    const previous = reads.get(name);
    if (previous?.run.isOver) await run.call('read', () => previous.done);
    const forget = (): void => {
      if (reads.get(name)?.run === run) reads.delete(name);
    };
    const work = (): Promise<LogRead<Item, Whole> | 'trimmed'> => {
      const result = Promise.resolve(this.source.read(after, maxBytes));
      this.#reading = result.then(forget, forget);
      reads.set(name, { run, done: this.#reading });
      return result;
    };
    return run.insist('read', work, { after });
  }
}
