/** Reads after how long the brokers delete a subscription without a consumer, at most once in a while for each namespace. */
import { systemClock } from '../../../platform/index.js';
import { type Known, limitsOf, type PulsarAdmin, readNamespace } from '../admin/index.js';
import { required } from '../topic/index.js';

export class SubscriptionExpiries {
  private readonly known = new Map<string, { readonly atMs: number; readonly minutes: Promise<Known<number>> }>();

  constructor(
    private readonly admin: PulsarAdmin,
    private readonly keptMs: number,
  ) {}

  /** 0 without an expiry. */
  minutes(namespace: string): Promise<Known<number>> {
    const atMs = systemClock.now();
    const known = this.known.get(namespace);
    if (known !== undefined && atMs - known.atMs < this.keptMs) return known.minutes;
    const minutes = readNamespace(this.admin, namespace, limitsOf).then(
      (limits) => required(limits, `the limits of ${namespace}`).subscriptionExpirationMinutes,
    );
    this.known.set(namespace, { atMs, minutes });
    minutes.catch(() => this.known.delete(namespace));
    return minutes;
  }
}
