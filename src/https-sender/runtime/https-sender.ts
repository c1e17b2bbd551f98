/**
 * A sender for a single program: it stores each record in a folder, and sends it to one topic of one remote. Each stored
 * record arrives, also if the program is killed.
 */
import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import { checkInteger, IsthmusError, messageOf, show } from '../../modules/errors.js';
import {
  callHost,
  pollUntil,
  sharedAbortController,
  sleepOrAbort,
  systemClock,
  withSignals,
} from '../../platform/index.js';
import { canonicalUrl } from '../address-filter/index.js';
import { CredentialKeys } from '../credentials/index.js';
import { type CheckWarning, checkTopicName, MAX_QUEUES, type RefusedRecord } from '../machine/index.js';
import type { StoredRemote } from '../ports/index.js';
import { checkRecord, openSenderStore, type SenderStore, type TopicRecord } from '../store/index.js';
import type { HttpsSender, HttpsSenderOptions, HttpsSenderStatus } from './https-sender-types.js';
import type { LinkRefusal } from './link-answers.js';
import type { SenderLogger } from './log.js';
import type { RefusalHandler } from './machine-run.js';
import { sealedRemote } from './new-remote.js';
import { OUTBOX, Outbox } from './outbox.js';
import { createRemoteSender, type RemoteSender } from './remote-sender.js';
import { replicatorPorts, type SenderReplicationOptions, type SenderReplicationPorts } from './replicator-ports.js';

const REMOTE = 'target';
const CHECK_RETRY_MS = 6_000;
/** The target server locks a user out after five wrong passwords in quick succession. */
const LOGIN_RETRY_MS = 30_000;
/** The folder has this key from a change of the URL or the user until the target server has passed the checks with them. */
const UNCHECKED = 'unchecked';
const POLL_MS = 20;
const STOP_TIMEOUT_MS = 3_000;
/** The largest payload in bytes that a target server accepts. */
const MOST_PAYLOAD_BYTES = 1024 * 1024;

const CONSOLE: SenderLogger = { error: console.error, warn: console.warn, info: () => undefined };

const WARNINGS: Readonly<Record<CheckWarning, string>> = {
  certificate_ends_soon: 'the certificate of the target expires within 14 days',
  target_has_schema: 'the target topic has a schema, so it can refuse records: see the option onRefused',
  no_loop_detection: 'the target does not report whether its topic is copied onward',
  no_topic_id: 'the target topic has no ID, so the sender cannot notice if it is replaced',
  users_not_served: 'the target does not show whether the user is an administrator',
  short_retention: 'the source topic keeps its records for less than 72 hours',
  small_batches: 'the target accepts only 100 records per request',
};

/**
 * Creates and starts a sender, which keeps records in a folder and delivers each to Narad at least once. Throws `invalidArgument`
 * for invalid options. If the folder cannot be opened, `send` rejects.
 *
 * @example
 * ```ts
 * const remote = { url: 'https://narad.example', topic: 'orders', username: 'shop', password: secret };
 * const sender = createHttpsSender({ folder: './outbox', remote });
 * await sender.send({ key: 'anna', payload });
 * ```
 */
export function createHttpsSender(options: HttpsSenderOptions): HttpsSender {
  const { queues = 4, logger = CONSOLE, onRefused = 'wait' } = options;
  return new FolderSender({ ...options, queues, logger, onRefused });
}

interface Running {
  readonly store: SenderStore;
  readonly sender: RemoteSender;
}

class FolderSender implements HttpsSender {
  private readonly stopping = sharedAbortController();
  private readonly opened: Promise<Running>;
  private readonly outbox = new Outbox((call) => this.use(({ store }) => call(store)));
  private running: Running | undefined;
  private attaching: Promise<void> | undefined;
  private stopped: Promise<void> | undefined;
  private lastStatus: HttpsSenderStatus | undefined;
  private refusal: LinkRefusal | undefined;

  readonly #options: Required<HttpsSenderOptions>;

  constructor(options: Required<HttpsSenderOptions>) {
    this.#options = options;
    const { folder, remote, queues, onRefused } = options;
    // Without a folder, the records would be only in memory, and lost with the process.
    if (typeof folder !== 'string' || folder === '') {
      throw new IsthmusError('invalidArgument', `folder ${show(folder)}: it must be the path of a folder`);
    }
    checkTopicName('topic', remote.topic);
    checkInteger('queues', queues, 1, MAX_QUEUES);
    if (onRefused !== 'wait' && onRefused !== 'skip' && typeof onRefused !== 'function') {
      throw new IsthmusError('invalidArgument', `onRefused ${show(onRefused)}: it must be wait, skip or a function`);
    }
    // Encrypt the stored password with a throwaway key. The caller supplies the password at every start, so the key is not kept.
    const keys = new CredentialKeys({ secret: `0a${randomBytes(32).toString('hex')}`, salt: randomBytes(16) });
    this.opened = this.open(keys, sealedRemote({ ...remote, name: REMOTE }, keys, { leastPasswordBytes: 1 }).remote);
    // If the folder cannot be opened, every call of `send` rejects with that error. Log it too, in case the application never
    // calls `send`.
    this.opened.catch((error: unknown) => this.log('error', 'the sender cannot start', { reason: messageOf(error) }));
  }

  async send(record: TopicRecord): Promise<number> {
    checkRecord(record);
    const size = Buffer.byteLength(record.payload);
    if (size < 1 || size > MOST_PAYLOAD_BYTES) {
      throw new IsthmusError('invalidArgument', `a payload of ${size} bytes: it must have 1 to ${MOST_PAYLOAD_BYTES}`);
    }
    // The store copies a record at once, but the first calls wait for the folder to open.
    const kept = this.running ? record : { key: Buffer.from(record.key ?? ''), payload: Buffer.from(record.payload) };
    return this.use(({ store }) => store.topics.append(OUTBOX, 0, kept));
  }

  async flush({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    signal?.throwIfAborted();
    const { topics } = (await this.opened).store;
    await topics.flushed();
    const end = await this.use(() => topics.next(OUTBOX, 0));
    const isSent = () => this.use(() => topics.count(OUTBOX, 0, 0) <= topics.count(OUTBOX, 0, end));
    await withSignals([this.stopping.signal, ...(signal === undefined ? [] : [signal])], (either) =>
      pollUntil(systemClock, isSent, { intervalMs: POLL_MS, signal: either }),
    );
  }

  status(): HttpsSenderStatus {
    if (this.lastStatus !== undefined) return this.lastStatus;
    const { links: [link] = [], remotes: [remote] = [] } = this.running?.sender.status() ?? {};
    const { offset = 0, sentAhead = 0 } = link?.partitions[0] ?? {};
    const unsent = this.running?.store.topics.count(OUTBOX, 0, offset + sentAhead);
    if (this.running?.store.tables.isTaken())
      return { state: 'unavailable', reason: 'another process uses the folder now', unsent };
    const { state = this.refusal?.class ?? 'unknown', status } = (this.refusal === undefined && link?.summary) || {};
    const blocked = this.blockedRecord();
    const reason =
      state === 'tls_failed' ? remote?.dials.tlsFailure : state === blocked?.state ? blocked.reason : undefined;
    const skipped = link?.report?.fanoutRemoteSkippedRecordsTotal ?? 0;
    return {
      state,
      unsent,
      ...(status !== undefined && { status }),
      ...(reason !== undefined && { reason }),
      ...(blocked !== undefined && { blockedAt: { offset: blocked.offset, state: blocked.state } }),
      ...(skipped > 0 && { skipped }),
    };
  }

  blockedRecord(): RefusedRecord | undefined {
    return this.running?.sender.blockedRecord(OUTBOX, 0);
  }

  async skip(offset: number): Promise<void> {
    done(await this.use(({ sender }) => sender.skip(OUTBOX, 0, offset)));
  }

  async acceptTarget(): Promise<void> {
    const resume = () => this.use(({ sender }) => sender.resume(OUTBOX, { acceptTarget: true }));
    let answer = await resume();
    // Checks are paced, and the sender may just have made one itself.
    if (answer.type === 'refused' && answer.retryAfterMs !== undefined) {
      await sleepOrAbort(systemClock, answer.retryAfterMs, this.stopping.signal);
      answer = await resume();
    }
    if (answer.type === 'done') this.warn(answer.warnings);
    done(answer);
  }

  replicatorPorts(options: SenderReplicationOptions): SenderReplicationPorts {
    return replicatorPorts(this.outbox, options);
  }

  stop(): Promise<void> {
    this.stopped ??= this.close();
    return this.stopped;
  }

  private async close(): Promise<void> {
    this.stopping.abort();
    const running = await this.opened.catch(() => undefined);
    // Stop the sender first: that ends a check of the target server that is in progress.
    await running?.sender.stop();
    await this.attaching;
    await this.outbox.settled();
    await running?.store.topics.flushed();
    const { unsent, skipped } = this.status();
    this.lastStatus = { state: 'stopped', unsent, ...(skipped !== undefined && { skipped }) };
    await running?.store.close();
  }

  private async use<T>(call: (running: Running) => T | Promise<T>): Promise<T> {
    const running = this.running ?? (await this.opened);
    if (this.stopping.signal.aborted) throw new IsthmusError('invalidArgument', 'the sender is stopped');
    return call(running);
  }

  private log(level: 'error' | 'warn', message: string, fields: Readonly<Record<string, string>>): void {
    callHost('logger', () => this.#options.logger[level](message, fields));
  }

  private warn(warnings: readonly CheckWarning[]): void {
    for (const warning of warnings) this.log('warn', WARNINGS[warning], { warning });
  }

  private async open(keys: CredentialKeys, remote: StoredRemote): Promise<Running> {
    const store = await openSenderStore(this.#options.folder);
    const { remote: to, queues, logger, onRefused } = this.#options;
    try {
      await store.topics.create(OUTBOX);
      const before = store.registry.current.remotes[0]?.binding ?? remote.binding;
      if (before.url !== remote.binding.url || before.username !== remote.binding.username) {
        await store.tables.write(new Map([[UNCHECKED, true]]));
      }
      await store.registry.setRemote(remote);
      const [link] = store.registry.current.links;
      // If the configured target topic has changed since the last run, send the remaining records to the new topic.
      if (link !== undefined && link.topic !== to.topic) await store.registry.detach(OUTBOX);
      else if (link !== undefined && link.queues !== queues) await store.registry.setQueues(queues);
    } catch (error) {
      await store.close();
      throw error;
    }
    const { registry, topics: parents, cursors } = store;
    const { host, port } = canonicalUrl(remote.binding.url);
    const guard = { allowedHosts: [host], allowedPorts: [port], allowAddresses: ownAddresses(host) };
    const decide: RefusalHandler = typeof onRefused === 'function' ? onRefused : () => onRefused;
    const sender = createRemoteSender(
      { registry, parents, cursors, logger },
      { keys, guard, onRefused: decide, stopTimeoutMs: STOP_TIMEOUT_MS },
    );
    sender.start();
    this.running = { store, sender };
    this.attaching = this.attach(this.running);
    return this.running;
  }

  /** Starts to send. For a new link, URL or user, it first repeats the checks of the target server until they pass. */
  private async attach({ store, sender }: Running): Promise<void> {
    const { remote, queues } = this.#options;
    const { signal } = this.stopping;
    const link = { parent: OUTBOX, child: OUTBOX, remote: REMOTE, topic: remote.topic, queues };
    const isAttached = () => store.registry.current.links.length > 0;
    const isUnchecked = store.tables.get(UNCHECKED) !== undefined;
    while (!signal.aborted && (isUnchecked || !isAttached())) {
      const answer = await (isAttached() ? sender.test(link) : sender.attach({ ...link, from: 'earliest' }));
      if (answer.type === 'done') {
        this.warn(answer.warnings);
        // If this write fails, the next start only repeats the checks.
        if (isUnchecked) await store.tables.write(new Map([[UNCHECKED, undefined]])).catch(() => undefined);
        break;
      }
      if (answer.reason !== this.refusal?.reason && !signal.aborted) {
        this.log('error', 'the target is not ready, so records wait', { reason: answer.reason });
      }
      this.refusal = answer;
      await sleepOrAbort(systemClock, answer.class === 'auth_failed' ? LOGIN_RETRY_MS : CHECK_RETRY_MS, signal);
    }
    this.refusal = undefined;
    sender.takePartition(OUTBOX, 0);
  }
}

/**
 * Returns the address ranges to exempt from the filter that blocks internal addresses. If the remote's URL has an IP address or
 * `localhost` as its host, that address is exempt. Other host names get no exemption.
 */
function ownAddresses(host: string): readonly string[] {
  if (host === 'localhost') return ['127.0.0.0/8', '::1/128'];
  const bits = { 0: 0, 4: 32, 6: 128 }[isIP(host)];
  return bits ? [`${host}/${bits}`] : [];
}

function done(answer: { readonly type: 'done' } | LinkRefusal): void {
  if (answer.type === 'refused') throw new IsthmusError('invalidArgument', answer.reason);
}
