/** The sending side: offers the parts of a batch to their segments, and repeats those that are not confirmed. */

import { checkFunctions, checkInteger, IsthmusError, show } from '../../../modules/errors.js';
import type { BatchAnswer, BatchOffer, SourceBatch } from '../contract/batch.js';
import { checkRecords, originOf, refuseData } from '../contract/checks.js';
import type { SegmentedStore } from '../contract/destination.js';
import { sharedLayout, type Targets, targetsOf } from '../placing/targets.js';
import { concealRecords } from '../running/conceal.js';
import { Confirmations } from './confirmations.js';
import { offersOf } from './offers.js';

/** The store to which batches are forwarded. `testForwardingStore` of `isthmus/testing` checks yours. */
export interface Destination<Item, Whole extends Iterable<Item> = readonly Item[]> extends SegmentedStore<Item> {
  /**
   * In one transaction: returns `sealed` if the segment is sealed or deleted, and otherwise does what `admitOffer` says. It
   * resolves only when the write is durable. The offers of one batch come at the same time.
   */
  store(offer: BatchOffer<Item, Whole>): Promise<BatchAnswer | 'sealed'>;
}

/** The result of forwarding one batch. */
export type Forwarded =
  /** The destination has each record once, from this call or an earlier one. The source may send its next batch. */
  | { readonly type: 'stored' }
  /**
   * A segment already has a later batch of this source, and takes this one for a repetition. For a source that reads again from an
   * old cursor, that is as good as `stored`. Any other source has broken the order or reused a name, and must be told.
   * Other segments may have stored their parts of the batch.
   */
  | { readonly type: 'overtaken' }
  /**
   * A segment has a batch with other keys, or with another number of records, at this position, and has stored nothing of this batch.
   * The source has reused a position, and must be told. Other segments may have stored their parts of the batch.
   */
  | { readonly type: 'conflict' }
  /**
   * Some records may be missing. Forward the same batch again after a pause, in any process, and no later one before that. Log `cause`: it
   * is an `IsthmusError` with the code `invalidState` if a restore or a failover has lost an earlier batch.
   */
  | { readonly type: 'interrupted'; readonly cause: unknown };

/** Forwards one numbered batch. `createForwarder` returns it. */
export type Forwarder<Item, Whole extends Iterable<Item> = readonly Item[]> = (
  batch: SourceBatch<Item, Whole>,
) => Promise<Forwarded>;

/** A forwarder has no clock, so it repeats at once, and only so often. */
const ATTEMPTS = 3;

/**
 * Returns a function that forwards one batch: verbatim if it fits into one segment, and otherwise divided. It tries up to three
 * times. A source must wait for the result before it sends its next batch; different sources need not wait for each other. The
 * function needs no state, so any process can repeat a batch. It rejects with `invalidArgument` or
 * `invalidLayout`.
 *
 * @example
 * ```ts
 * async function push(destination: Destination<string>) {
 *   const forward = createForwarder(destination);
 *   const result = await forward({ source: 'till-7', position: 0, records: ['anna', 'ben'] });
 *   if (result.type === 'interrupted') console.error('send it again', result.cause);
 * }
 * ```
 */
export function createForwarder<Item, Whole extends Iterable<Item> = readonly Item[]>(
  destination: Destination<Item, Whole>,
): Forwarder<Item, Whole> {
  checkFunctions('destination', destination, 'hashOf', 'layout', 'store');
  const readLayout = sharedLayout(destination);
  const hashOf = (record: Item) => destination.hashOf(record);
  let known: Targets | undefined;
  /** The positions that are being forwarded, by source. */
  const running = new Map<string, number[]>();
  const confirmations = new Confirmations();

  async function deliver(batch: SourceBatch<Item, Whole | readonly Item[]>): Promise<Forwarded> {
    const confirmed = new Set<number>();
    let isOvertaken = false;
    let refusal: Forwarded | undefined;
    let cause: unknown;
    let tried: Targets | undefined;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      cause = undefined;
      // Another batch may have read a newer layout meanwhile. If none can be read, the old one still serves healthy segments.
      if (known === tried) {
        const [layout] = await Promise.allSettled([readLayout()]);
        if (layout.status === 'rejected') cause = layout.reason;
        else if (known === tried) known = targetsOf(layout.value);
      }
      if (known === undefined) continue;
      tried = known;
      // The number of a partition means other keys after partitions were added, so only ranges can be left out.
      if (known.partitions !== undefined) confirmed.clear();
      const offers = offersOf(batch, known, hashOf)
        .filter(({ segmentId }) => !confirmed.has(segmentId))
        .map((offer) => ({ ...offer, previous: confirmations.before(offer) }));
      const results = await Promise.allSettled(offers.map(async (offer) => destination.store(offer)));
      for (const [i, result] of results.entries()) {
        if (result.status === 'rejected') {
          cause = result.reason;
          continue;
        }
        const offer = offers[i] as BatchOffer<Item, Whole>;
        const answer = checkAnswer(result.value);
        confirmations.take(offer, answer);
        if (answer === 'sealed') cause ??= new Error(`segment ${offer.segmentId} is sealed`);
        // A loss is reported only once, and a retry meets a conflict again. So the loss comes first.
        else if (answer === 'restored') refusal = { type: 'interrupted', cause: lossBefore(offer) };
        else if (answer === 'conflict') refusal ??= { type: 'conflict' };
        else confirmed.add(offer.segmentId);
        isOvertaken ||= answer === 'overtaken';
      }
      if (refusal !== undefined) return refusal;
      if (offers.every(({ segmentId }) => confirmed.has(segmentId)))
        return { type: isOvertaken ? 'overtaken' : 'stored' };
    }
    concealRecords(cause);
    return { type: 'interrupted', cause };
  }

  return async (batch) => {
    const { source, sourceRange, sourcePartitions } = originOf(batch);
    const position = checkInteger('position', batch.position);
    checkRecords(batch.records);
    const records = Array.isArray(batch.records) ? (batch.records.slice() as Item[]) : batch.records;
    if (Array.isArray(records) && records.length === 0) return { type: 'stored' };
    const positions = running.get(source) ?? [];
    const earlier = positions.find((other) => other < position);
    if (earlier !== undefined) {
      const rule = `batch ${position} must wait for its result`;
      return { type: 'interrupted', cause: new Error(`batch ${earlier} of ${show(source)} is under way: ${rule}`) };
    }
    positions.push(position);
    running.set(source, positions);
    try {
      return await deliver({ source, position, records, sourceRange, sourcePartitions });
    } finally {
      positions.splice(positions.indexOf(position), 1);
      if (positions.length === 0) running.delete(source);
    }
  };
}

function lossBefore({ segmentId, source, previous, position }: BatchOffer<unknown, Iterable<unknown>>): IsthmusError {
  const problem = `segment ${segmentId} has lost the confirmed batch ${previous} of ${show(source)} in a restore or a failover`;
  const remedy = `If the client still has its earlier batches, send them again in their order. Then retry batch ${position}`;
  // A segment that has not noticed the restore has already stored its part of this batch, and drops each earlier batch.
  const limit = 'If a batch then gets `overtaken`, send those of its records that the store lacks under a new source';
  return new IsthmusError('invalidState', `${problem}, and perhaps other batches. ${remedy}. ${limit}`);
}

function checkAnswer(answer: BatchAnswer | 'sealed'): BatchAnswer | 'sealed' {
  if (['stored', 'overtaken', 'conflict', 'restored', 'sealed'].includes(answer)) return answer;
  return refuseData('the result of destination.store', answer, 'must be `sealed`, or the `answer` of admitOffer');
}
