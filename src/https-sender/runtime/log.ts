/** The events of a sender, and their log lines. They contain no credentials, and no text from a target server. */
import { callHost } from '../../platform/index.js';
import type { Clock } from '../../platform/ports/index.js';
import type { PartitionName, SenderLog } from '../machine/index.js';

/** An event about the node itself, its registry or its remotes. */
export type RuntimeEvent =
  /** Reports the offered TLS key exchanges at startup. Logged as a warning if none of them is post-quantum. */
  | { readonly type: 'keyExchange'; readonly level: 'info' | 'warn'; readonly groups: string }
  /** Reading the registry of remotes and replication links failed. The sender continues with the last known configuration. */
  | { readonly type: 'registryUnread'; readonly level: 'error'; readonly reason: string }
  | { readonly type: 'remoteUnusable'; readonly level: 'error'; readonly remote: string; readonly reason: string }
  /** A TLS connection to a remote failed. `reason` is the code of Node's error, such as `CERT_HAS_EXPIRED`. */
  | { readonly type: 'tlsFailed'; readonly level: 'error'; readonly remote: string; readonly reason: string }
  | { readonly type: 'linkUnusable'; readonly level: 'error'; readonly child: string; readonly reason: string }
  | (PartitionName & { readonly type: 'cursorUnread'; readonly level: 'error'; readonly reason: string })
  | (PartitionName & { readonly type: 'cursorUnwritten'; readonly level: 'error'; readonly reason: string })
  | (PartitionName & { readonly type: 'parentUnread'; readonly level: 'warn'; readonly reason: string })
  /** The application's `onRefused` threw an error or gave no valid answer, so the refused record waits. */
  | (PartitionName & { readonly type: 'onRefusedFailed'; readonly level: 'error'; readonly reason: string })
  /** The nodes of the consensus group do not use TLS, so their log, with the encrypted passwords, can be read in transit. */
  | { readonly type: 'plaintextRaft'; readonly level: 'warn' };

/** What the sender of a node reports. No event contains a credential. */
export type RemoteSenderEvent = SenderLog | RuntimeEvent;

/** The destination of log lines, for example `console`. */
export interface SenderLogger {
  error(message: string, fields: Readonly<Record<string, string | number>>): void;
  warn(message: string, fields: Readonly<Record<string, string | number>>): void;
  info(message: string, fields: Readonly<Record<string, string | number>>): void;
}

const WORDS: Readonly<Record<RemoteSenderEvent['type'], string>> = {
  stalled: 'a link has stalled',
  runningAgain: 'a link runs again',
  blocked: 'a link is blocked at a record that the target does not accept',
  skipped: 'a record was skipped on request',
  heldFull: 'unsent records exceed the memory budget and will be read again',
  fewerMessages: 'the target accepts fewer messages per request than before',
  lost: 'the parent deleted records before they were sent',
  credentialUnreadable: 'this node cannot decrypt the credential of a remote',
  keyExchange: 'key exchanges offered to remotes; X25519MLKEM768 needs a Node with OpenSSL 3.5',
  registryUnread: 'remotes and links could not be read',
  remoteUnusable: 'a stored remote cannot be used',
  tlsFailed: 'a TLS connection to a remote failed',
  linkUnusable: 'a stored link cannot be used',
  cursorUnread: 'a cursor could not be read',
  cursorUnwritten: 'a cursor could not be written',
  parentUnread: 'a parent could not be read',
  onRefusedFailed: 'onRefused failed, so the refused record waits',
  plaintextRaft: 'this cluster has remotes, but its consensus group does not use TLS',
};

const REPEAT_MS = 60_000;

export class EventLog {
  private readonly loggedMs = new Map<string, number>();

  constructor(
    private readonly logger: SenderLogger | undefined,
    private readonly clock: Clock,
    private readonly emit: (event: RemoteSenderEvent) => void,
  ) {}

  tell(event: RemoteSenderEvent): void {
    this.emit(event);
    const { type, level, ...fields } = event;
    callHost('logger', () => this.logger?.[level](WORDS[type], fields));
  }

  /** Logs a recurring event at most once a minute. Events that differ only in their `reason` field count as repeats. */
  repeat(event: RuntimeEvent): void {
    const nowMs = this.clock.now();
    const { reason: _, ...subject } = { reason: '', ...event };
    const key = JSON.stringify(subject);
    if (nowMs - (this.loggedMs.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    this.loggedMs.set(key, nowMs);
    this.tell(event);
  }
}
