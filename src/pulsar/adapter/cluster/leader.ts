/**
 * Elects a leader among several processes: the one with the exclusive producer on a lock topic. The broker counts how often it
 * has granted this access, and this number is the term of the leader. If the leader receives no data from the broker for too
 * long, it resigns before the broker gives the lock to another process.
 */

import { checkInteger } from '../../../modules/errors.js';
import { Backoff, callHost, RETRY, sleepOrAbort, systemClock } from '../../../platform/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import {
  type Closed,
  type Producer,
  type ProducerOptions,
  type PulsarClient,
  type Refusal,
  reasonOf,
  SERVER_ERROR,
} from '../protocol/index.js';

/** The options of `leaderships`. */
export interface LeaderOptions {
  /** A client with the right to produce to the lock topic. */
  readonly client: PulsarClient;
  /**
   * The lock topic, `persistent://tenant/namespace/name`. It needs a durable subscription. Otherwise, the broker deletes the
   * unused topic, and the next leader gets a lower term than earlier ones.
   */
  readonly topic: string;
  /** The name of this process, unique among all running ones. */
  readonly name: string;
  /**
   * A leader resigns if its connection receives no data for this time, in milliseconds, 1,000..29,000; default 20,000. The
   * broker gives the lock to another process after 30 to 60 s without an answer. The time must be long enough for a ping and
   * its answer.
   */
  readonly silenceMs?: number;
  /** Called with the reason of each failed attempt to become the leader. The next attempt follows after a backoff. */
  readonly onFailure?: (reason: string) => void;
  /** @internal Called when the lock topic does not exist. */
  readonly onMissing?: () => void;
  readonly clock?: Clock;
}

/** One term of leadership. It survives a reconnect unless another process has become the leader in the meantime. */
export interface Leadership {
  readonly term: number;
  /** Resolves with the reason when this process is no longer the leader. */
  readonly ended: Promise<string>;
  /**
   * True while this process is the leader. Each call checks how long the broker has been silent, so a process that resumes after
   * a long pause gets false immediately, even before the promise `ended` resolves. It is also false between a
   * disconnect and the reconnect, because the broker may have given the lock to another process.
   */
  holds(): boolean;
}

const RETURN_MS = 250;
const CHECK_MS = 500;

/**
 * Competes for the leader lock in a loop, and yields each time this process becomes the leader. When the signal aborts, it
 * releases the lock and ends. Throws `invalidArgument` if the option `silenceMs` is out of range.
 */
export async function* leaderships(options: LeaderOptions, signal: AbortSignal): AsyncIterable<Leadership> {
  const { clock = systemClock, silenceMs = 20_000 } = options;
  checkInteger('silenceMs', silenceMs, 1_000, 29_000);
  const backoff = new Backoff(clock, RETRY.lock);
  while (!signal.aborted) {
    const attempt = new LockAttempt(options, clock, silenceMs);
    const stop = () => attempt.end('this process stops leading');
    signal.addEventListener('abort', stop, { once: true });
    try {
      const term = await attempt.begin();
      if (term !== undefined) {
        backoff.reset();
        yield { term, ended: attempt.ended, holds: () => attempt.holds() };
        await attempt.ended;
      }
    } finally {
      signal.removeEventListener('abort', stop);
      await attempt.close();
    }
    if (signal.aborted) return;
    await backoff.wait(signal);
  }
}

class LockAttempt {
  private readonly ending = Promise.withResolvers<string>();
  readonly ended = this.ending.promise;
  private producer: Producer | undefined;
  /** The term of this leader. Undefined until the process has the lock. */
  private epoch: bigint | undefined;
  private isReturning = false;
  private readonly over = new AbortController();

  constructor(
    private readonly options: LeaderOptions,
    private readonly clock: Clock,
    private readonly silenceMs: number,
  ) {}

  /** Waits until this process has the lock, and returns the term. Returns undefined if the attempt failed. */
  async begin(): Promise<number | undefined> {
    const { promise: ready, resolve: onReady } = Promise.withResolvers<void>();
    const refusal = await this.open({ access: 'waitForExclusive' }, onReady);
    if (refusal !== undefined) {
      this.failed(reasonOf(refusal));
      if (refusal.type === 'refused' && refusal.code === SERVER_ERROR.topicNotFound) this.options.onMissing?.();
      return undefined;
    }
    if (this.producer?.ready === false) await Promise.race([ready, this.ended]);
    if (this.over.signal.aborted) return undefined;
    this.epoch = this.producer?.topicEpoch;
    if (this.epoch === undefined) return undefined;
    void this.watchSilence();
    return Number(this.epoch);
  }

  holds(): boolean {
    this.checkSilence();
    return this.epoch !== undefined && !this.isReturning && !this.over.signal.aborted;
  }

  end(reason: string): void {
    this.over.abort();
    this.ending.resolve(reason);
  }

  async close(): Promise<void> {
    this.end('closed here');
    await this.producer?.close();
  }

  /**
   * Requests the leader lock by opening a producer on the lock topic, and returns the broker's refusal, if any. Closes the new
   * producer if this process stopped competing for the lock while the request was in flight.
   */
  private async open(
    access: Pick<ProducerOptions, 'access' | 'topicEpoch'>,
    onReady: () => void,
  ): Promise<Refusal | undefined> {
    const { client, topic, name } = this.options;
    const result = await client.openProducer(
      { topic, name, connection: 'lock', ...access },
      {
        onReceipt: () => undefined,
        onSendError: () => undefined,
        onReady,
        onClosed: (closed) => this.lost(closed),
      },
    );
    if (result.type !== 'opened') return result;
    if (this.over.signal.aborted) void result.producer.close();
    else this.producer = result.producer;
    return undefined;
  }

  private failed(reason: string): void {
    callHost('onFailure', () => this.options.onFailure?.(reason));
  }

  private lost(closed: Closed): void {
    if (this.epoch === undefined) {
      this.failed(reasonOf(closed));
      this.end(reasonOf(closed));
    } else void this.comeBack(this.epoch);
  }

  /**
   * Reacquires the leader lock after a disconnect, keeping the current term. Resigns if another process has the lock, or if that
   * takes too long. The next attempt then reports its failures.
   */
  private async comeBack(epoch: bigint): Promise<void> {
    this.isReturning = true;
    const endMs = this.clock.now() + this.silenceMs;
    while (!this.over.signal.aborted) {
      const refusal = await this.open({ access: 'exclusive', topicEpoch: epoch }, () => undefined);
      if (refusal === undefined) {
        const granted = this.producer?.topicEpoch;
        if (granted !== epoch) this.end(`the lock has another epoch: ${granted} instead of ${epoch}`);
        this.isReturning = false;
        return;
      }
      if (isFinal(refusal) || this.clock.now() >= endMs) return this.end(`the lock is lost: ${reasonOf(refusal)}`);
      await sleepOrAbort(this.clock, RETURN_MS, this.over.signal);
    }
  }

  /** Resigns as leader if the broker has sent nothing for too long, because another process may have the leader lock by now. */
  private checkSilence(): void {
    const silentMs = this.clock.now() - (this.producer?.lastHeardMs ?? 0);
    if (silentMs > this.silenceMs) this.end(`the broker sent nothing for ${silentMs} ms`);
  }

  private async watchSilence(): Promise<void> {
    while (!this.over.signal.aborted) {
      await sleepOrAbort(this.clock, CHECK_MS, this.over.signal);
      if (!this.over.signal.aborted) this.checkSilence();
    }
  }
}

/**
 * True if a refused request for the leader lock must not be retried: another process has the lock, or permission is denied. Other
 * refusals are transient, for example while the broker still considers our previous connection open.
 */
function isFinal(refusal: Refusal): boolean {
  const { producerFenced, authorization } = SERVER_ERROR;
  return refusal.type === 'refused' && (refusal.code === producerFenced || refusal.code === authorization);
}
