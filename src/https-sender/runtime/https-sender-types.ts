/** The options, status and methods of `createHttpsSender`. */
import type { RefusalDecision, RefusedRecord, SenderState, StalledState } from '../machine/index.js';
import type { TopicRecord } from '../store/index.js';
import type { LinkRefusal } from './link-answers.js';
import type { SenderLogger } from './log.js';
import type { RefusalHandler } from './machine-run.js';
import type { RemoteDraft } from './new-remote.js';
import type { SenderReplicationOptions } from './replication-options.js';
import type { SenderReplicationPorts } from './replicator-ports.js';

/** The target server, the credentials and the topic of an `HttpsSender`. */
export interface HttpsRemote extends Omit<RemoteDraft, 'name' | 'password'> {
  readonly topic: string;
  /** The password of the user, 1 to 72 bytes of UTF-8. It is kept in memory only. */
  readonly password: string;
}

/** The options of `createHttpsSender`. */
export interface HttpsSenderOptions {
  /** The folder that keeps the records until the target server has them. The last process to open it owns it. */
  readonly folder: string;
  readonly remote: HttpsRemote;
  /** How many requests may be sent at the same time, 1 to 8; default 4. The records of a key are sent one after the other. */
  readonly queues?: number;
  /** The destination of log lines. Default: warnings and errors go to `console`. */
  readonly logger?: SenderLogger;
  /**
   * The policy for a record that the target server names as invalid or too large. `wait` (default) keeps it, and soon all
   * records wait for it. `skip` drops it, and logs its offset. A function gets the record and the reason, and returns one of the
   * two; it can store the record elsewhere first. After `wait`, or after a restart, it gets the same record again.
   */
  readonly onRefused?: RefusalDecision | RefusalHandler;
}

/** Whether an `HttpsSender` is sending, and how many records wait. */
export interface HttpsSenderStatus {
  /** The sender's state: `running`, or why it is not sending. During startup, this can be a connection test's error. */
  readonly state: SenderState | 'stopped' | NonNullable<LinkRefusal['class']>;
  /** The HTTP status of the answer that caused the state. */
  readonly status?: number;
  /**
   * The code of a TLS error, or the problem of the folder: a failed start, a full disk, another process, or records for
   * another topic. It quotes no record, so for a refused record it only refers to `blockedRecord()`.
   */
  readonly reason?: string;
  /** The number of stored records that the target server does not have yet; undefined until the folder is open. */
  readonly unsent: number | undefined;
  /** The record that blocks sending, because the target server refuses it or keeps failing on it. Call `skip` to drop it. */
  readonly blockedAt?: { readonly offset: number; readonly state: StalledState };
  /** The number of records that were skipped since this sender was created; absent if there are none. */
  readonly skipped?: number;
}

/** Stores records in a folder, and sends them to one topic of a target server. `createHttpsSender` returns it. */
export interface HttpsSender {
  /**
   * Resolves with the offset of the record once it is on disk. From then on the record arrives at least once, even if the program
   * is killed. Rejects if it cannot be stored. The record and its buffers are copied, so you may use them again at once.
   */
  send(record: TopicRecord): Promise<number>;
  /**
   * Resolves once all records that were stored before this call have reached the target server or were skipped. Rejects when the
   * signal aborts or the sender stops; the records then stay in the folder. For a time limit, pass `AbortSignal.timeout(ms)`.
   */
  flush(options?: { readonly signal?: AbortSignal }): Promise<void>;
  status(): HttpsSenderStatus;
  /** The record that blocks sending, with its bytes and the target server's explanation; undefined if there is none. */
  blockedRecord(): RefusedRecord | undefined;
  /** Skips the record that blocks sending, so that later records are sent. Rejects if `offset` is not that record's offset. */
  skip(offset: number): Promise<void>;
  /**
   * Ends the state `target_replaced`: sends the waiting records to the configured topic, although that topic was
   * deleted and recreated, or the oldest record was stored for another topic. Only the second case includes records for other topics.
   */
  acceptTarget(): Promise<void>;
  /**
   * Returns the ports with which `createReplicator` copies a topic into this sender. Stop the replicator before the sender.
   * Throws `invalidArgument` for invalid options.
   */
  replicatorPorts(options: SenderReplicationOptions): SenderReplicationPorts;
  /**
   * Stops sending, after at most 3 s of waiting for requests in flight. Unsent records stay in the folder, and the next sender
   * continues with them. It repeats only the requests that got no response.
   */
  stop(): Promise<void>;
}
