/** The events that a node's sender handles, its effects, and its log entries. Times are milliseconds since the epoch. */
import type { LostRecords } from './lost-records.js';
import type { HttpOutcome, RemoteLookup, SenderRequest, Slab, SlabLimits, StoredLink } from './ports.js';
import type { RefusalDecision, RefusedRecord } from './refused-record.js';
import type { StalledState } from './states.js';

export type SenderInput =
  | { readonly type: 'tick' }
  /** Reports the state of a remote. Send this event before any replication link uses the remote, and after each change. */
  | { readonly type: 'remote'; readonly remote: string; readonly lookup: RemoteLookup }
  /**
   * The stored settings of a replication link. Send this event before all other events of the link, and after every change of the
   * settings. If `record` is undefined, the link was deleted, and its partition senders end.
   */
  | { readonly type: 'link'; readonly child: string; readonly record: StoredLink | undefined }
  /** This node now owns the partition: send from `offset` on. `sender` is the unique name of the new partition sender. */
  | {
      readonly type: 'attach';
      readonly sender: string;
      readonly child: string;
      readonly partition: number;
      readonly offset: number;
      /** The offsets that the effect `detached` of the previous partition sender had. They are not sent again. */
      readonly sentAhead?: readonly number[];
    }
  /** This node no longer owns the partition. The effect `detached` follows once none of the partition's requests is in flight. */
  | { readonly type: 'detach'; readonly sender: string }
  | { readonly type: 'slab'; readonly sender: string; readonly slab: Slab }
  | { readonly type: 'readFailed'; readonly sender: string }
  | { readonly type: 'written'; readonly sender: string }
  | { readonly type: 'writeFailed'; readonly sender: string }
  | { readonly type: 'decided'; readonly sender: string; readonly offset: number; readonly decision: RefusalDecision }
  | { readonly type: 'answered'; readonly request: number; readonly outcome: HttpOutcome };

export type SenderEvent = { readonly nowMs: number } & SenderInput;

export type SenderEffect =
  /** Read records of the source topic. Reply with the event `slab`, which carries the records, or with `readFailed`. */
  | (PartitionPlace & { readonly type: 'read'; readonly limits: SlabLimits })
  /** Store this offset. Answer with `written` or `writeFailed`. */
  | (PartitionPlace & { readonly type: 'write' })
  /** Ask the application what becomes of this record, and answer with `decided`. Only with the option `asksAboutRefusals`. */
  | (PartitionPlace & { readonly type: 'refused'; readonly record: RefusedRecord })
  /** Send this HTTP request. Report its outcome with exactly one `answered` event, within `timeoutMs`. */
  | {
      readonly type: 'request';
      readonly id: number;
      readonly remote: string;
      /** The remote's ID and credential version. If either changes before the request is sent, cancel it and report `notSent`. */
      readonly credential: string;
      readonly request: SenderRequest;
      readonly timeoutMs: number;
      /** How long this request waited because the limit of concurrent requests was reached, in milliseconds. */
      readonly waitedMs: number;
    }
  /** Send the event `tick` at this time. Each `wake` replaces the timer of the previous one. */
  | { readonly type: 'wake'; readonly atMs: number }
  | { readonly type: 'log'; readonly entry: SenderLog }
  /** The partition sender has ended, after `detach` or because its replication link was deleted. */
  | {
      readonly type: 'detached';
      readonly sender: string;
      /** The offsets from the stored offset on whose records were sent or skipped. */
      readonly sentAhead: readonly number[];
    };

export interface PartitionPlace {
  readonly sender: string;
  readonly link: StoredLink;
  readonly partition: number;
  readonly offset: number;
}

/** Names one partition of a source topic, `parent`, for one replication link, `child`. */
export interface PartitionName {
  readonly parent: string;
  readonly partition: number;
  readonly child: string;
}

/** A log entry for operators. It contains no text from the target server, only the HTTP status. */
export type SenderLog =
  | (PartitionName & PartitionLogEntry)
  | { readonly type: 'credentialUnreadable'; readonly level: 'error'; readonly remote: string };

/** A change in one partition that the sender logs. */
export type PartitionLogEntry =
  /** Sending of the partition has stopped. If an HTTP answer is the reason, `status` is its HTTP status. */
  | {
      readonly type: 'stalled';
      readonly level: 'error' | 'warn';
      readonly remote: string;
      readonly state: StalledState;
      readonly status?: number;
    }
  /** Logged when a stalled partition recovers: the target server accepts its records again. */
  | { readonly type: 'runningAgain'; readonly level: 'info'; readonly after: StalledState }
  /** The target server refuses this record, or fails each time it receives it, so the record's send queue waits. */
  | {
      readonly type: 'blocked';
      readonly level: 'warn';
      readonly offset: number;
      readonly state: StalledState;
      readonly status?: number;
    }
  | { readonly type: 'skipped'; readonly level: 'warn'; readonly offset: number }
  /** Unsent records exceed the memory budget, so they are dropped from memory and read again later. */
  | { readonly type: 'heldFull'; readonly level: 'error'; readonly remote: string; readonly unsentRecords: number }
  | { readonly type: 'fewerMessages'; readonly level: 'warn'; readonly remote: string }
  /** The source topic's retention deleted unsent records. */
  | (LostRecords & { readonly type: 'lost'; readonly level: 'error' });
