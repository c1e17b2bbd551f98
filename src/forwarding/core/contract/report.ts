/** The reports that the loops pass to `onError`. */

/** An `Error` that says what has happened, and where. The codes from `trimmed` on are stops. */
export interface ForwardingReport extends Error {
  readonly code: /** A call of the host has failed, and is retried. `cause` has its error. */
    | 'callFailed'
    /** A call of the host has not answered for a minute. */
    | 'callOverdue'
    /** A segment has been sealed for some seconds, and the layout still lists it. */
    | 'sealed'
    /** A segment has lost the span, which is read again. */
    | 'restored'
    /** The log has not moved for a minute, although it is behind, cannot start, or waits for a parent that does not move here. */
    | 'stalled'
    /** A read that passes verbatim between partitions has a record whose key belongs to another partition. */
    | 'misplaced'
    /** The source starts without the span or the `parent`, which its log no longer has. Except at a first start, that is a loss. */
    | 'skipped'
    /** A segment needs the records after `after`, or the rest of a deleted `parent`, and the source no longer has them all. */
    | 'trimmed'
    /** A segment has no window of the source. */
    | 'unknownSource'
    /** The number of partitions has changed. To go on, give `after` as `startAfter`. */
    | 'repartitioned'
    /** The log has gone back, so new records could be taken for duplicates. */
    | 'ahead'
    /** A shard of `forwardTopic` has broken a rule of its type, such as that positions rise. */
    | 'invalid';
  /** It is undefined for a call that all shards of a topic share. */
  readonly source?: string | undefined;
  readonly segmentId?: number | undefined;
  /** The report is about the records after this position. */
  readonly after?: bigint | undefined;
  /** The report is about the records up to this position. */
  readonly upTo?: bigint | undefined;
  /** The report is about the records of this deleted parent of `source`. */
  readonly parent?: string | undefined;
}

/** The members of a report that its text and its source do not give. */
export type Facts = Pick<ForwardingReport, 'segmentId' | 'after' | 'upTo' | 'parent' | 'cause'>;
