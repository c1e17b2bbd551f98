/** Gives the disk of a cluster what its world begins with, apart from the topics. */
import { ACTIONS, ROLE } from '../actors/product.js';
import type { Broker } from '../broker/broker.js';
import { deleteSchema, registerSchema } from '../broker/schemas.js';
import { uses } from './features.js';
import { type Mix, NAMESPACE } from './mix.js';

const STATE_NAMESPACE = 'public/isthmus';

export function furnish(broker: Broker, mix: Mix): void {
  const { disk, name, settings } = broker;
  if (name === 'b' && uses(mix, 'higherIds')) disk.nextLedgerId = 100_000;
  if (name === 'b' && uses(mix, 'newNamespace')) return;
  if (uses(mix, 'attributes')) disk.tenants.set('shop', ['shop-admin']);
  const hasAttributes = name === 'a' && uses(mix, 'attributes');
  const limits = { maxProducersPerTopic: 100, maxConsumersPerTopic: 200, maxUnackedMessagesPerConsumer: 300 };
  disk.namespaces.set(NAMESPACE, { ...mix.policies, ...(hasAttributes && limits) });
  if (settings.hasTokens) {
    disk.namespaces.set(STATE_NAMESPACE, {});
    for (const namespace of [NAMESPACE, STATE_NAMESPACE]) broker.setRights(namespace, ROLE, ACTIONS);
  }
  for (const topic of name === 'a' && uses(mix, 'deletedSchema') ? mix.topics : []) {
    registerSchema(disk, topic, { type: 2, definition: 'a schema that is deleted' });
    deleteSchema(disk, topic);
  }
  // Running clients need the rights on the namespace, which a move gives only to one that it has created.
  if (uses(mix, 'attributes') && uses(mix, 'keepsClients')) broker.setRights(NAMESPACE, 'billing', ['consume']);
  if (!hasAttributes) return;
  disk.properties.set(NAMESPACE, { team: 'shop' });
  broker.setRights(NAMESPACE, 'billing', ['consume']);
  for (const topic of mix.move?.partitions === undefined ? [] : mix.topics) {
    disk.properties.set(topic, { kind: 'orders' });
    broker.setRights(topic, 'shop', ACTIONS);
    if (settings.hasTopicPolicies) disk.topicPolicies.set(topic, { maxConsumersPerTopic: 50 });
  }
}
