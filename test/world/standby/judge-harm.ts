/** The judge of harm: with isthmus, an application gets the messages that it would get without, and can send as it could without. */
import type { Topic } from '../broker/topic.js';
import { BILLING } from '../plan/mix.js';
import { partitionsOf } from './disks.js';
import type { SubscriptionRecord } from './record.js';
import type { World } from './world.js';

/** isthmus polls. It looks at a topic with a quota every 15 s, and for a new quota once in a minute. */
export const NOTICE_MS = { backlog: 22_000, policy: 60_000 };

export class HarmJudge {
  private readonly blockedSinceMs = new WeakMap<Topic, number>();

  constructor(private readonly world: World) {}

  /** Judges an acknowledgement of isthmus. It is harm if an application on that cluster would have got the message. */
  judgeAcknowledgement(record: SubscriptionRecord, payload: string): void {
    const { world } = this;
    const { broker, topic } = record;
    const { home, former } = world.application(topic);
    if (record.commands === 0 && !record.mayBeMirror)
      return world.report(
        'harm: message',
        `isthmus takes ${payload} of ${topic} from a foreign subscription on ${broker.name}`,
      );
    if ((home !== broker && record.regions === 0) || record.commands > 0) return;
    // The application has got the message. A broker that crashes can lose its acknowledgement.
    if (record.processed.has(payload) && !record.rewound.has(payload)) return;
    const hasAlwaysBeenHere = home === broker && former === undefined && !record.wasGivenUp;
    // No broker shows an application before its consumers have done something, and none makes an acknowledgement conditional.
    const isHidden = !record.isKnownToBeUsed && (!hasAlwaysBeenHere || looksLikeStandby(world, record));
    if (isHidden && isOrderedMirror(world, record))
      return world.count(`limit:${hasAlwaysBeenHere ? 'wrong file' : 'new on a mirror'}`);
    world.report('harm: message', `isthmus takes ${payload} of ${topic} from the application on ${broker.name}`);
  }

  /** Call this once in a second. */
  observe(): void {
    const { world, blockedSinceMs } = this;
    const { nowMs } = world.loop;
    for (const { broker, topic } of world.records) {
      for (const partition of partitionsOf(broker, topic)) {
        if (!isBlockedByIsthmus(partition)) {
          blockedSinceMs.delete(partition);
          continue;
        }
        const sinceMs = blockedSinceMs.get(partition) ?? nowMs;
        blockedSinceMs.set(partition, sinceMs);
        const knownMs = Math.max(sinceMs, world.reachesAtMs(broker), world.policyAtMs + NOTICE_MS.policy);
        if (nowMs - knownMs > NOTICE_MS.backlog)
          world.report(
            'harm: producers',
            `${partition.quotas.slowest?.name} blocks ${partition.name} on ${broker.name}`,
          );
      }
    }
  }
}

/** True if a confirmed command or the operator's file allows a mirror here. No fault and no consumer does. */
function isOrderedMirror({ product }: World, record: SubscriptionRecord): boolean {
  const mayBeStandby =
    record.others.some(({ wasDeclaredActive }) => wasDeclaredActive) ||
    [...product.named].some((name) => name !== record.broker.name);
  return record.wasGivenUp || (mayBeStandby && record.mayBeMirror);
}

/**
 * True if the brokers show the same as for an application that runs elsewhere: isthmus could never see a consumer here, and another
 * cluster has consumers, or has the only subscription and is named by the setting.
 */
function looksLikeStandby(world: World, { broker, topic, others, isCreated, isOurs }: SubscriptionRecord): boolean {
  const hasTrace = partitionsOf(broker, topic).some(
    ({ subscriptions }) => subscriptions.get(BILLING)?.counted.messagesOut,
  );
  const isNamed = ({ broker }: SubscriptionRecord) => world.product.named.has(broker.name);
  // A look at a mirror that isthmus has created is an ordinary event on a healthy standby too.
  return (!hasTrace || isOurs) && others.some((other) => other.wasUsed || (isCreated && isNamed(other)));
}

/** Asks the quota again without the subscriptions of isthmus. */
function isBlockedByIsthmus(partition: Topic): boolean {
  if (!partition.isOverQuota) return false;
  const { subscriptions } = partition;
  const own = [...subscriptions].filter(([name]) => name.startsWith('isthmus.'));
  for (const [name] of own) subscriptions.delete(name);
  const isBlockedAnyway = partition.isOverQuota;
  for (const [name, subscription] of own) subscriptions.set(name, subscription);
  return !isBlockedAnyway;
}
