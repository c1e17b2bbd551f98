import type { StalledState } from './states.js';

/** A record that the target server refuses, or on which it keeps failing. */
export interface RefusedRecord {
  readonly offset: number;
  /** Empty if the record has no key. */
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
  /** `rejected_record` or `record_too_large`; `unavailable` if the target server keeps failing on the record. */
  readonly state: StalledState;
  /** The HTTP status of the last answer. */
  readonly status?: number | undefined;
  /**
   * The target server's explanation, as one line of at most 1,000 characters; absent if it gave none. It can quote the payload,
   * so the sender never logs it.
   */
  readonly reason?: string | undefined;
}

/** The decision about a refused record: `skip` drops it, and `wait` keeps it and blocks the records after it. */
export type RefusalDecision = 'skip' | 'wait';
