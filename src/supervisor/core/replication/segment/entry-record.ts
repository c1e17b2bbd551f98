/** What a replicator knows of one source entry, until the entry is replicated or skipped. */
import type { Entry, SourcePosition } from '../../../../modules/entry/index.js';
import type { Rectangle } from '../../../../modules/fit-checks/internal.js';
import type { DuplicateCause, HoldReason } from '../counters.js';
import type { Original } from '../cursor/copy-run.js';
import type { Send } from '../remote-values.js';

export interface EntryRecord {
  /** The entries are numbered from 0 in the order in which this process has read them. */
  readonly index: number;
  readonly position: SourcePosition;
  readonly length: number;
  /** When the entry was published, in milliseconds since the epoch. Known only for partitions of classic topics. */
  publishTimeMs: number | undefined;
  /** The bytes of the entry. Undefined when they are no longer needed. If they are needed again, the entry is read again. */
  bytes: Uint8Array | undefined;
  entry: Entry | undefined;
  /** True if the entry still has to be routed, or rerouted, to remote segments. */
  needsPlan: boolean;
  /** The queued and in-flight sends of this entry. */
  sends: LaneSend[];
  /** The messages of the entry that the remote has already stored; undefined if there are none. */
  done: Rectangle[] | undefined;
  settled: boolean;
  held: Hold | undefined;
  /** The last reported reason why this entry was held. Used to suppress repeated reports. */
  reportedHold: HoldReason | undefined;
  rebatched: boolean;
  /** Why the entry is being resent. Used to classify the duplicate if the remote already has the entry. */
  repeated: DuplicateCause | undefined;
  /** The large message of which this entry is a chunk. Undefined when the remote has the whole message. */
  message: ChunkedMessage | undefined;
  /** True if the entry is a chunk of a message that cannot become complete, because another chunk is missing. */
  isAlone: boolean;
  /** True if the remote is not to get the entry. */
  isLeftOut?: boolean;
  /** Only for a copy from the remote. */
  original?: Original | undefined;
}

/** The reason why an entry cannot be sent and blocks its segment. */
export interface Hold {
  readonly reason: HoldReason;
  readonly message: string;
  /** When the entry is tried again; undefined if nothing on the remote can end the hold. */
  readonly retryAtMs: number | undefined;
}

/** A queued send. It is mutable because its deduplication fields are filled in just before it is transmitted. */
export type MutableSend = { -readonly [Member in keyof Send]: Send[Member] };

/** A source entry, or some of its messages, on the way to one remote segment. */
export interface LaneSend {
  readonly record: EntryRecord;
  /** The hash ranges that select which messages of the entry this send carries. Undefined if it carries the whole entry. */
  readonly rectangle: Rectangle | undefined;
  readonly send: MutableSend;
}

/** A chunked message that is not yet completely stored on the remote. */
export interface ChunkedMessage {
  readonly uuid: string;
  readonly numChunks: number;
  /** On the clock of `Chunking`, which counts only the waits for the source. */
  openedAtMs: number;
  /** For how long missing chunks are awaited. */
  expiryMs: number;
  readonly first: SourcePosition;
  /** The position of the source entry before the first chunk; undefined if there is none. */
  readonly before: SourcePosition | undefined;
  /** The source entries that contain the chunks, in order. */
  readonly records: EntryRecord[];
  /** The remote segment that receives this message's chunks. Undefined until a chunk is sent; reset if the segment is sealed. */
  segmentId: number | undefined;
  readonly stored: Set<EntryRecord>;
}
