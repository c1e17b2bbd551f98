/**
 * Finds out why the state namespace of a cluster does not serve, and prepares it again if the cluster has returned without it. It asks
 * in the background, and only once while all is well.
 */

import { messageOf } from '../../../modules/errors.js';
import { systemClock } from '../../../platform/index.js';
import { type Condition, conditionOf } from '../../../supervisor/core/health/index.js';
import type { Finding, Notify } from '../../../supervisor/ports/index.js';
import { checkAnswers, checkStateIsLocal, type PulsarConnection } from '../connection/index.js';
import { createState } from './internal-topics.js';

/** Other brokers take the topics of a dead one when its session has expired, by default after 30 to 60 s. */
const TAKEOVER_MS = 90_000;
/** An answer counts for this time, because a cluster that hangs makes the next request wait. */
const ANSWER_MS = 35_000;
const ASK_MS = { brokers: 4_000, policy: 30_000, preparation: 10_000 };
/** Three requests for the policy fail in this time. */
const UNREAD_MS = 80_000;

/** A check that runs at most once at a time, and with pauses. */
class Probe {
  /** The latest answer. It stays after a failure. */
  findings: readonly Finding[] | undefined;
  failure: string | undefined;
  answeredAtMs = Number.NEGATIVE_INFINITY;
  private isRunning = false;

  constructor(
    private readonly ask: () => Promise<readonly Finding[]>,
    private readonly pauseMs: number,
  ) {}

  get hasPassed(): boolean {
    return this.failure === undefined && this.findings?.length === 0;
  }

  async renew(): Promise<void> {
    if (this.isRunning || systemClock.now() - this.answeredAtMs < this.pauseMs) return;
    this.isRunning = true;
    try {
      this.findings = await this.ask();
      this.failure = undefined;
    } catch (error) {
      this.failure = messageOf(error);
    }
    this.answeredAtMs = systemClock.now();
    this.isRunning = false;
  }
}

export class StateWatch {
  /** Why this process has last failed to get the lock. */
  lockFailure: string | undefined;
  private disconnected: { readonly sinceMs: number; readonly brokers: Probe } | undefined;
  private readonly policy: Probe;
  /** Present once the cluster has been prepared. */
  private notify: Notify | undefined;
  /** Present from the loss of the connection until the state namespace is known to be complete again. */
  private preparation: Probe | undefined;

  constructor(private readonly connection: PulsarConnection) {
    this.policy = new Probe(async () => (await checkStateIsLocal(connection)) ?? [], ASK_MS.policy);
  }

  /** True while the state topic does not answer, but other brokers do, and may still take it over. */
  get awaitsTakeover(): boolean {
    if (this.disconnected === undefined) return false;
    const { sinceMs, brokers } = this.disconnected;
    const nowMs = systemClock.now();
    return nowMs - sinceMs < TAKEOVER_MS && brokers.hasPassed && nowMs - brokers.answeredAtMs < ANSWER_MS;
  }

  prepared(notify: Notify): void {
    this.notify = notify;
  }

  refresh(): void {
    const { connection, policy } = this;
    const { state } = connection;
    // Nothing else may need the state topic now, and a cluster must not count as unreachable because it got no request.
    state.connectSoon();
    this.prepareAgain();
    if (state.isConnected) {
      this.disconnected = undefined;
      if (state.lacksLeader || !policy.hasPassed) void policy.renew();
      return;
    }
    const nowMs = systemClock.now();
    this.disconnected ??= { sinceMs: nowMs, brokers: new Probe(() => checkAnswers(connection, false), ASK_MS.brokers) };
    if (nowMs - this.disconnected.sinceMs < TAKEOVER_MS) void this.disconnected.brokers.renew();
  }

  /** A connection does not show that nothing is missing, because a broker can create the state topic itself, without its policies. */
  private prepareAgain(): void {
    const { connection, notify, disconnected } = this;
    if (notify === undefined) return;
    if (connection.state.isConnected && this.preparation?.hasPassed) this.preparation = undefined;
    // A connection that is lost for a moment, or is still to be opened, costs no request.
    if (disconnected !== undefined && systemClock.now() - disconnected.sinceMs >= ASK_MS.brokers)
      this.preparation ??= new Probe(() => createState(connection, notify), ASK_MS.preparation);
    void this.preparation?.renew();
  }

  *conditions(): Iterable<Condition> {
    const { name: cluster, state, lockTopic } = this.connection;
    const place = { cluster };
    const [replicated] = this.policy.findings ?? [];
    if (replicated !== undefined) yield conditionOf({ ...replicated, code: 'stateNotPrepared', place });
    else if (state.isConnected && this.policy.failure !== undefined) {
      const cause = `it is not known whether Pulsar replicates the state namespace: ${this.policy.failure}`;
      const remedy = 'check that the admin REST of the cluster answers';
      yield { code: 'stateNotPrepared', place, cause, remedy, afterMs: UNREAD_MS };
    }
    if (!state.isConnected || !state.lacksLeader) return;
    const why = replicated?.what ?? this.lockFailure ?? 'another producer is connected to it';
    const cause = `no process is its leader, because none gets the lock ${lockTopic}: ${why}`;
    yield { code: 'leaderMissing', place, cause, ...(replicated && { remedy: replicated.remedy }) };
  }
}
