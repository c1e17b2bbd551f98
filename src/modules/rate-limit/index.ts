/**
 * A rate limiter shared by many segments. It limits bytes per second, messages per second and concurrent operations. Requests are
 * granted in FIFO order, so that neither large nor small requests starve.
 */
import { IsthmusError, show } from '../../modules/errors.js';

/** The settings of a rate limiter. Each value must be at least 1; an omitted value means unlimited. */
export interface RateLimitSettings {
  readonly bytesPerSecond?: number | undefined;
  readonly messagesPerSecond?: number | undefined;
  /** The maximum number of rate-limited operations that may run concurrently. */
  readonly slots?: number | undefined;
}

/** The size of an operation that a rate limit counts. */
export interface Amount {
  readonly bytes: number;
  readonly messages: number;
}

/** What the caller of a `RateLimit` must do next. */
export type RateLimitEffect =
  /** The rate limiter grants a permit to the request identified by `key`. Call `release` when the operation has finished. */
  | { readonly type: 'granted'; readonly key: unknown }
  /** Asks the caller to call `tick` at this time. Replaces any timer requested earlier. */
  | { readonly type: 'wake'; readonly atMs: number };

/** How busy a rate limit is. */
export interface RateLimitReport {
  /** Number of operations that currently hold a permit of the rate limiter. */
  readonly holding: number;
  readonly waiting: number;
  /** Utilisation of the byte rate limit, 0 to 1, averaged over about one minute. */
  readonly utilisation: number;
  /** Utilisation of the concurrency limit, 0 to 1, averaged over about one minute. */
  readonly slotUtilisation: number;
}

/** The burst allowance: unused capacity accumulates for at most this many milliseconds. */
const SAVED_MS = 100;
/** The approximate window over which utilisation is averaged, in milliseconds. */
const AVERAGED_MS = 60_000;

/** Decides when each operation may start. Every method returns effects, which the caller carries out. */
export class RateLimit {
  private readonly bytes = new Rate();
  private readonly messages = new Rate();
  private slots = Number.POSITIVE_INFINITY;
  private readonly waiting = new Map<unknown, Amount>();
  private readonly holding = new Set<unknown>();
  private utilisation = 0;
  private slotUtilisation = 0;

  /** Throws `invalidArgument` for a limit below 1, because it could block all operations forever. */
  constructor(
    settings: RateLimitSettings,
    private refilledAtMs: number,
  ) {
    this.configure(settings, refilledAtMs);
  }

  /** Replaces the rate limiter's settings. If a value is below 1, throws `invalidArgument` and changes nothing. */
  configure(settings: RateLimitSettings, nowMs: number): readonly RateLimitEffect[] {
    for (const [name, value] of Object.entries(settings)) {
      if (value !== undefined && !(Number.isFinite(value) && value >= 1)) {
        throw new IsthmusError('invalidArgument', `${name} is ${String(value)}: it must be a number of at least 1`);
      }
    }
    this.refill(nowMs);
    const { bytesPerSecond, messagesPerSecond, slots } = settings;
    this.bytes.perSecond = bytesPerSecond ?? Number.POSITIVE_INFINITY;
    this.messages.perSecond = messagesPerSecond ?? Number.POSITIVE_INFINITY;
    this.slots = slots ?? Number.POSITIVE_INFINITY;
    return this.serve();
  }

  /** The recommended maximum bytes and messages per permit, so that one request does not delay the others for long. */
  get share(): Amount {
    return { bytes: this.bytes.share, messages: this.messages.share };
  }

  /**
   * Requests a permit for an operation that costs `amount`. The cost is charged after the grant, so it delays only later
   * requests. Throws `invalidArgument` if `key` already has a permit or a pending request.
   */
  acquire(key: unknown, amount: Amount, nowMs: number): readonly RateLimitEffect[] {
    if (this.holding.has(key) || this.waiting.has(key)) {
      throw new IsthmusError('invalidArgument', `key ${show(key)}: it already has an operation; release it first`);
    }
    this.refill(nowMs);
    this.waiting.set(key, amount);
    return this.serve();
  }

  /** Releases the permit of `key`, or cancels its pending request. Does nothing if there is neither. */
  release(key: unknown, nowMs: number): readonly RateLimitEffect[] {
    this.refill(nowMs);
    this.waiting.delete(key);
    this.holding.delete(key);
    return this.serve();
  }

  tick(nowMs: number): readonly RateLimitEffect[] {
    this.refill(nowMs);
    return this.serve();
  }

  report(nowMs: number): RateLimitReport {
    this.refill(nowMs);
    const { holding, waiting, utilisation, slotUtilisation } = this;
    return { holding: holding.size, waiting: waiting.size, utilisation, slotUtilisation };
  }

  private refill(nowMs: number): void {
    const ms = nowMs - this.refilledAtMs;
    if (ms <= 0) return;
    this.refilledAtMs = nowMs;
    const weight = 1 - Math.exp(-ms / AVERAGED_MS);
    this.utilisation += weight * (this.bytes.pass(ms) / ms - this.utilisation);
    this.slotUtilisation += weight * (Math.min(1, this.holding.size / this.slots) - this.slotUtilisation);
    this.messages.pass(ms);
  }

  private serve(): readonly RateLimitEffect[] {
    const effects: RateLimitEffect[] = [];
    for (const [key, { bytes, messages }] of this.waiting) {
      if (this.holding.size >= this.slots) break;
      const waitMs = Math.max(this.bytes.waitMs, this.messages.waitMs);
      if (waitMs > 0) {
        effects.push({ type: 'wake', atMs: this.refilledAtMs + waitMs });
        break;
      }
      this.waiting.delete(key);
      this.holding.add(key);
      this.bytes.take(bytes);
      this.messages.take(messages);
      effects.push({ type: 'granted', key });
    }
    return effects;
  }
}

class Rate {
  perSecond = Number.POSITIVE_INFINITY;
  /** The token bucket's deficit, in thousandths of a byte or message to avoid rounding. Negative if tokens are available. */
  private debt = 0;

  get share(): number {
    return Math.max(1, Math.floor((this.perSecond * SAVED_MS) / 1_000));
  }

  /** The time until the next request may be granted, in whole milliseconds. */
  get waitMs(): number {
    return Math.max(0, Math.ceil(this.debt / this.perSecond));
  }

  take(amount: number): void {
    if (this.perSecond < Number.POSITIVE_INFINITY) this.debt += amount * 1_000;
  }

  /** Refills the token bucket for `ms` elapsed milliseconds. Returns the refill time: less than `ms` if the bucket fills up. */
  pass(ms: number): number {
    if (this.perSecond === Number.POSITIVE_INFINITY) {
      this.debt = 0;
      return 0;
    }
    const neededMs = Math.max(0, Math.min(ms, this.debt / this.perSecond + SAVED_MS));
    this.debt -= neededMs * this.perSecond;
    return neededMs;
  }
}
