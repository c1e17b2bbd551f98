/** The two classes of the first release that `SharedLimit` has replaced. */
import type { Amount, RateLimitSettings } from '../core/index.js';
import { systemClock } from '../platform/index.js';
import type { Clock } from '../ports/index.js';
import { SharedLimit } from '../runtime/index.js';
import type { BudgetReport } from './budget-report.js';

type Budget = Pick<BudgetReport, 'bytesPerSecond' | 'slots'>;

/** @deprecated Use `SharedLimit` of `isthmus`. It has no default limits, and its `configure` replaces all settings. */
export class SlowPath extends SharedLimit {
  private budget: Budget;
  private waitedMs = 0;

  constructor(
    { bytesPerSecond = 16 * 1024 * 1024, slots = 4 }: Partial<Budget> = {},
    private readonly time: Clock = systemClock,
  ) {
    super({ bytesPerSecond, slots }, time);
    this.budget = { bytesPerSecond, slots };
  }

  override acquire(key: unknown, amount: Amount, onGranted: () => void): void {
    const askedAtMs = this.time.now();
    super.acquire(key, amount, () => {
      this.waitedMs += this.time.now() - askedAtMs;
      onGranted();
    });
  }

  override configure(change: RateLimitSettings): void {
    const { bytesPerSecond = this.budget.bytesPerSecond, slots = this.budget.slots } = change;
    super.configure({ bytesPerSecond, slots });
    this.budget = { bytesPerSecond, slots };
  }

  override report(): BudgetReport {
    return { ...super.report(), ...this.budget, throttled: new Map([['all segments', { totalMs: this.waitedMs }]]) };
  }
}

/** @deprecated Use `SharedLimit` of `isthmus`. */
export class RemoteRate extends SharedLimit {
  constructor(settings: RateLimitSettings = {}, clock?: Clock) {
    super(settings, clock);
  }
}
