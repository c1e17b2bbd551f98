/** What a caller of `sendCopiesOf` gives and gets. */

/** The options of `sendCopiesOf`. */
export interface SendCopiesOptions {
  /** Default: all peers. */
  readonly peer?: string | undefined;
  /** Default: all topics. */
  readonly topic?: string | undefined;
  /**
   * With true, the peer gives up the messages that it lacks before those that this cluster still has. No cluster can bring them afterwards, so
   * first make the call without this option on each cluster. Default false.
   */
  readonly acceptGaps?: boolean | undefined;
  /** An `AbortSignal`. When it aborts, the promise rejects. A later call goes on. */
  readonly signal?: { readonly aborted: boolean } | undefined;
}

/** What `sendCopiesOf` has done for one peer. */
export interface SentCopies {
  readonly peer: string;
  /** True if the peer has, or has given up, all that this cluster may send it. */
  readonly isComplete: boolean;
  /** The number of batches that the peer has stored. */
  readonly copies: number;
  /** The number of topics in which the peer lacks messages that this cluster cannot send. With `acceptGaps`, it has given them up. */
  readonly topicsWithGaps: number;
  /** The number of topics that the peer does not get, because their origin did not send them to it. */
  readonly withheldTopics: number;
  /** The first gaps and failures, as sentences. */
  readonly problems: readonly string[];
}
