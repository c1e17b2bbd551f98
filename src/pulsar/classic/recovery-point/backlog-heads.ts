/**
 * Knows whether the backlog of a subscription begins with the copies of a move. New messages can make the standby's backlog just as
 * long, so the sizes do not show that. Those copies come first, so one other entry ends the question until a rewind.
 */

import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import { prefixOf } from '../../../supervisor/core/subscriptions/index.js';
import { beginsWithMoved, type ClassicSide } from '../decide/index.js';
import type { Site } from './site.js';

interface Head {
  /** The mark-delete position at which the entry was read. */
  readonly after: SourcePosition | undefined;
  /** Undefined if the backlog had only markers up to `end`. */
  readonly isMoved: boolean | undefined;
  readonly end: SourcePosition | undefined;
}

export class BacklogHeads {
  /** Both by partition. */
  private readonly heads = new Map<number, Head>();
  private readonly due = new Map<number, ClassicSide>();

  get isDue(): boolean {
    return this.due.size > 0;
  }

  /** The last answer for a partition with a backlog. Notes if it has to be read again. */
  update(partition: number, source: ClassicSide): boolean | undefined {
    const head = this.heads.get(partition);
    if (head === undefined || !holds(head, source)) this.due.set(partition, source);
    return head && head.isMoved === true;
  }

  async read(site: Site): Promise<void> {
    for (const [partition, source] of [...this.due]) {
      const isMoved = await site.read(partition, beginsWithMoved(source));
      this.heads.set(partition, { after: prefixOf(source.acknowledged), isMoved, end: source.ledgers.at(-1) });
      this.due.delete(partition);
    }
  }
}

function holds({ after, isMoved, end }: Head, { acknowledged, ledgers }: ClassicSide): boolean {
  if (isMoved === undefined) return hasReached(end, ledgers.at(-1));
  return isMoved ? hasReached(after, prefixOf(acknowledged)) : hasReached(prefixOf(acknowledged), after);
}
