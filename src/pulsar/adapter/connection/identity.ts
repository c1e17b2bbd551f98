/** Finds configurations whose URLs lead to other clusters than they name. */
import { FIRST_POSITION } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { randomId } from '../../../platform/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { type AdminResult, objectOf } from '../admin/index.js';
import { type Refusal, SERVER_ERROR } from '../protocol/index.js';
import type { PulsarConnection } from './connection.js';

/** An unload or a topic that is created again can make one comparison fail. */
const TRIES = 3;
const TRY_LATER: readonly number[] = [SERVER_ERROR.serviceNotReady, SERVER_ERROR.tooManyRequests];

/** Why a request got no answer. A comparison that lacks one has not passed. */
interface Silence {
  readonly type?: string;
  readonly reason: string;
}

/** Compares when a topic was created according to the brokers and according to the admin REST API. Changes nothing. */
export function checkUrlsByTopic(topic: string, cluster: PulsarConnection): Promise<readonly Finding[]> {
  const birth = (segments: Iterable<Segment>) => Math.min(...Array.from(segments, (one) => one.createdAtMs));
  return unlessSame(cluster, async () => {
    const events = { onUpdate: () => undefined, onClosed: () => undefined };
    const [session, layout] = await Promise.all([
      cluster.client.openLayoutSession(`topic://${topic}`, events),
      cluster.admin.scalableLayout(topic),
    ]);
    if (session.type !== 'opened') return silenceOf(session, layout) ?? (layout.type === 'ok' && isNotFound(session));
    session.session.close();
    if (layout.type !== 'ok') return silenceOf(layout) ?? false;
    return birth(session.first.segments) !== birth(layout.value.segments.values());
  });
}

/** Opens a reader on the state topic, and looks for it through the admin REST API. The admin REST API must have that topic. */
export function checkUrlsByState(cluster: PulsarConnection): Promise<readonly Finding[]> {
  const { client, admin, stateTopic: topic, subscriptionPrefix } = cluster;
  return unlessSame(cluster, async () => {
    const subscription = `${subscriptionPrefix}.check.${randomId()}`;
    const reader = await client.subscribe(
      { topic, subscription, durable: false, from: FIRST_POSITION },
      { onEntry: () => undefined, onClosed: () => undefined },
    );
    const stats = await admin.persistentStats(topic);
    if (reader.type !== 'subscribed') return silenceOf(reader, stats) ?? (stats.type === 'ok' && isNotFound(reader));
    void reader.consumer.close();
    if (stats.type !== 'ok') return silenceOf(stats) ?? false;
    return !(subscription in objectOf(objectOf(stats.value).subscriptions ?? {}));
  });
}

async function unlessSame(
  cluster: PulsarConnection,
  differs: () => Promise<boolean | Silence>,
): Promise<readonly Finding[]> {
  const { name, serviceUrls, adminUrls } = cluster;
  for (let tries = 0; tries < TRIES; tries++) {
    const result = await differs();
    if (result === false) return [];
    if (result !== true) return [notCompared(name, 'with each other', result)];
  }
  const what = `${serviceUrls.join(', ')} and ${adminUrls.join(', ')} belong to different clusters`;
  const remedy = 'correct serviceUrls or adminUrls; those of two clusters may be exchanged';
  return [{ severity: 'fault', code: 'clustersConfused', where: `cluster ${name}`, what, remedy }];
}

export function silenceOf(
  ...results: readonly (Refusal | AdminResult<unknown> | { readonly type: 'unsupported' })[]
): Silence | undefined {
  for (const result of results) {
    if (result.type === 'unreachable' || result.type === 'unavailable') return result;
    if ('code' in result && TRY_LATER.includes(result.code)) return { reason: result.message };
  }
  return undefined;
}

function notCompared(cluster: string, withWhat: string, { type, reason }: Silence): Finding {
  const what = `its URLs could not be compared ${withWhat}: ${reason}`;
  const remedy =
    type === 'unauthorized' ? 'grant that permission' : 'check that its brokers run, and are not overloaded';
  return { severity: 'fault', code: 'clusterUnusable', where: `cluster ${cluster}`, what, remedy };
}

function isNotFound(result: { readonly type: string; readonly code?: number }): boolean {
  return result.type === 'refused' && result.code === SERVER_ERROR.topicNotFound;
}

/** Checks by a topic that both have whether two configured clusters are the same one. */
export async function checkDistinct(
  topic: string,
  one: PulsarConnection,
  other: PulsarConnection,
): Promise<readonly Finding[]> {
  const [left, right] = await Promise.all([one.admin.identity(topic), other.admin.identity(topic)]);
  const [own, theirs] = [left, right].map((read) => (read.type === 'unauthorized' ? read : silenceOf(read)));
  if (own !== undefined) return [notCompared(one.name, `with those of ${other.name}`, own)];
  if (theirs !== undefined) return [notCompared(other.name, `with those of ${one.name}`, theirs)];
  if (left.type !== 'ok' || right.type !== 'ok' || left.value !== right.value) return [];
  const what = `it is the same cluster as ${other.name}`;
  const remedy = 'correct the URLs of one of them, or remove one';
  return [{ severity: 'fault', code: 'clustersConfused', where: `cluster ${one.name}`, what, remedy }];
}
