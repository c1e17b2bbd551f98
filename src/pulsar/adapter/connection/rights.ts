/**
 * Tries the rights that replication needs on a topic. The requests name a segment that does not exist: a broker checks the
 * permissions of its topic first, and then changes nothing.
 */

import { FIRST_POSITION } from '../../../modules/entry/index.js';
import type { Direction } from '../../../supervisor/core/selection/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { type Refusal, SERVER_ERROR } from '../protocol/index.js';
import { subscriptionsOf } from '../topic/index.js';
import type { PulsarConnection } from './connection.js';
import { silenceOf } from './identity.js';

const NO_SEGMENT = `0000-0000-${Number.MAX_SAFE_INTEGER}`;
const STRING_SCHEMA = { name: '', type: 1, data: new Uint8Array(), properties: [] };

export async function checkRights(
  topic: string,
  { name, client, subscriptionPrefix }: PulsarConnection,
  directions: readonly Direction[],
): Promise<readonly Finding[]> {
  const segment = `segment://${topic}/${NO_SEGMENT}`;
  const fault = (
    what: string,
    remedy: string,
    code: 'policyBlocks' | 'notChecked' = 'policyBlocks',
  ): readonly Finding[] => [{ severity: 'fault', code, where: `topic ${topic} on cluster ${name}`, what, remedy }];
  const untried = (result: Refusal): readonly Finding[] | undefined => {
    const silence = silenceOf(result);
    return (
      silence &&
      fault(`its permissions were not checked: ${silence.reason}`, 'remove the cause, and check again', 'notChecked')
    );
  };
  for (const [from, to] of directions) {
    if (from !== name && to !== name) continue;
    const names = subscriptionsOf(subscriptionPrefix, from, to);
    const subscription = from === name ? names.subscription : names.pinSubscription;
    const reader = await client.subscribe(
      { topic: segment, subscription, durable: false, from: FIRST_POSITION },
      { onEntry: () => undefined, onClosed: () => undefined },
    );
    if (reader.type === 'subscribed') await reader.consumer.close();
    const unknown = reader.type !== 'subscribed' && untried(reader);
    if (unknown) return unknown;
    if (reader.type !== 'refused' || reader.code !== SERVER_ERROR.authorization) continue;
    const remedy = /prefixed/.test(reader.message)
      ? 'set subscriptionPrefix to the name of the role, as subscriptionAuthMode demands'
      : 'grant the role consume on the namespace, and on this subscription if it has permissions of its own';
    return fault(`${reader.message}, so it may not consume with the subscription ${subscription}`, remedy);
  }
  if (!directions.some(([, to]) => to === name)) return [];
  // Registering a schema needs the same right as producing. Unlike a producer, it never creates a topic.
  const schema = await client.getOrCreateSchema(segment, STRING_SCHEMA);
  if (schema.type !== 'refused' && schema.type !== 'unreachable') return [];
  if (schema.type === 'unreachable' || schema.code !== SERVER_ERROR.authorization) return untried(schema) ?? [];
  return fault(`${schema.message}, so it may not produce`, 'grant the role produce on the namespace');
}
