/** The request and response types that a replicator exchanges with a remote topic. */
import type { Offer } from '../../../modules/dedup-keys/index.js';
import type { EntryBuffers, SourcePosition } from '../../../modules/entry/index.js';
import type { RemoteLayout } from '../../../modules/fit-checks/index.js';
import type { Segment } from '../../../modules/layout/index.js';

/** An entry of a segment, in the form in which it is stored. Its bytes must not change after they were given to a replicator. */
export interface StoredEntry {
  /** The entry's position, without a part number. Positions increase within a segment. */
  readonly position: SourcePosition;
  readonly bytes: Uint8Array;
}

/** The layout of a remote topic, including its sealed segments. These may already have copies of the source entries. */
export interface RemoteTopicLayout extends RemoteLayout {
  readonly segments: ReadonlyMap<number, Segment>;
  /** Those of the remote's `Layout`, see `withDeletedTimes`. @internal */
  readonly properties?: Readonly<Record<string, string>> | undefined;
}

/** What a remote guarantees. The replicator chooses from it how to avoid duplicates and keep the order. */
export interface RemoteSupport {
  /**
   * How duplicates are avoided. `window`: the remote keeps dedup state for each segment, and drops duplicates itself. `readBack`:
   * the remote does not deduplicate, so the replicator first reads the tail of the remote segment to find the entries that are
   * already replicated.
   */
  readonly dedup: 'window' | 'readBack';
  /**
   * True if the remote guarantees that once a send fails, all later in-flight sends fail too. If false, the replicator waits for
   * the result of each send before it sends the next entry.
   */
  readonly failStop: boolean;
  /** A chunk cannot be divided, and may be larger than `maxEntryBytes` by this number of bytes. Default: 0. */
  readonly chunkPaddingBytes?: number;
}

/** A copy of a source entry for one remote segment, or a batch with some of the entry's messages. */
export interface Send extends Offer {
  readonly buffers: EntryBuffers;
}

/** A failure, with the error text from the remote or the connection. */
export interface Reasoned<Type extends string> {
  readonly type: Type;
  readonly reason: string;
}

/**
 * A failure that does not depend on one entry.
 * - `unavailable`: the remote cannot be reached, and has certainly stored nothing.
 * - `throttled`: a quota or a rate limit of the remote closed the producer.
 * - `fenced`: another process has a producer with this name, or the remote has not noticed yet that an old connection is lost.
 * - `unauthorized`: the credentials do not allow the request.
 * - `unsupported`: the remote does not support replication.
 */
export type RemoteFailure = Reasoned<'unavailable' | 'throttled' | 'fenced' | 'unauthorized' | 'unsupported'>;

/** The result of one send. The remote has all messages of the send only if the type is `stored` or `duplicate`. */
export type SendResult =
  /** The remote has stored the entry. `at` is its position there, if that is known. */
  | { readonly type: 'stored'; readonly at?: SourcePosition }
  /** The remote already had the entry, and has not stored it again. */
  | { readonly type: 'duplicate' }
  /** The remote refused the batch because it already has the messages with bucket hashes up to `partial`. Resend the rest. */
  | { readonly type: 'partial'; readonly partial: number }
  /** Nothing was stored, because the remote does not have the entry that was sent before this one. */
  | { readonly type: 'gap' }
  /**
   * The send failed because the remote segment is sealed; the remote's next layout lists its successors. An adapter must not
   * infer this result from a closed producer alone, because the remote also closes producers for other reasons.
   */
  | Reasoned<'sealed'>
  /** The remote may have stored the entry: it did not answer in time, or the connection was lost. */
  | Reasoned<'ambiguous'>
  /** The remote refuses this entry, because of its content or its size. The replicator holds it, and tries again later. */
  | Reasoned<'rejected' | 'tooLarge'>
  | RemoteFailure;

/** The result of looking up the remote's version of a source schema. */
export type SchemaTranslation =
  | { readonly type: 'translated'; readonly version: Uint8Array }
  /** The remote cannot accept this schema. The entry then blocks its segment, and the replicator asks again later. */
  | { readonly type: 'incompatible'; readonly reason: string }
  /** The schema lookup failed temporarily. The entry waits while the replicator retries. */
  | { readonly type: 'unknown'; readonly reason: string };
