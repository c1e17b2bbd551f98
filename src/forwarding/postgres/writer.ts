/**
 * Stores offers in as many transactions as they need. After a failure of `write`, lists are halved, and later they
 * double again. So a bad record ends up alone, after all records before it have committed.
 *
 * A failure that is not typical of records may fail each record, as a missing table does. So a probe comes before the
 * halving: it writes the first record alone. If the probe fails too, the call ends after two writes.
 */
import { show } from '../../modules/errors.js';
import type { SpanAnswer, SpanOffer } from '../core/index.js';
import type { Database, Failed, Rejected } from './database.js';
import { DivisionWatch } from './division-watch.js';
import {
  explained,
  explainedIn,
  isOfOneRow,
  isTooSlow,
  isTypicalOfRecords,
  isTypicalOfStatement,
  mayDependOnRecords,
  rejectionOf,
} from './failures.js';
import { ListSizes } from './list-sizes.js';
import { OfferParts } from './offer-parts.js';
import type { Settings } from './options.js';

export class Writer<Item> {
  readonly #sizes: ListSizes;
  readonly #watch = new DivisionWatch();
  /** The shards whose next record has failed although `write` has taken other records of the same failed list. */
  readonly #singledOut = new Set<string>();

  constructor(
    private readonly database: Pick<Database<Item>, 'transact'>,
    private readonly settings: Settings<Item>,
    private readonly clock: { now(): number },
  ) {
    this.#sizes = new ListSizes(settings.timeoutMs);
  }

  async store(offers: readonly SpanOffer<Item>[], lane: number): Promise<readonly SpanAnswer[]> {
    const sizes = this.#sizes;
    const parts = new OfferParts(offers, this.settings.positionOf);
    const shards = offers.filter(({ records }) => records.length > 0).map(({ source }) => source);
    let size = sizes.firstSize(shards);
    let rejected: Rejected<Item> | undefined;
    // So many of the next records include one that the server rejects. Writing them all would only fail again.
    let suspects = 0;
    // The failures since the last rejected record.
    let failures = 0;
    let lastCause: unknown;
    let hasWritten = false;
    let hasPartPassed = false;
    let probe: 'unused' | 'due' | 'done' = 'unused';
    while (!parts.isDone) {
      const part = parts.next(probe === 'due' ? 1 : Math.min(size, sizes.limit));
      const outcome = await this.database.transact(part, lane, rejected);
      if (outcome.type === 'failed') {
        if (probe === 'due' && isTypicalOfRecords(outcome.cause)) {
          // The record may fail only because it is alone, as a child does without its parent. The list decides.
          probe = 'done';
          continue;
        }
        rejected = this.#takeFailure(outcome, hasPartPassed);
        failures = rejected === undefined ? failures + 1 : 0;
        lastCause = outcome.cause;
        suspects = rejected === undefined && isOfOneRow(outcome.cause) ? outcome.count : 0;
        if (probe === 'unused' && !isTypicalOfRecords(outcome.cause)) probe = 'due';
        else if (rejected === undefined) size = Math.ceil(outcome.count / 2);
        continue;
      }
      parts.settle(part, outcome.answers);
      if (outcome.written > 0) {
        hasWritten = true;
        hasPartPassed = lastCause !== undefined;
        if (probe === 'due') probe = 'done';
        sizes.takeSuccess(outcome.written, outcome.elapsedMs, outcome.serverTimeoutMs);
        suspects -= outcome.written;
        size = suspects > 0 ? Math.ceil(suspects / 2) : Math.max(size, 2 * outcome.written);
      }
      rejected = undefined;
    }
    for (const shard of shards) {
      sizes.unblock(shard);
      this.#singledOut.delete(shard);
    }
    // A destination reaches `onError` only through a failed call. The retry finds that all records are stored.
    const report = hasWritten ? this.#watch.take(failures, lastCause, this.clock.now()) : undefined;
    if (report !== undefined) throw report;
    return parts.answers;
  }

  /** Returns the record for `onRejected`, or undefined if a shorter list may succeed. Otherwise it throws. */
  #takeFailure({ name, shard, first, count, cause }: Failed<Item>, hasPartPassed: boolean): Rejected<Item> | undefined {
    const { source, onRejected } = this.settings;
    if (name === 'write' && isTooSlow(cause)) this.#sizes.takeTimeout(count);
    if (name === 'write' && !mayDependOnRecords(cause)) throw explained(cause);
    if (count > 1) return undefined;
    const error = rejectionOf(cause);
    if (name === 'write' && onRejected !== undefined && error !== undefined) return { record: first, error };
    // After any other failure, each retry begins with the whole list, which passes as soon as the cause is fixed.
    if (name === 'onRejected' || isTypicalOfRecords(cause)) this.#sizes.block(shard);
    if (hasPartPassed) this.#singledOut.add(shard);
    // A missing table must not blame a good record, and must give the same report for all shards.
    if (name === 'write' && isTypicalOfStatement(cause) && !this.#singledOut.has(shard)) throw explained(cause);
    const where = source.describe?.(first) ?? `position ${source.positionOf(first)} of ${show(shard)}`;
    throw explainedIn(`${name} has failed for the record at ${where}`, cause);
  }
}
