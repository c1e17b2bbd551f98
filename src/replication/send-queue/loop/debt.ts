/** Pays the budget for the re-batching of one segment. The cost is known only after decoding, so a segment pays afterwards. */

import type { LoopRun } from './loop-run.js';
import type { RebatchBudget, RebatchCost } from './ports.js';

export class Debt {
  /** The request that the budget has not granted yet. */
  #open: object | undefined;

  /** `run` is a job of the debt alone. */
  constructor(
    private readonly budget: RebatchBudget | undefined,
    private readonly run: LoopRun,
    private readonly onPaid: () => void,
  ) {}

  /** True until the budget has allowed the last batch. */
  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** The text of the report, while the budget fails. */
  get failure(): string | undefined {
    return this.run.failure?.message;
  }

  pay(cost: RebatchCost): void {
    const { budget, run } = this;
    if (budget === undefined) return;
    const request = {};
    this.#open = request;
    const onGranted = (): void => {
      // A second grant must not pay for a later batch.
      if (this.#open !== request) return;
      this.#release();
      this.onPaid();
    };
    const acquire = async () => (this.#open === request ? budget.acquire(this, cost, onGranted) : undefined);
    run.start(() => run.ask('budget.acquire', acquire));
  }

  close(): void {
    if (this.isOpen) this.#release();
    this.run.end();
  }

  #release(): void {
    this.#open = undefined;
    try {
      this.budget?.release(this);
    } catch (cause) {
      // Nothing waits for a release, so its failure does not last.
      this.run.job().report('callFailed', 'budget.release has failed', { cause });
    }
  }
}
