/** Reads after how long the brokers delete a subscription without a consumer. */
import type { Known, PulsarAdmin } from '../admin/index.js';
import { recentLimits } from '../topic/index.js';

/** How long a new expiry can go unnoticed. */
const MAX_AGE_MS = 15_000;

export class SubscriptionExpiries {
  constructor(private readonly admin: PulsarAdmin) {}

  /** 0 without an expiry. */
  async minutes(namespace: string): Promise<Known<number>> {
    return (await recentLimits(this.admin, namespace, MAX_AGE_MS)).subscriptionExpirationMinutes;
  }
}
