/** Counts the copies of a move in the backlog of a scalable topic. A segment without any costs one read of its first entry. */

import { isSameEntry, parseEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import { type Backlogs, entriesUpTo, isMoveOrigin, movedInBacklog } from '../../../core/recovery-point/index.js';
import { allButLast, type ObservedSegments, prefixOf } from '../../../core/subscriptions/index.js';
import type { StoredEntry, SubscriptionCluster } from '../../../ports/index.js';

interface MovedPart {
  readonly ledgers: readonly SourcePosition[];
  readonly last: SourcePosition;
  /** True if another message follows, so the move has ended. */
  readonly isFinal: boolean;
  /** True if the subscription was seen to have processed all of it. */
  isProcessed: boolean;
}

const isMoved = ({ bytes }: StoredEntry): boolean => isMoveOrigin(parseEntry(bytes).metadata.replicatedFrom);

export class MovedBacklog {
  private readonly parts = new Map<number, MovedPart | 'none'>();

  constructor(private readonly subscription: string) {}

  /** Returns the entries by segment. Undefined if there may be some, and none is certain. */
  async count(source: SubscriptionCluster, backlogs: Backlogs): Promise<Backlogs | undefined> {
    for (const id of this.parts.keys()) if (!backlogs.has(id)) this.parts.delete(id);
    const counts = new Map<number, number>();
    let observed: ObservedSegments | undefined;
    let isKnown = true;
    for (const [id, backlog] of backlogs) {
      const part = backlog === 0 ? this.parts.get(id) : await this.find(source, id);
      if (typeof part !== 'object') continue;
      if (backlog > 0 && !part.isProcessed) observed ??= await source.observe(this.subscription);
      const entries = movedInBacklog(part.ledgers, part.last, { ...observed?.get(id), backlog });
      if (entries !== undefined) part.isProcessed = entries === 0;
      if (entries) counts.set(id, entries);
      else isKnown &&= part.isProcessed;
    }
    return isKnown || counts.size > 0 ? counts : undefined;
  }

  /** Undefined while the segment has no message. */
  private async find(source: SubscriptionCluster, id: number): Promise<MovedPart | 'none' | undefined> {
    const known = this.parts.get(id);
    if (known === 'none' || source.ledgers === undefined) return 'none';
    const first = known === undefined ? await source.entryAfter?.(id, undefined) : undefined;
    const start = known?.last ?? first?.position;
    if (start === undefined) return undefined;
    const ledgers = first && !isMoved(first) ? [] : await source.ledgers(id, known?.ledgers ?? []);
    let part: MovedPart | 'none' = 'none';
    if (entriesUpTo(ledgers, start) > 0) {
      const { last, isFinal } = known?.isFinal ? known : await lastMoved(source, id, ledgers, start);
      part = { ledgers, last, isFinal, isProcessed: known?.isProcessed === true && isSameEntry(last, start) };
    }
    this.parts.set(id, part);
    return part;
  }
}

/** A binary search among the entries after a moved one. */
async function lastMoved(
  source: SubscriptionCluster,
  id: number,
  ledgers: readonly SourcePosition[],
  moved: SourcePosition,
): Promise<Pick<MovedPart, 'last' | 'isFinal'>> {
  const total = entriesUpTo(ledgers, ledgers.at(-1));
  let last = moved;
  let isFinal = false;
  for (let most = total; entriesUpTo(ledgers, last) < most;) {
    const middle = Math.floor((entriesUpTo(ledgers, last) + most) / 2);
    const next = await source.entryAfter?.(id, prefixOf(allButLast(ledgers, total - middle)));
    if (next !== undefined && isMoved(next)) last = next.position;
    else {
      most = middle;
      isFinal ||= next !== undefined;
    }
  }
  return { last, isFinal };
}
