/** Keeps a receiver from working on the store of another cluster, to which that cluster would send its own messages again. */

import type { ClusterStore } from '../store.js';
import { checkOwner } from '../store-owner.js';

export class Ownership {
  /** The last check that has passed, or the first check while it is under way. */
  #known: Promise<void> | undefined;

  constructor(
    private readonly store: Pick<ClusterStore<unknown>, 'loadState'>,
    private readonly cluster: string,
  ) {}

  /** Costs a call of the store only until a check has passed. */
  known(): Promise<void> {
    this.#known ??= this.check();
    return this.#known;
  }

  async check(): Promise<void> {
    try {
      checkOwner(await this.#loadState(), this.cluster);
      this.#known = Promise.resolve();
    } catch (error) {
      this.#known = undefined;
      throw error;
    }
  }

  /** A host that throws at once must fail only after `known` has stored the promise. */
  async #loadState(): Promise<unknown> {
    return this.store.loadState();
  }
}
