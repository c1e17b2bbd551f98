/** The counters of a replicator, with names from the section "Monitoring" of PIP-495. */
import type { IsthmusErrorCode } from '../../../modules/errors.js';
import type { SkipReason } from '../../../modules/fit-checks/internal.js';

/** The error codes that an entry's content can cause. On these errors, the entry is held and blocks its segment. */
export const UNSENDABLE = [
  /** The entry does not have the format of Pulsar. Do: Correct its producer, and skip the entry. */
  'malformedEntry',
  /** The batch must be re-batched, but its payload cannot be read. Do: Wait until the layouts are equal, or skip the entry. */
  'undecodableBatch',
  /**
   * The batch fits into no segment, and cannot be re-batched because it is encrypted.
   * Do: Wait until the layouts are equal. Let producers of encrypted messages batch by key.
   */
  'encryptedBatch',
  /** The entry must be opened, and the codec of its compression is missing. Do: Install the package that the status names. */
  'codecUnavailable',
  /** The stored entry is damaged. Do: Skip the entry, and look for damaged disks on the source. */
  'checksumMismatch',
  /** The entry is larger than the destination accepts. Do: Raise `maxMessageSize` there to that of the source. */
  'tooLarge',
] satisfies IsthmusErrorCode[];

/**
 * Why an entry is held: it cannot be sent, and blocks all later entries of its segment.
 *
 * @useDeclaredType
 */
export type HoldReason =
  | (typeof UNSENDABLE)[number]
  /** The destination refuses the entry because of its content. Do: Remove what its answer names, such as a policy. */
  | 'rejected'
  /** The destination does not accept the schema of the entry. Do: Allow it in the compatibility strategy there. */
  | 'incompatibleSchema';

/** Why an entry was not sent: because of its metadata or age, or because an operator has skipped it. */
export type PassReason = Exclude<SkipReason, 'done'> | 'operator';

/** Why an entry was sent again although the destination had already stored it. */
export type DuplicateCause =
  /** The replicator was restarted, and sent all entries after the stored cursor again. */
  | 'restart'
  /** The entry was resent because the outcome of an earlier send was unknown. */
  | 'ambiguous'
  /** The lane resent earlier entries, because the destination reported a gap or sealed a segment midway through a chunked message. */
  | 'rewind';

/** A replicator's counters, cumulative since its creation. */
export interface ReplicatorCounters {
  /** The number of entries replicated verbatim, and the total size of their copies in bytes. */
  verbatimEntries: number;
  verbatimBytes: number;
  /** Re-batching totals: the source batches that were divided, the parts made from them, and the bytes of those parts. */
  rebatchedEntries: number;
  parts: number;
  rebatchedBytes: number;
  /** The number of batches opened only to check whether their messages have keys. */
  inspected: number;
  /** The number of resent entries that the destination already had, keyed by the cause of the resend. */
  duplicates: { [cause in DuplicateCause]?: number };
  /** The number of entries that needed no resend after a restart, because their copies were found on the destination. */
  foundStored: number;
  /** Entries that were not sent. `replicated`: a copy from another cluster. `notListed`: its producer excluded the destination. */
  skipped: { [reason in PassReason]?: number };
  /** How often an entry could not be sent and blocked its segment, by reason. */
  held: { [reason in HoldReason]?: number };
  /** Number of chunked messages for which the replicator stopped waiting for missing chunks. */
  chunksGivenUp: number;
  /** How often the source had deleted entries before they were replicated. */
  lostAtSource: number;
  /** How often the source had deleted a ledger or a segment that may have had such entries. Absent until it has happened. */
  possiblyLostAtSource?: number;
  /** How long entries have waited because the rate of re-batching is limited, in milliseconds. */
  throttledMs: number;
}

export function newCounters(): ReplicatorCounters {
  return {
    verbatimEntries: 0,
    verbatimBytes: 0,
    rebatchedEntries: 0,
    parts: 0,
    rebatchedBytes: 0,
    inspected: 0,
    duplicates: {},
    foundStored: 0,
    skipped: {},
    held: {},
    chunksGivenUp: 0,
    lostAtSource: 0,
    throttledMs: 0,
  };
}

/** Returns a copy that later counting does not change. `structuredClone` takes too long for the status of thousands of topics. */
export function copyOfCounters(counters: ReplicatorCounters): ReplicatorCounters {
  const { duplicates, skipped, held } = counters;
  return { ...counters, duplicates: { ...duplicates }, skipped: { ...skipped }, held: { ...held } };
}

export function count<Name extends string>(counts: { [name in Name]?: number }, name: Name): void {
  counts[name] = (counts[name] ?? 0) + 1;
}
