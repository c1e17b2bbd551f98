/** The reads of one source: within the budget, and never two at once. */

import type { LogRead } from '../contract/log.js';
import { checkPosition } from '../contract/span.js';
import type { Budget, Share } from '../flow/budget.js';
import type { Run } from '../running/run.js';
import type { Source } from '../running/source.js';

/** The reads under way, by source. A read outlives its run, because only the host can cancel it. */
export type Reads = Map<string, { readonly run: Run; readonly done: Promise<unknown> }>;

export class Reader<Item, Whole extends Iterable<Item>> {
  readonly #share: Share;
  #done: Promise<unknown> | undefined;

  constructor(
    private readonly run: Run,
    private readonly source: Source<Item, Whole>,
    private readonly budget: Budget,
    private readonly reads: Reads,
    onGrant: () => void,
  ) {
    this.#share = budget.join(onGrant);
  }

  get mayRead(): boolean {
    return this.#share.grant !== undefined;
  }

  /** Asks the budget for a read, unless one is granted. */
  ask(): void {
    if (!this.mayRead) this.budget.ask(this.#share);
  }

  /** Sets the bytes of the unconfirmed reads. */
  hold(bytes: number): void {
    this.budget.hold(this.#share, bytes);
  }

  /** Uses the grant. It counts the read as held, until the next call of `hold`. */
  async read(after: bigint): Promise<LogRead<Item, Whole> | 'trimmed'> {
    const { run, reads } = this;
    const share = this.#share;
    const name = this.source.origin.source;
    // A reader that seeks and then polls would give the next records to the read of a run that discards them.
    const earlier = reads.get(name);
    if (earlier?.run.isOver) await run.call('read', () => earlier.done);
    const work = () => {
      const result = Promise.resolve(this.source.read(after, share.grant?.maxBytes ?? 1));
      const forget = () => reads.get(name)?.run === run && reads.delete(name);
      this.#done = result.then(forget, forget);
      reads.set(name, { run, done: this.#done });
      return result;
    };
    const read = await run.insist('read', work, { after });
    const bytes = read !== 'trimmed' && Number.isSafeInteger(read?.bytes) ? read.bytes : 0;
    this.budget.release(share, bytes);
    this.hold(share.held + bytes);
    return read;
  }

  /** Returns undefined if the log does not tell it. */
  async lastPosition(): Promise<bigint | undefined> {
    const { log } = this.source;
    if (log.lastPosition === undefined) return undefined;
    return checkPosition('lastPosition', await this.run.insist('lastPosition', () => log.lastPosition?.()));
  }

  /** Gives up its share. Resolves when the read under way has ended. */
  async close(): Promise<void> {
    this.budget.leave(this.#share);
    await this.#done;
  }
}
