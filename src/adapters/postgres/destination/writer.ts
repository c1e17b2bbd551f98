/**
 * Stores offers in as many transactions as they need. After a failure of `write`, lists are halved, and later they
 * double again. So a bad record ends up alone, after all records before it have committed.
 */
import { show } from '../../../modules/errors.js';
import type { SpanAnswer, SpanOffer } from '../../../modules/forwarding/index.js';
import type { Database, Failed, Rejected } from './database.js';
import { DivisionWatch } from './division-watch.js';
import { explained, isOfOneRow, isTooSlow, mayDependOnRecords, rejectionOf, textOf } from './failures.js';
import { ListSizes } from './list-sizes.js';
import type { Settings } from './options.js';
import { Parts } from './parts.js';

export class Writer<Item> {
  readonly #sizes: ListSizes;
  readonly #watch = new DivisionWatch();

  constructor(
    private readonly database: Pick<Database<Item>, 'transact'>,
    private readonly settings: Settings<Item>,
    private readonly clock: { now(): number },
  ) {
    this.#sizes = new ListSizes(settings.timeoutMs);
  }

  async store(offers: readonly SpanOffer<Item>[], lane: number): Promise<readonly SpanAnswer[]> {
    const sizes = this.#sizes;
    const parts = new Parts(offers, this.settings.positionOf);
    const shards = offers.filter(({ records }) => records.length > 0).map(({ source }) => source);
    let size = sizes.firstSize(shards);
    let rejected: Rejected<Item> | undefined;
    // So many of the next records include one that the server rejects. Writing them all would only fail again.
    let suspects = 0;
    // The failures since the last rejected record.
    let failures = 0;
    let lastCause: unknown;
    let hasWritten = false;
    while (!parts.isDone) {
      const part = parts.next(Math.min(size, sizes.limit));
      const outcome = await this.database.transact(part, lane, rejected);
      if (outcome.type === 'failed') {
        rejected = this.#takeFailure(outcome);
        failures = rejected === undefined ? failures + 1 : 0;
        lastCause = outcome.cause;
        suspects = rejected === undefined && isOfOneRow(outcome.cause) ? outcome.count : 0;
        if (rejected === undefined) size = Math.ceil(outcome.count / 2);
        continue;
      }
      parts.settle(part, outcome.answers);
      if (outcome.written > 0) {
        hasWritten = true;
        sizes.takeSuccess(outcome.written, outcome.elapsedMs);
        suspects -= outcome.written;
        size = suspects > 0 ? Math.ceil(suspects / 2) : Math.max(size, 2 * outcome.written);
      }
      rejected = undefined;
    }
    for (const shard of shards) sizes.unblock(shard);
    // A destination reaches `onError` only through a failed call. The retry finds that all records are stored.
    const report = hasWritten ? this.#watch.take(failures, lastCause, this.clock.now()) : undefined;
    if (report !== undefined) throw report;
    return parts.answers;
  }

  /** Returns the record for `onRejected`, or undefined if a shorter list may succeed. Otherwise it throws. */
  #takeFailure({ name, shard, first, count, cause }: Failed<Item>): Rejected<Item> | undefined {
    const { source, onRejected } = this.settings;
    if (name === 'write' && isTooSlow(cause)) this.#sizes.takeTimeout(count);
    if (name === 'write' && !mayDependOnRecords(cause)) throw explained(cause);
    if (count > 1) return undefined;
    const error = rejectionOf(cause);
    if (name === 'write' && onRejected !== undefined && error !== undefined) return { record: first, error };
    this.#sizes.block(shard);
    const where = source.describe?.(first) ?? `position ${source.positionOf(first)} of ${show(shard)}`;
    throw explained(new Error(`${name} has failed for the record at ${where}: ${textOf(cause)}`, { cause }));
  }
}
