/** The status of the clusters that send to one process. */

/** Something that this process has not stored. The sender retries it. */
export interface IncomingRefusal {
  /** A time of `now`. */
  readonly atMs: number;
  /** It is undefined if the refusal concerns the whole request or the whole store. */
  readonly topic: string | undefined;
  readonly reason: string;
}

/** The requests that one process has received from one cluster since its start. The times are those of `now`. */
export interface IncomingStatus {
  readonly sender: string;
  /** The arrival of the last request. It is undefined if each request was refused as a whole. */
  readonly lastHeardAtMs: number | undefined;
  /** The time since `lastHeardAtMs`. Another process of this cluster can have received a later request. */
  readonly silentMs: number | undefined;
  /** The new copies. A copy that arrives twice counts once. */
  readonly storedCopies: number;
  readonly lastStoredAtMs: number | undefined;
  /** Each retry that is refused counts again. */
  readonly refusals: number;
  readonly lastRefusal: IncomingRefusal | undefined;
  /** True if two running stores have sent under this name in the last ten minutes. */
  readonly hasTwoStores: boolean;
}

/** The state of a receiving process, as JSON. Its size does not grow with the topics. */
export interface ReceiverStatus {
  readonly cluster: string;
  /** The 1,000 senders whose requests have reached this process last, in the order of their names. */
  readonly senders: readonly IncomingStatus[];
}
