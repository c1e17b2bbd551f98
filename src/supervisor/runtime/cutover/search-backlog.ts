/** Lets a broker deliver as much of a backlog as is needed to know its acknowledgements. */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { BacklogSearch, type DeliveredEntry, type PositionRanges } from '../../core/subscriptions/index.js';
import type { OpenBacklog } from '../../ports/private/index.js';

export interface SearchOptions {
  readonly ledgers: readonly SourcePosition[];
  /** The size of the backlog after the ledgers were listed, and a call for its present size. */
  readonly backlog: number;
  readonly count: () => Promise<number | undefined>;
  /** Only a source has to prove its acknowledgements, and to show those of single messages. */
  readonly isSource: boolean;
  readonly readsAll: boolean;
  readonly signal: AbortSignal;
}

export interface Found {
  readonly acknowledged: PositionRanges;
  /** The batches that are partly acknowledged. */
  readonly batches: readonly DeliveredEntry[];
}

/** How often in a row the broker may deliver nothing, although its count shows more. */
const MAX_SILENCES = 60;

export async function searchBacklog(open: OpenBacklog, options: SearchOptions): Promise<Found> {
  const { ledgers, backlog, count, isSource, readsAll, signal } = options;
  const search = new BacklogSearch(ledgers, await open.position(), backlog);
  const { counts } = search;
  let first: SourcePosition | undefined;
  // An acknowledgement in the rest of the backlog could make up for a withheld entry, so a proof needs all of it.
  const needsProof = () => isSource && open.mayWithhold && counts.skipped > 0;
  const isEnough = () => !readsAll && !needsProof() && search.hasFoundEntries && (!isSource || search.hasFoundBatches);
  const checkNothingDropped = async () => {
    if (first !== undefined && hasReached(await open.position(), first))
      throw new Error(`${open.place}: messages have expired while the backlog was read`);
  };
  for (let silences = 0; !search.isAtEnd && !isEnough();) {
    const entries = await open.next(signal);
    const last = entries.at(-1)?.position;
    for (const entry of entries) search.add(entry);
    first ??= entries[0]?.position;
    silences = last === undefined ? silences + 1 : 0;
    if (last === undefined && counts.delivered >= ((await count()) ?? Number.POSITIVE_INFINITY)) {
      await checkNothingDropped();
      search.end();
    } else if (last !== undefined && search.isAtEnd && needsProof()) {
      if (await open.hasWithheld(counts.delivered, last)) throw withheld(open);
      await checkNothingDropped();
    } else if (silences > MAX_SILENCES) throw withheld(open);
  }
  return { acknowledged: search.acknowledged, batches: open.mayWithhold ? [] : search.batches };
}

function withheld({ place }: OpenBacklog): Error {
  return new Error(`${place}: the broker does not deliver the whole backlog. A transaction may be open`);
}
