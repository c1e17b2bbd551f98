/**
 * Remembers searches of remote segments that were made without a producer, so that the pin can move while none can be opened. Such
 * a search cannot be the last one, because an earlier process may still send. The next one continues where it has ended.
 */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import type { FoundCopy } from '../../core/replication/index.js';

export interface EarlySearch {
  /** The position in the remote segment up to which it was searched. */
  readonly through: SourcePosition;
  readonly copies: readonly FoundCopy[];
  /** The highest source entry with a copy; undefined if there is none. */
  readonly until: SourcePosition | undefined;
}

export class EarlySearches {
  private readonly searches = new Map<number, EarlySearch>();

  /** Returns what is known of a remote segment after its checkpoint, given the cursor `settled`. */
  of(
    segmentId: number,
    checkpoint: SourcePosition | undefined,
    settled: SourcePosition | undefined,
  ): EarlySearch | undefined {
    const search = this.searches.get(segmentId);
    if (search === undefined || hasReached(checkpoint, search.through)) {
      this.searches.delete(segmentId);
      return undefined;
    }
    return hasReached(settled, search.until) ? { through: search.through, copies: [], until: undefined } : search;
  }

  /** Notes all copies that lie between the checkpoint and `through`. */
  set(segmentId: number, through: SourcePosition, copies: readonly FoundCopy[]): EarlySearch {
    let until: SourcePosition | undefined;
    for (const { position } of copies) if (!hasReached(until, position)) until = position;
    const search = { through, copies, until };
    this.searches.set(segmentId, search);
    return search;
  }
}
