/**
 * Proves that a subscription on the destination of a move has acknowledged a message that the source still has to deliver. The
 * consumers are running, so nothing shows which batches they have acknowledged in part. An earlier cut-over may have carried such a
 * part, and that is no loss.
 */
import { hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import { countEntries, prefixOf, rangeAt, runsIn } from '../position-ranges.js';
import type { ByPartition, Original } from './source-cursor.js';

export class EarlyAcknowledgements {
  /** By source partition: the first unprocessed original with an acknowledged copy, and the first with an unacknowledged one. */
  private readonly firstAcknowledged = new Map<number, SourcePosition>();
  private readonly firstOpen = new Map<number, SourcePosition>();
  /** By source partition and ledger: the entries in `source` that have an acknowledged copy. Only filled for a counted source. */
  private readonly marks = new Map<string, Uint8Array>();
  /** By source partition: the number of entries in `source` without such a mark. */
  private readonly unmarked = new Map<number, number>();
  isCertain = false;

  constructor(
    private readonly source: ByPartition,
    readonly destination: ByPartition,
    /** The ledgers of a counted source. `source` then has as many entries as are acknowledged, but perhaps other ones. */
    private readonly counted?: ReadonlyMap<number, { readonly ledgers: readonly SourcePosition[] }>,
  ) {
    for (const [id, { ledgers }] of counted ?? [])
      this.unmarked.set(id, countEntries(runsIn(source.get(id) ?? [], ledgers)));
  }

  /** Unless it `isCertain`, this holds only when all unacknowledged copies have been added. */
  get isFound(): boolean {
    const isProven = ([id, first]: readonly [number, SourcePosition]) => {
      // A counted backlog can consist of entries without a copy, such as markers. Then only the hand-over finds a loss.
      if ((this.unmarked.get(id) ?? 0) > 0) return false;
      return !this.firstOpen.has(id) || !hasReached(first, this.firstOpen.get(id));
    };
    return this.isCertain || [...this.firstAcknowledged].some(isProven);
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
    const isExact = this.counted === undefined;
    const isPassed = rangeAt(here, position) !== undefined;
    if (isPassed && isAcknowledged) this.mark(from, position);
    if (isPassed && (isAcknowledged || isExact)) return;
    if (isAcknowledged && isExact && !isPart) this.isCertain = true;
    const firsts = isAcknowledged ? this.firstAcknowledged : this.firstOpen;
    if (hasReached(firsts.get(from) ?? position, position)) firsts.set(from, position);
  }

  private mark(partition: number, { ledgerId, entryId }: SourcePosition): void {
    if (this.counted === undefined) return;
    const key = `${partition} ${ledgerId}`;
    let marks = this.marks.get(key);
    if (marks === undefined) {
      const last = this.counted.get(partition)?.ledgers.find((one) => one.ledgerId === ledgerId);
      marks = new Uint8Array(last === undefined ? 0 : Number(last.entryId) + 1);
      this.marks.set(key, marks);
    }
    // The entries of a deleted ledger were not counted.
    if (marks[Number(entryId)] !== 0) return;
    marks[Number(entryId)] = 1;
    this.unmarked.set(partition, (this.unmarked.get(partition) ?? 0) - 1);
  }
}
