/** Looks after the subscriptions of sleeping topics. They have no consumer, so an operator or an expiry can delete them. */

import { allEnded } from '../../../platform/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { Known } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { isTaken, reasonOf } from '../protocol/index.js';
import { askConsumer } from '../reading/index.js';
import { recentLimits, required, subscriptionsOf } from '../topic/index.js';

/** An active segment, and the Pulsar topic that stores it. */
export interface WatchedSegment {
  readonly segmentId: number;
  readonly topic: string;
}

export class IdleSubscriptions {
  constructor(private readonly cluster: PulsarConnection) {}

  /** True if the brokers are known to delete the subscriptions of a topic that have no consumer. */
  async expire(topic: string): Promise<boolean> {
    const minutes = await this.expiryMinutes(topic);
    return minutes !== 'unknown' && minutes > 0;
  }

  /**
   * True if each segment has the subscription of each destination, without a backlog. Unless the brokers are known to have no expiry,
   * a consumer then connects for a moment, which starts the time to the expiry again. Rejects if the brokers do not answer.
   */
  async keep(topic: string, segments: readonly WatchedSegment[], destinations: readonly string[]): Promise<boolean> {
    const { name: from, admin, subscriptionPrefix } = this.cluster;
    const names = destinations.map((to) => subscriptionsOf(subscriptionPrefix, from, to).subscription);
    const found = required(await admin.subscriptions(`topic://${topic}`), `the statistics of ${topic}`);
    for (const name of names) {
      const { backlogs, unavailable } = found.get(name) ?? {};
      const unknown = segments.find(({ segmentId }) => unavailable?.includes(segmentId));
      if (unknown !== undefined) throw new Error(`the statistics of ${topic} lack segment ${unknown.segmentId}`);
      if (segments.some(({ segmentId }) => backlogs?.get(segmentId) !== 0)) return false;
    }
    if ((await this.expiryMinutes(topic)) !== 0)
      await allEnded(names.flatMap((name) => segments.map((segment) => this.connectBriefly(segment, name))));
    return true;
  }

  private async connectBriefly({ topic }: WatchedSegment, subscription: string): Promise<void> {
    const answer = await askConsumer(this.cluster.client, { topic, subscription, durable: true });
    // The consumer of another process prevents the expiry too.
    if (answer.type !== 'answered' && !isTaken(answer))
      throw new Error(`subscription ${subscription} of ${topic}: ${reasonOf(answer)}`);
  }

  private async expiryMinutes(topic: string): Promise<Known<number>> {
    return (await recentLimits(this.cluster.admin, namespaceOf(topic))).subscriptionExpirationMinutes;
  }
}
