/**
 * Proves that a subscription on the destination of a move has acknowledged a message that the source still has to deliver. The
 * consumers are running, so nothing shows which batches they have acknowledged in part. An earlier cut-over may have carried such a
 * part, and that is no loss.
 */
import { hasReached, type SourcePosition } from '../../entry/index.js';
import { prefixOf, rangeAt } from '../position-ranges.js';
import type { ByPartition, Original } from './source-cursor.js';

export class EarlyAcknowledgements {
  /** By source partition: the first unprocessed original with an acknowledged copy, and the first with an unacknowledged one. */
  private readonly firstAcknowledged = new Map<number, SourcePosition>();
  private readonly firstOpen = new Map<number, SourcePosition>();
  isCertain = false;

  constructor(
    private readonly source: ByPartition,
    readonly destination: ByPartition,
    /** False if `source` only says that the first unacknowledged entry is not later than the one after it. */
    private readonly isExact: boolean,
  ) {}

  /** Unless it `isCertain`, this holds only when all unacknowledged copies have been added. */
  get isFound(): boolean {
    return (
      this.isCertain ||
      [...this.firstAcknowledged].some(
        ([id, first]) => !hasReached(first, this.firstOpen.get(id)) || !this.firstOpen.has(id),
      )
    );
  }

  /** The copies up to the returned position need not be added, because `consumed` shows that they are rightly acknowledged. */
  settledIn(partition: number, consumed: ByPartition | undefined): SourcePosition | undefined {
    const acknowledged = prefixOf(this.destination.get(partition) ?? []);
    const known = prefixOf(consumed?.get(partition) ?? []);
    return hasReached(acknowledged, known) ? known : acknowledged;
  }

  /** Adds the copy at a position of a partition of the destination. `isPart` is true if its original was re-batched. */
  add(partition: number, at: SourcePosition, { partition: from, position }: Original, isPart: boolean): void {
    const here = from === undefined ? undefined : this.source.get(from);
    if (from === undefined || here === undefined) return;
    const isAcknowledged = rangeAt(this.destination.get(partition) ?? [], at) !== undefined;
    if (rangeAt(here, position) !== undefined && (isAcknowledged || this.isExact)) return;
    if (isAcknowledged && this.isExact && !isPart) this.isCertain = true;
    const firsts = isAcknowledged ? this.firstAcknowledged : this.firstOpen;
    if (hasReached(firsts.get(from) ?? position, position)) firsts.set(from, position);
  }
}
