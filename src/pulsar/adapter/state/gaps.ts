/**
 * Notices that a reader of the state topic has missed records. The compacted part of a topic has gaps, but no deletion. So from the
 * first deletion on, each record must follow the one before: in its ledger, and among those of its writer. Neither shows the loss of
 * the last records of a writer, if they are also the last of their ledger.
 */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';

interface Written {
  readonly producerName: string;
  readonly sequenceId: bigint;
}

/** Each command and each connection is a writer. Beyond this number, all are forgotten. */
const MAX_WRITERS = 1_000;

export class Gaps {
  /** Undefined before the first deletion. */
  private last: SourcePosition | undefined;
  private readonly sequenceIds = new Map<string, bigint>();
  /** The record after the last reported gap. A gap that the log itself has is reported only once. */
  private reported: SourcePosition | undefined;

  /** Call it before the topic is read from its start. */
  restart(): void {
    this.last = undefined;
    this.sequenceIds.clear();
  }

  /** Takes each record in its order. Returns true if a new gap lies before it. */
  isBefore({ ledgerId, entryId }: SourcePosition, { producerName, sequenceId }: Written, isDeletion: boolean): boolean {
    const { last, sequenceIds } = this;
    if (last === undefined && !isDeletion) return false;
    const expected = sequenceIds.get(producerName) ?? sequenceId;
    if (sequenceIds.size >= MAX_WRITERS) sequenceIds.clear();
    sequenceIds.set(producerName, sequenceId + 1n);
    this.last = { ledgerId, entryId };
    if (last === undefined || !isAfter(this.last, this.reported)) return false;
    if (entryId <= (ledgerId === last.ledgerId ? last.entryId + 1n : 0n) && sequenceId <= expected) return false;
    this.reported = this.last;
    return true;
  }
}
