import { Sequence } from '../../../platform/index.js';

/**
 * Lets the callers that wait at the same time share one call. That call begins after each of them has asked, so no caller gets a
 * result that is older than its request.
 */
export class FreshCall<Result> {
  private readonly calls = new Sequence();
  private waiting: Promise<Result> | undefined;

  constructor(private readonly call: () => Promise<Result>) {}

  next(): Promise<Result> {
    this.waiting ??= this.calls.run(() => {
      this.waiting = undefined;
      return this.call();
    });
    return this.waiting;
  }
}
