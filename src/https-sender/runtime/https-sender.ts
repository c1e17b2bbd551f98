/**
 * A sender for a single program: it stores each record in a folder, and sends it to one topic of one remote. Each stored
 * record arrives, also if the program is killed.
 */
import { randomBytes } from 'node:crypto';
import { checkInteger, IsthmusError, show } from '../../modules/errors.js';
import { pollUntil, sharedAbortController, systemClock, withSignals } from '../../platform/index.js';
import { CredentialKeys } from '../credentials/index.js';
import { checkTopicName, MAX_QUEUES, type RefusedRecord } from '../machine/index.js';
import { checkRecord, type TopicRecord } from '../store/index.js';
import type { Delivery, DeliverySettings } from './delivery.js';
import { DeliveryKeeper, stoppedError } from './delivery-keeper.js';
import type { HttpsSender, HttpsSenderOptions, HttpsSenderStatus } from './https-sender-types.js';
import type { SenderLogger } from './log.js';
import { sealedRemote } from './new-remote.js';
import { OUTBOX, Outbox } from './outbox.js';
import type { SenderReplicationOptions } from './replication-options.js';
import { replicatorPorts, type SenderReplicationPorts } from './replicator-ports.js';

const REMOTE = 'target';
const POLL_MS = 20;
/** The largest payload in bytes that a target server accepts. */
const MOST_PAYLOAD_BYTES = 1024 * 1024;

const CONSOLE: SenderLogger = { error: console.error, warn: console.warn, info: () => undefined };

/**
 * Creates and starts a sender, which keeps records in a folder and delivers each to Narad at least once. Throws `invalidArgument`
 * for invalid options. While the folder cannot be opened, `send` rejects, and the sender retries.
 *
 * @example
 * ```ts
 * const remote = { url: 'https://narad.example', topic: 'orders', username: 'shop', password: secret };
 * const sender = createHttpsSender({ folder: './outbox', remote });
 * await sender.send({ key: 'anna', payload });
 * ```
 */
export function createHttpsSender(options: HttpsSenderOptions): HttpsSender {
  const { folder, remote, queues = 4, logger = CONSOLE, onRefused = 'wait' } = options;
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
  const sealed = sealedRemote({ ...remote, name: REMOTE }, keys, { leastPasswordBytes: 1 });
  return new FolderSender({ folder, remote: sealed.remote, keys, topic: remote.topic, queues, logger, onRefused });
}

class FolderSender implements HttpsSender {
  private readonly stopping = sharedAbortController();
  private readonly outbox = new Outbox((call) => this.use(({ store }) => call(store)));
  /** A field with `#` is never printed, so a logged sender shows no settings and no records. */
  readonly #keeper: DeliveryKeeper;
  private stopped: Promise<void> | undefined;

  constructor(settings: DeliverySettings) {
    this.#keeper = new DeliveryKeeper(settings);
  }

  async send(record: TopicRecord): Promise<number> {
    checkRecord(record);
    const size = Buffer.byteLength(record.payload);
    if (size < 1 || size > MOST_PAYLOAD_BYTES) {
      throw new IsthmusError('invalidArgument', `a payload of ${size} bytes: it must have 1 to ${MOST_PAYLOAD_BYTES}`);
    }
    // The store copies a record at once, but the first calls wait for the folder to open.
    const kept = this.#keeper.current
      ? record
      : { key: Buffer.from(record.key ?? ''), payload: Buffer.from(record.payload) };
    return this.use(({ store }) => store.topics.append(OUTBOX, 0, kept));
  }

  async flush({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    signal?.throwIfAborted();
    await this.use(({ store }) => store.topics.flushed());
    const end = await this.use(({ store }) => store.topics.next(OUTBOX, 0));
    const isSent = () => this.use(({ store }) => store.topics.first(OUTBOX, 0) >= end);
    await withSignals([this.stopping.signal, ...(signal === undefined ? [] : [signal])], (either) =>
      pollUntil(systemClock, isSent, { intervalMs: POLL_MS, signal: either }),
    );
  }

  status(): HttpsSenderStatus {
    return this.#keeper.status();
  }

  blockedRecord(): RefusedRecord | undefined {
    return this.#keeper.current?.blockedRecord();
  }

  skip(offset: number): Promise<void> {
    return this.use((delivery) => delivery.skip(offset));
  }

  acceptTarget(): Promise<void> {
    return this.use((delivery) => delivery.acceptTarget());
  }

  replicatorPorts(options: SenderReplicationOptions): SenderReplicationPorts {
    return replicatorPorts(this.outbox, options);
  }

  stop(): Promise<void> {
    this.stopping.abort();
    this.stopped ??= this.#keeper.stop(this.outbox.settled());
    return this.stopped;
  }

  private use<T>(call: (delivery: Delivery) => T | Promise<T>): Promise<T> {
    return this.#keeper.use((delivery) => {
      if (this.stopping.signal.aborted) throw stoppedError();
      return call(delivery);
    });
  }
}
