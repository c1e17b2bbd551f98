/**
 * How a replicator reacts if an entry cannot be sent or a producer cannot be opened. The reaction depends on the type of the
 * failure, which the adapter for the remote returns.
 */
import type { RemoteFailure, SendResult } from '../remote-values.js';

/** The `SendResult` types that indicate a failed send. */
export type FailureClass = Exclude<SendResult['type'], 'stored' | 'duplicate' | 'partial' | 'gap'>;

export type FailureAnswer =
  /**
   * The remote segment is sealed. Wait for the new layout, find out which entries the sealed segment has stored, and send the
   * others to the segments that replace it.
   */
  | 'replan'
  /** Back off exponentially, open a new producer, and resend from the first unacknowledged entry. */
  | 'reopen'
  /** The remote refuses the entry. Try it again at the maximum backoff, and send no later entry until it is stored or skipped. */
  | 'hold'
  /** An operator must intervene. Report the failure type as the stop reason, and keep retrying at the maximum backoff. */
  | 'stop';

export interface FailureRow {
  /** True if the remote may have stored the entry despite this failure. */
  readonly doubt: boolean;
  readonly answer: FailureAnswer;
}

export const FAILURES: Readonly<Record<FailureClass, FailureRow>> = Object.freeze({
  sealed: { doubt: false, answer: 'replan' },
  ambiguous: { doubt: true, answer: 'reopen' },
  unavailable: { doubt: false, answer: 'reopen' },
  // The remote closed the producer because a quota was exceeded. Sending resumes when a new producer can be opened.
  throttled: { doubt: false, answer: 'reopen' },
  // The producer name is in use, either by a stale connection or by a process that has taken over the source segment. The
  // replicator detects a takeover by writing its cursor, because the cursor store then rejects the write.
  fenced: { doubt: true, answer: 'reopen' },
  unauthorized: { doubt: false, answer: 'stop' },
  unsupported: { doubt: false, answer: 'stop' },
  rejected: { doubt: false, answer: 'hold' },
  tooLarge: { doubt: false, answer: 'hold' },
});

/** Why a producer was not opened, or an entry was not stored. */
export type Failure = RemoteFailure | Extract<SendResult, { readonly reason: string }>;
