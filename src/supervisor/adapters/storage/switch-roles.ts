/** The roles of a topic's subscriptions. A storage has no clear, skip or expiry. To rewind, an operator subscribes anew. */
import type { SubscriptionRoles } from '../../ports/private/index.js';
import type { Key } from './format.js';
import type { Transaction } from './records.js';
import { aheadKeyOf } from './switch-progress.js';
import type { TopicStore } from './topic-store.js';

/** An element outlasts its subscription, so that a new one of that name is known as rewound. */
type RolesRecord = readonly { readonly name: string; readonly roles: object; readonly wasRemoved?: true }[];

export const rolesKey = ({ keys }: TopicStore): Key<RolesRecord> => `${keys.topic}/roles`;

export function noteRemoval(topic: TopicStore, transaction: Transaction, name: string): void {
  const all = transaction.get(rolesKey(topic));
  const noted = all?.map((one) => (one.name === name ? { ...one, wasRemoved: true as const } : one));
  if (noted !== undefined) transaction.put(rolesKey(topic), noted);
}

export async function hasDeleted(topic: TopicStore): Promise<boolean> {
  const { layout } = await topic.state();
  const values = await topic.records.read(topic.segmentKeys(layout));
  const ids = [...layout.segments.keys()];
  return ids.length < layout.nextSegmentId || ids.some((id) => values.get(topic.keys.segment(id))?.start !== 0);
}

export function subscriptionRoles(topic: TopicStore): SubscriptionRoles {
  const key = rolesKey(topic);
  const stored = async (name: string) => (await topic.records.get(key))?.find((one) => one.name === name);
  const subscription = (name: string) => topic.records.get(topic.keys.subscription('consumers', name));
  const lastAcknowledgement = async (name: string) => (await subscription(name))?.acknowledgements ?? 0;
  return {
    load: async (name) => (await stored(name))?.roles,
    write: (name, roles) =>
      topic.change(
        () => [key],
        (transaction) => {
          const all = transaction.get(key) ?? [];
          const own = all.find((one) => one.name === name);
          transaction.put(key, [...all.filter((one) => one !== own), { ...own, name, roles }]);
        },
      ),
    async rewind(name) {
      const own = topic.keys.subscription('consumers', name);
      await topic.records.update([own, aheadKeyOf(own)], (transaction) => {
        const stored = transaction.get(own);
        if (stored === undefined) return;
        transaction.put(own, { ...stored, next: {} });
        transaction.put(aheadKeyOf(own), { generation: stored.generation, segments: {}, next: {} });
      });
    },
    provenance: async (name) => ({
      isProcessed: (await subscription(name))?.startedLate !== true,
      isRewound: (await stored(name))?.wasRemoved === true,
    }),
    lastAcknowledgement,
    remembersConsumers: true,
    hadConsumers: async (name) => (await lastAcknowledgement(name)) > 0,
  };
}
