/** Sends the records of a folder to the target topic, for as long as this process owns the folder. */
import { isIP } from 'node:net';
import { IsthmusError, messageOf } from '../../modules/errors.js';
import { callHost, sharedAbortController, sleepOrAbort, systemClock } from '../../platform/index.js';
import { canonicalUrl } from '../address-filter/index.js';
import type { CredentialKeys } from '../credentials/index.js';
import type { CheckWarning, RefusedRecord } from '../machine/index.js';
import type { StoredLink, StoredRemote } from '../ports/index.js';
import { type SenderStore, takeSenderStore } from '../store/index.js';
import { watchFormerTopics } from './former-topics.js';
import type { HttpsSenderOptions, HttpsSenderStatus } from './https-sender-types.js';
import { type LinkAnswer, type LinkRefusal, refused } from './link-answers.js';
import type { RefusalHandler } from './machine-run.js';
import { OUTBOX } from './outbox.js';
import { createRemoteSender, type RemoteSender } from './remote-sender.js';
import { TopicConsent } from './topic-consent.js';

const CHECK_RETRY_MS = 6_000;
/** The target server locks a user out after five wrong passwords in quick succession. */
const LOGIN_RETRY_MS = 30_000;
/** The folder has this key from a change of the URL or the user until the target server has passed the checks. */
const UNCHECKED = 'unchecked';
const POLL_MS = 20;
const STOP_TIMEOUT_MS = 3_000;
/** A status is often logged, and the target server's explanation can quote the payload. */
const SEE_BLOCKED_RECORD = 'the target does not accept a record: blockedRecord() has its explanation';

const WARNINGS: Readonly<Record<CheckWarning, string>> = {
  certificate_ends_soon: 'the certificate of the target expires within 14 days',
  target_has_schema: 'the target topic has a schema, so it can refuse records: see the option onRefused',
  no_loop_detection: 'the target does not report whether its topic is copied onward',
  no_topic_id: 'the target topic has no ID, so the sender cannot notice if it is replaced',
  users_not_served: 'the target does not show whether the user is an administrator',
  short_retention: 'the source topic keeps its records for less than 72 hours',
  small_batches: 'the target accepts only 100 records per request',
};

/** The checked options of a sender. The password is in `remote`, encrypted with `keys`. */
export interface DeliverySettings extends Required<Omit<HttpsSenderOptions, 'remote'>> {
  readonly remote: StoredRemote;
  readonly keys: CredentialKeys;
  readonly topic: string;
}

export function log(
  { logger }: DeliverySettings,
  level: 'error' | 'warn',
  message: string,
  fields: Readonly<Record<string, string>>,
): void {
  callHost('logger', () => logger[level](message, fields));
}

export class Delivery {
  private readonly stopping = sharedAbortController();
  private readonly sender: RemoteSender;
  private readonly attaching: Promise<void>;
  private readonly watching: Promise<void>;
  private refusal: LinkRefusal | undefined;

  /** Opens the folder, takes it from any other process, and starts to send. */
  static async start(settings: DeliverySettings): Promise<Delivery> {
    const { folder, remote, topic, queues } = settings;
    const store = await takeSenderStore(folder);
    try {
      await store.topics.create(OUTBOX);
      const consent = await TopicConsent.open(store, topic);
      const before = store.registry.current.remotes[0]?.binding ?? remote.binding;
      if (before.url !== remote.binding.url || before.username !== remote.binding.username) {
        await store.tables.write(new Map([[UNCHECKED, true]]));
      }
      await store.registry.setRemote(remote);
      const [link] = store.registry.current.links;
      if (link !== undefined && link.queues !== queues) await store.registry.changeLinks({ queues });
      return new Delivery(settings, store, consent);
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  private constructor(
    private readonly settings: DeliverySettings,
    readonly store: SenderStore,
    private readonly consent: TopicConsent,
  ) {
    const { remote, keys, logger, onRefused } = settings;
    const { registry, cursors } = store;
    const { host, port } = canonicalUrl(remote.binding.url);
    const guard = { allowedHosts: [host], allowedPorts: [port], allowAddresses: ownAddresses(host) };
    const decide: RefusalHandler = typeof onRefused === 'function' ? onRefused : () => onRefused;
    this.sender = createRemoteSender(
      { registry, parents: consent.parents(), cursors, logger },
      { keys, guard, onRefused: decide, stopTimeoutMs: STOP_TIMEOUT_MS },
    );
    this.sender.start();
    const report = (reason: string) => log(settings, 'error', 'records for another topic wait', { reason });
    this.watching = watchFormerTopics(consent, report, this.stopping.signal);
    this.attaching = this.attach();
  }

  get isStopped(): boolean {
    return this.stopping.signal.aborted;
  }

  get skipped(): number {
    return this.sender.status().links[0]?.report?.fanoutRemoteSkippedRecordsTotal ?? 0;
  }

  status(): HttpsSenderStatus {
    const { tables } = this.store;
    const status = this.sendingStatus();
    const { state, reason, unsent } = status;
    if (tables.isTaken()) return { state: 'unavailable', reason: 'another process uses the folder now', unsent };
    const failure = tables.failure();
    if (failure === undefined) return status;
    // A problem of the target stays visible, because it is usually why the disk is full.
    return {
      ...status,
      state: state === 'running' || state === 'unknown' ? 'unavailable' : state,
      reason: reason === undefined ? failure : `${reason}; ${failure}`,
    };
  }

  blockedRecord(): RefusedRecord | undefined {
    return this.sender.blockedRecord(OUTBOX, 0);
  }

  async skip(offset: number): Promise<void> {
    done(await this.sender.skip(OUTBOX, 0, offset));
  }

  async acceptTarget(): Promise<void> {
    const { consent, link } = this;
    // Until records for another topic block the folder, the call can only mean that the sender's own topic was replaced.
    if (consent.isBlocking) return consent.give();
    // The link gets the new topic, with its ID, as soon as that topic passes the checks.
    if (link?.topic !== this.settings.topic) return;
    const resume = () => {
      if (this.isStopped) throw new IsthmusError('invalidArgument', 'the sender is stopped, or has lost its folder');
      return this.sender.resume(OUTBOX, { acceptTarget: true });
    };
    let answer = await resume();
    // Checks are paced, and the sender may just have made one itself.
    if (answer.type === 'refused' && answer.retryAfterMs !== undefined) {
      await sleepOrAbort(systemClock, answer.retryAfterMs, this.stopping.signal);
      answer = await resume();
    }
    if (answer.type === 'done') this.warn(answer.warnings);
    done(answer);
  }

  /** Stops sending, and stores the progress. The folder stays open. */
  async stop(): Promise<void> {
    this.stopping.abort();
    // Stop the sender first: that ends a check of the target server that is in progress.
    await this.sender.stop();
    await this.attaching;
    await this.watching;
  }

  private get link(): StoredLink | undefined {
    return this.store.registry.current.links[0];
  }

  private sendingStatus(): HttpsSenderStatus {
    const { store, consent } = this;
    const { links, remotes } = this.sender.status();
    const partition = links[0]?.partitions[0];
    const unsent =
      partition === undefined
        ? store.topics.count(OUTBOX, 0, 0) - store.sentAhead(OUTBOX, this.link?.attachEpoch ?? 0, 0).length
        : store.topics.count(OUTBOX, 0, partition.offset + partition.sentAhead);
    const { question } = consent;
    if (question !== undefined && consent.isBlocking) return { state: 'target_replaced', reason: question, unsent };
    const { state = this.refusal?.class ?? 'unknown', status } =
      (this.refusal === undefined && links[0]?.summary) || {};
    const blocked = this.blockedRecord();
    const isExplained = state === blocked?.state && blocked.reason !== undefined;
    const reason = state === 'tls_failed' ? remotes[0]?.dials.tlsFailure : isExplained ? SEE_BLOCKED_RECORD : undefined;
    return {
      state,
      unsent,
      ...(status !== undefined && { status }),
      ...(reason !== undefined && { reason }),
      ...(blocked !== undefined && { blockedAt: { offset: blocked.offset, state: blocked.state } }),
    };
  }

  private warn(warnings: readonly CheckWarning[]): void {
    for (const warning of warnings) log(this.settings, 'warn', WARNINGS[warning], { warning });
  }

  /** Starts to send. For a new topic, URL or user, it first repeats the checks of the target server until they pass. */
  private async attach(): Promise<void> {
    const { store, sender } = this;
    const { topic } = this.settings;
    const { signal } = this.stopping;
    const isUnchecked = store.tables.get(UNCHECKED) !== undefined;
    await this.consent.unblocked(signal);
    while (!signal.aborted && (isUnchecked || this.link?.topic !== topic)) {
      const answer = await this.checkAndLink().catch((error: unknown) => refused(503, messageOf(error)));
      if (answer.type === 'done') {
        this.warn(answer.warnings);
        // If this write fails, the next start only repeats the checks.
        if (isUnchecked) await store.tables.write(new Map([[UNCHECKED, undefined]])).catch(() => undefined);
        break;
      }
      if (answer.reason !== this.refusal?.reason && !signal.aborted) {
        log(this.settings, 'error', 'the target is not ready, so records wait', { reason: answer.reason });
      }
      this.refusal = answer;
      await sleepOrAbort(systemClock, answer.class === 'auth_failed' ? LOGIN_RETRY_MS : CHECK_RETRY_MS, signal);
    }
    this.refusal = undefined;
    // The sender polls the registry, so it can still have the link to the previous topic.
    const isOutdated = () => sender.status().links.some((link) => link.topic !== topic);
    while (!signal.aborted && isOutdated()) await sleepOrAbort(systemClock, POLL_MS, signal);
    sender.takePartition(OUTBOX, 0);
  }

  /** Checks the target server, and then stores the link to the topic. An existing link keeps its progress. */
  private async checkAndLink(): Promise<LinkAnswer> {
    const { remote, topic, queues } = this.settings;
    const request = { parent: OUTBOX, child: OUTBOX, remote: remote.binding.name, topic, queues };
    if (this.link === undefined) return this.sender.attach({ ...request, from: 'earliest' });
    const answer = await this.sender.test(request);
    if (answer.type === 'done' && this.link.topic !== topic) {
      await this.store.registry.changeLinks({ topic, targetId: answer.targetId ?? '' });
    }
    return answer;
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
