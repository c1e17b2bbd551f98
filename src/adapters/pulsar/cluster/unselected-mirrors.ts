/**
 * Reports the mirrors of scalable topics on one cluster that no follower watches, because the configuration does not select them. The
 * stored roles name them, so other topics cost no request.
 */
import { type Condition, unselectedMirror, unselectedNearQuota } from '../../../core/health/index.js';
import { coverOf, type Selection, settingsFor } from '../../../core/selection/index.js';
import { CLUSTER_ROLES } from '../../../core/subscriptions/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { orUndefined, systemClock } from '../../../platform/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { pulsarSubscriptions } from '../subscriptions/index.js';
import { storeOf } from '../topic/index.js';

const LOOK_MS = 25_000;

export class UnselectedMirrors {
  /** By topic and subscription. */
  private found = new Map<string, readonly Condition[]>();
  /** Infinite while a look runs. */
  private dueAtMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly connection: PulsarConnection) {}

  conditions(): readonly Condition[] {
    return [...this.found.values()].flat();
  }

  /** Does nothing unless a look is due. A mirror that cannot be read keeps its conditions. Never rejects. */
  async refresh(selection: Selection): Promise<void> {
    if (systemClock.now() < this.dueAtMs || !this.connection.state.isConnected) return;
    this.dueAtMs = Number.POSITIVE_INFINITY;
    const found = new Map<string, readonly Condition[]>();
    for (const { topic, subscription, stored } of this.candidates(selection)) {
      const key = JSON.stringify([topic, subscription]);
      const conditions = await orUndefined(() => this.look(topic, subscription, stored));
      found.set(key, conditions ?? this.found.get(key) ?? []);
    }
    this.found = found;
    this.dueAtMs = systemClock.now() + LOOK_MS;
  }

  /** Leaves out the topics that isthmus does not replicate to this cluster, because it adds nothing to their backlogs. */
  private candidates(selection: Selection) {
    const { name, state } = this.connection;
    return [...state.storedRoles()].flatMap(([topic, roles]) => {
      const { directions, subscriptions } = settingsFor(selection, topic);
      if (!directions.some(([, to]) => to === name)) return [];
      const unselected = [...roles].filter(([subscription]) => coverOf(subscriptions, subscription) !== 'listed');
      return unselected.map(([subscription, stored]) => ({ topic, subscription, stored }));
    });
  }

  private async look(topic: string, subscription: string, stored: unknown): Promise<readonly Condition[]> {
    const { name: to, client, admin, state } = this.connection;
    const { active: from, mirrors, declaredAtMs, setting } = CLUSTER_ROLES.parse(stored);
    if (from === undefined || !mirrors.includes(to)) return [];
    const standby = pulsarSubscriptions({ cluster: to, client, admin, state, topic });
    try {
      if ((await standby.consumers(subscription)) > 0) return [];
    } catch (error) {
      // The subscription or its topic is deleted.
      if (error instanceof IsthmusError) return [];
      throw error;
    }
    const condition = unselectedMirror({ topic, from, to, subscription }, 'scalable');
    const isNearQuota = (await standby.roles?.nearQuota?.(subscription)) !== undefined;
    // A planned switch stores roles too, also for a subscription that the operator has never wanted synced.
    const hasRecord = state.subscriptions(storeOf(topic, from, to)).has(subscription);
    const wasSynced = declaredAtMs === 0 || setting !== undefined || hasRecord;
    return [...(wasSynced ? [condition] : []), ...(isNearQuota ? [unselectedNearQuota(condition)] : [])];
  }
}
