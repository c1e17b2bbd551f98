/** Counts the calls of a store that are under way, so that `close` can wait for them. */
import { IsthmusError } from '../../modules/errors.js';

export class OpenCalls {
  #count = 0;
  /** Set by `close`. */
  #idle: PromiseWithResolvers<void> | undefined;

  /** Rejects after `close`. */
  async run<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#idle !== undefined) throw new IsthmusError('invalidOperation', 'the store is closed');
    return this.follow(call);
  }

  /** For work that a call under way has caused. It also runs after `close`. */
  async follow<Result>(call: () => Promise<Result>): Promise<Result> {
    this.#count++;
    try {
      return await call();
    } finally {
      if (--this.#count === 0) this.#idle?.resolve();
    }
  }

  close(): Promise<void> {
    this.#idle ??= Promise.withResolvers();
    if (this.#count === 0) this.#idle.resolve();
    return this.#idle.promise;
  }
}
