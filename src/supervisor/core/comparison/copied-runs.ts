/** What the copies on one cluster show about the entries of another, whose brokers have sent them. */
import { isAfter, parseEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { StoredEntry } from '../replication/index.js';
import { brokerCopyIn } from './broker-copies.js';

/** Consecutive entries of one ledger that all have a copy. */
export interface CopiedRun {
  readonly first: SourcePosition;
  readonly last: SourcePosition;
  /** The producer's time in the first. After a restore, its position can have another message. */
  readonly publishTimeMs: number;
}

/** Each run that is skipped costs a new reader. So only the longest ones of a partition count, and no short ones. */
const MAX_RUNS = 16;
const MIN_RUN_ENTRIES = 4n;

export function isNextInLedger(before: SourcePosition | undefined, { ledgerId, entryId }: SourcePosition): boolean {
  return ledgerId === before?.ledgerId && entryId === before.entryId + 1n;
}

/** The producer's time, which each copy has too. Undefined for a copy, a marker or an unreadable entry. */
export function publishTimeOfOriginal({ bytes }: StoredEntry): number | undefined {
  try {
    const { metadata } = parseEntry(bytes);
    return metadata.replicatedFrom === undefined && metadata.markerType === undefined
      ? metadata.publishTimeMs
      : undefined;
  } catch {
    return undefined;
  }
}

/** Collects the runs of the cluster `from` among the entries of one partition. */
export class CopiedRuns {
  private longest: readonly CopiedRun[] = [];
  private open: (CopiedRun & { last: SourcePosition }) | undefined;

  constructor(private readonly from: string) {}

  /** Ordered by their first positions. They can overlap, because a copy can be stored twice. */
  get runs(): readonly CopiedRun[] {
    return this.withOpen().toSorted((a, b) => Number(isAfter(a.first, b.first)) - Number(isAfter(b.first, a.first)));
  }

  add(stored: StoredEntry): void {
    const { position, publishTimeMs = 0 } = brokerCopyIn(stored, this.from) ?? {};
    if (position === undefined) return;
    if (this.open !== undefined && isNextInLedger(this.open.last, position)) {
      this.open.last = position;
      return;
    }
    this.longest = this.withOpen();
    this.open = { first: position, last: position, publishTimeMs };
  }

  private withOpen(): readonly CopiedRun[] {
    const { longest, open } = this;
    if (open === undefined || lengthOf(open) < MIN_RUN_ENTRIES) return longest;
    return [...longest, open].sort((a, b) => Number(lengthOf(b) - lengthOf(a))).slice(0, MAX_RUNS);
  }
}

function lengthOf({ first, last }: CopiedRun): bigint {
  return last.entryId - first.entryId + 1n;
}
