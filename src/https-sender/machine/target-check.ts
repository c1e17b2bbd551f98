/**
 * Checks the target topic of a replication link regularly. The link stops if the target topic itself replicates to a remote, or
 * was replaced by another topic of the same name. An unanswered check does not stop the link.
 */
import {
  type ChildrenListing,
  childrenListing,
  describeRequest,
  jsonObject,
  listingRequest,
  type ReadClass,
  readClass,
} from './answers.js';
import { count, type LinkCounters } from './counters.js';
import type { Hub } from './hub.js';
import type { HttpOutcome, StoredLink } from './ports.js';
import type { FailedAnswer, Runnable } from './remote-health.js';
import type { SharedRemote } from './shared-remote.js';
import { type Condition, stateOfClass } from './states.js';

export const STOP_RETRY_MS = 30_000;
const ERROR_RETRY_MS = 30_000;
const JITTER = 0.2;

/** A send queue or a partition sender that waits for a check of the target topic. */
export interface CheckAsker extends Runnable {
  readonly hasRecords: boolean;
  checked(): void;
}

type TargetVerdict = 'fine' | 'target_has_remote_children' | 'target_replaced';

/** Refuses a target topic that replicates onward to another remote, or that was recreated (its ID differs from `recordedId`). */
export function judgeTarget(listing: ChildrenListing, recordedId: string, describedId?: string): TargetVerdict {
  if (listing.hasRemoteChild) return 'target_has_remote_children';
  const id = listing.topicId ?? (describedId === '' ? undefined : describedId);
  return id !== undefined && id !== recordedId ? 'target_replaced' : 'fine';
}

/** Errors of a target topic check that still prove that the target server is reachable. */
const REACHED: ReadonlySet<ReadClass> = new Set(['forbidden', 'target_missing', 'redirect_refused', 'unknown']);

interface Running {
  readonly key: string;
  readonly starter: CheckAsker;
  readonly wasHealthy: boolean;
}

export class TargetCheck {
  /** Set while a target topic check has stopped replication: the problem that it found, and the time of the next check. */
  stop: { readonly state: Exclude<TargetVerdict, 'fine'>; dueMs: number } | undefined;
  /** Why the last check failed; undefined if it succeeded, or if accepted records prove that the target server works. */
  failed: Condition | undefined;
  /** For each recent error of a target topic check: whether the server still accepted records, which makes the error harmless. */
  private readonly isHarmless = new Map<string, boolean>();
  private hasAccepted = false;
  verifiedMs: number | undefined;
  /**
   * The schedule of the next target topic check. The check becomes due immediately if the credential changes, the target topic ID
   * changes, or the circuit breaker opens. `key` is used to detect these events.
   */
  private next: { readonly key: string | undefined; readonly atMs: number } = { key: undefined, atMs: 0 };
  private running: Running | undefined;
  private readonly waiting = new Set<CheckAsker>();

  constructor(
    private readonly hub: Hub,
    private readonly remote: SharedRemote,
    private readonly link: () => StoredLink,
    private readonly counters: LinkCounters,
    private readonly onChecked: (hasResumed: boolean) => void,
  ) {}

  force(): void {
    this.next = { key: undefined, atMs: 0 };
  }

  accepted(): void {
    this.hasAccepted = true;
    this.failed = undefined;
    for (const failure of this.isHarmless.keys()) this.isHarmless.set(failure, true);
  }

  /** If a problem with the target topic has stopped replication, rechecks the topic now, in case an operator has fixed it. */
  retryNow(): void {
    if (this.stop !== undefined) this.stop.dueMs = this.hub.nowMs;
  }

  get dueMs(): number {
    if (this.running !== undefined) return Number.POSITIVE_INFINITY;
    return this.next.key === this.key ? Math.min(this.next.atMs, this.stop?.dueMs ?? Number.POSITIVE_INFINITY) : 0;
  }

  /** Starts a check of the target topic if due. Returns true if the caller may send now; otherwise calls it back later. */
  passes(asker: CheckAsker): boolean {
    if (this.running === undefined) {
      if (this.hub.nowMs < this.dueMs) return true;
      this.start(asker);
    }
    const mustWait = this.stop !== undefined || this.next.key !== this.key;
    // Remove a caller from the waiting list once it may send. Otherwise a later wake-up would make it send its records twice.
    if (mustWait) this.waiting.add(asker);
    else this.waiting.delete(asker);
    return !mustWait;
  }

  leave(asker: CheckAsker): void {
    this.waiting.delete(asker);
  }

  private get key(): string {
    return `${this.remote.credential} ${this.remote.health.epoch} ${this.link().targetId}`;
  }

  private start(starter: CheckAsker): void {
    this.running = { key: this.key, starter, wasHealthy: this.remote.health.isGood };
    const { topic } = this.link();
    this.remote.request(listingRequest(topic), (outcome, isCurrent) => {
      const listing = childrenListing(outcome);
      if (listing === undefined) return this.ended(outcome, isCurrent);
      const judge = (describedId?: string) => judgeTarget(listing, this.link().targetId, describedId);
      if (listing.hasRemoteChild || listing.topicId !== undefined) return this.ended(judge(), isCurrent);
      this.remote.request(describeRequest(topic), (described, isStillCurrent) => {
        const found = described.type === 'answer' && described.status === 200 ? jsonObject(described) : undefined;
        if (found === undefined) return this.ended(described, isStillCurrent);
        this.ended(judge(typeof found.id === 'string' ? found.id : ''), isStillCurrent);
      });
    });
  }

  /** Ends the check with its verdict, or with the outcome of the request that failed. */
  private ended(result: TargetVerdict | HttpOutcome, isCurrent: boolean): void {
    const { running, stop } = this;
    if (running === undefined) return;
    this.running = undefined;
    const askers = [...this.waiting];
    this.waiting.clear();
    const prober = askers.find((one) => this.remote.health.isProber(one)) ?? running.starter;
    if (stop !== undefined) stop.dueMs = this.hub.nowMs + STOP_RETRY_MS;
    if (typeof result === 'string') {
      this.take(result);
      this.reached(running, prober, isCurrent);
    } else this.requestFailed(running, prober, result, isCurrent);
    this.hasAccepted = false;
    this.onChecked(stop !== undefined && this.stop === undefined);
    for (const asker of askers) asker.checked();
  }

  private take(verdict: TargetVerdict): void {
    const { nowMs } = this.hub;
    this.failed = undefined;
    this.isHarmless.clear();
    if (verdict === 'fine') {
      this.stop = undefined;
      this.verifiedMs = nowMs;
    } else this.stop = { state: verdict, dueMs: nowMs + STOP_RETRY_MS };
  }

  private fail(name: ReadClass, { status }: FailedAnswer): void {
    const isHarmless = this.isHarmless.get(`${name} ${status}`) ?? false;
    this.isHarmless.set(`${name} ${status}`, isHarmless);
    this.failed = isHarmless || this.hasAccepted ? undefined : { state: stateOfClass(name), status };
    this.counters.fanoutRemoteCheckFailuresTotal++;
    count(this.remote.counters.remoteErrorsTotal, name);
  }

  private requestFailed(running: Running, asker: CheckAsker, outcome: HttpOutcome, isCurrent: boolean): void {
    const { health, limits } = this.remote;
    // An HTTP 200 response with an invalid body is attributed to a proxy (error class `edge`), not to the target server.
    const name = readClass(outcome) ?? 'edge';
    const answer = outcome.type === 'answer' ? outcome : {};
    if (isCurrent && outcome.type !== 'notSent') this.fail(name, answer);
    if (REACHED.has(name)) return this.reached(running, asker, isCurrent);
    const wasSent = outcome.type !== 'notSent' && outcome.type !== 'refused';
    const failure = name === 'auth_failed' || name === 'throttled' || name === 'tls_failed' ? name : 'unavailable';
    if (!isCurrent || !wasSent) {
      if (!asker.hasRecords || !isCurrent) health.handBack(asker);
    } else if (failure !== 'unavailable' || (health.isProber(asker) && !asker.hasRecords)) {
      health.failed(asker, failure, this.hub.nowMs, answer);
    }
    // Postpone the check, so that records can be sent meanwhile. The check is not postponed if its request was sent and the
    // circuit breaker was open at the start or end of the check.
    if (wasSent && !(running.wasHealthy && health.isGood)) return;
    this.plan(running.key, Math.min(limits.checkIntervalMs, ERROR_RETRY_MS));
  }

  /**
   * Plans the next check, and reports the server's answer to the circuit breaker. If records are waiting, a successful check
   * is not enough to close the breaker: the target server must also accept the records.
   */
  private reached({ key }: Running, asker: CheckAsker, isCurrent: boolean): void {
    const { health, limits } = this.remote;
    this.plan(key, limits.checkIntervalMs * (1 - JITTER + 2 * JITTER * this.hub.random.next()));
    if (!isCurrent) health.handBack(asker);
    else if (!asker.hasRecords) health.succeeded(asker);
  }

  private plan(key: string, inMs: number): void {
    this.next = { key, atMs: this.hub.nowMs + inMs };
  }
}
