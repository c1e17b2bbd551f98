/**
 * Checks whether the single brokers of a cluster can be reached. Any broker answers simple requests, but replication needs
 * the one that owns a segment or controls a topic.
 */
import { FIRST_POSITION } from '../../../modules/entry/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import type { AdminResult } from '../admin/index.js';
import type { Refusal } from '../protocol/index.js';
import type { PulsarConnection } from './connection.js';

/** The number of topic names that are tried. Their hashes spread them over the brokers. */
const PROBES = 8;

const LISTENER =
  'set listenerName to a listener that can be reached from here, set serviceUrls to the Pulsar proxy, or start that broker';
const REDIRECT =
  'set adminUrls to the Pulsar proxy, to a load balancer in front of all brokers, or to the list of all brokers';

/**
 * Asks the owners of some topic names in a namespace, over both protocols, and the controllers of some of its scalable topics.
 * The names do not exist, and are not created.
 */
export async function checkReach(namespace: string, cluster: PulsarConnection): Promise<readonly Finding[]> {
  const { name, client, admin } = cluster;
  const listed = await admin.scalableTopics(namespace);
  const topics = listed.type === 'ok' ? listed.value.slice(0, PROBES) : [];
  const names = Array.from({ length: PROBES }, (_, i) => `persistent://${namespace}/isthmus-check-${i}`);
  const owner = async (topic: string) => {
    const result = await client.subscribe(
      { topic, subscription: `${cluster.subscriptionPrefix}.check`, durable: false, from: FIRST_POSITION },
      { onEntry: () => undefined, onClosed: () => undefined },
    );
    if (result.type !== 'subscribed') return ownerFault(result);
    await result.consumer.close();
    return undefined;
  };
  const [owners, answers] = await Promise.all([
    Promise.all(names.map(owner)),
    Promise.all([...names.map((one) => admin.persistentStats(one)), ...topics.map((one) => admin.subscriptions(one))]),
  ]);
  const where = `cluster ${name}`;
  const [ofOwner] = owners.flatMap((what) => what ?? []);
  const [ofRedirect] = answers.flatMap((answer) => redirectFault(answer) ?? []);
  return [
    ...(ofOwner === undefined ? [] : [{ severity: 'fault', where, what: ofOwner, remedy: LISTENER } as const]),
    ...(ofRedirect === undefined ? [] : [{ severity: 'fault', where, what: ofRedirect, remedy: REDIRECT } as const]),
  ];
}

function ownerFault(refusal: Refusal): string | undefined {
  if (refusal.type === 'unreachable') return `a broker that owns topics cannot be reached: ${refusal.reason}`;
  return /listener/i.test(refusal.message) ? `the brokers refuse look-ups: ${refusal.message}` : undefined;
}

function redirectFault(answer: AdminResult<unknown>): string | undefined {
  if (answer.type !== 'unavailable' || !answer.reason.includes('a redirect to')) return undefined;
  return `admin requests do not reach the responsible broker: ${answer.reason}`;
}
