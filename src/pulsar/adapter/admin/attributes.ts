/**
 * Copies the attributes of a topic (properties, policies and subscriptions) to a new topic on another cluster. The properties of
 * a scalable topic are immutable, so they are set in the request that creates the topic.
 */

import { messageOf } from '../../../modules/errors.js';
import { RETRY, retry, systemClock } from '../../../platform/index.js';
import type { LookUp } from '../../../supervisor/core/topic-creation/index.js';
import type { CreationResult, TopicAttributes, TopicKind } from '../../../supervisor/ports/index.js';
import { objectOf } from './answers.js';
import { EARLIEST, subscriptionInPath } from './classic.js';
import { COMPACTION, durableOnly } from './durable.js';
import type { AdminHttp } from './http.js';
import { isEmpty } from './policy-table.js';
import { partitionIn, subscriptionsOf } from './statistics.js';
import { type ReadBelow, subscribingObstacle } from './subscribing.js';
import type { AdminCall } from './types.js';

/**
 * The policies that are copied to a new classic topic: how long messages are kept, and how consumers get them. Policies for
 * replication, storage, rates and numbers of clients are not copied, because they concern one cluster.
 */
const COPIED_CLASSIC = [
  ...['retention', 'messageTTL', 'backlogQuotaMap', 'compactionThreshold', 'inactiveTopicPolicies'],
  ...['subscriptionExpirationTime', 'subscriptionTypesEnabled', 'delayedDelivery'],
];

/** The same for a scalable topic, which has them under another path, and only since Pulsar 5.0.2. */
const COPIED_SCALABLE = ['retention', 'messageTTL', 'delayedDelivery', 'maxMessageSize'];
const policyPathOf = (path: string): string => path.replace(/^scalable\//, 'topic/');

/** Reads a topic's properties, policies and subscriptions. Omits subscriptions whose names begin with `ownPrefix`. */
export async function readAttributes(
  http: AdminHttp,
  path: string,
  kind: TopicKind,
  ownPrefix: string,
  signal: AbortSignal,
): Promise<LookUp<TopicAttributes>> {
  const read = async (at: string): Promise<unknown> => {
    const result = await http.read({ path: at, as: 'layout', signal }, (value) => value);
    if (result.type === 'ok') return result.value;
    // If topic-level policies are disabled on the broker, treat the policy as unset.
    if (result.reason.startsWith('Topic level policies is disabled')) return undefined;
    // Older brokers lack this path. They have just shown the topic itself.
    if (result.type === 'notFound' && at.startsWith('topic/')) return undefined;
    throw new Error(`${at}: ${result.reason}`);
  };
  try {
    // All partitions of a topic have the same subscriptions, so read them from partition 0.
    const statsOf = kind === 'partitioned' ? `${path}-partition-0` : path;
    const value = await (kind === 'scalable' ? readScalable(path, read) : readClassic(path, statsOf, read));
    const subscriptions = Object.entries(value.subscriptions).filter(([name]) => !name.startsWith(ownPrefix));
    return { type: 'found', value: { ...value, subscriptions: Object.fromEntries(subscriptions) } };
  } catch (error) {
    signal.throwIfAborted();
    return { type: 'failed', failure: 'unavailable', reason: messageOf(error) };
  }
}

type Read = (path: string) => Promise<unknown>;

async function readScalable(path: string, read: Read): Promise<TopicAttributes> {
  const [metadata, stats] = await Promise.all([read(path), read(`${path}/stats`)]);
  const { properties, autoScalePolicy } = objectOf(metadata);
  const durable = await durableOnly(subscriptionsOf(stats), (id) => read(`${path}/segments/${id}/stats`));
  const policies: Record<string, unknown> = { autoScalePolicy };
  for (const name of COPIED_SCALABLE) policies[name] = await read(`${policyPathOf(path)}/${name}`);
  return {
    properties: propertiesOf(properties),
    policies: present(policies),
    subscriptions: Object.fromEntries(Array.from(durable, ([name, { type }]) => [name, type])),
  };
}

async function readClassic(path: string, statsOf: string, read: Read): Promise<TopicAttributes> {
  const [properties, stats] = await Promise.all([read(`${path}/properties`), read(`${statsOf}/stats`)]);
  const policies: Record<string, unknown> = {};
  for (const name of COPIED_CLASSIC) policies[name] = await read(`${path}/${name}`);
  const durable = [...partitionIn(stats).subscriptions].filter(([name, one]) => one.durable && name !== COMPACTION);
  return {
    properties: propertiesOf(properties),
    policies: present(policies),
    subscriptions: Object.fromEntries(durable.map(([name]) => [name, ''])),
  };
}

/**
 * Gives a new topic its subscriptions, policies and properties, and continues after failures. Cannot be aborted, because the
 * caller must learn which of them are missing.
 */
export async function giveAttributes(
  http: AdminHttp,
  path: string,
  attributes: TopicAttributes,
): Promise<CreationResult> {
  const reasons: string[] = [];
  const missing = { properties: {}, policies: {}, subscriptions: {} };
  // A new topic is unavailable until it has a controller. All requests share one time, so that their number does not multiply it.
  let endMs: number | undefined;
  const isFailure = ({ type }: Awaited<ReturnType<AdminHttp['call']>>) => {
    if (type !== 'unavailable') return false;
    endMs ??= systemClock.now() + RETRY.moment.forMs;
    return systemClock.now() < endMs;
  };
  for (const { label, part, call } of requestsFor(path, attributes)) {
    const result = await retry(() => http.call({ ...call, as: 'layout' }), RETRY.moment, { isFailure });
    if (result.type === 'ok' || result.type === 'conflict') continue;
    reasons.push(`${label}: ${result.reason}`);
    for (const kind of KINDS) missing[kind] = { ...missing[kind], ...part[kind] };
  }
  return reasons.length === 0 ? { type: 'done' } : { type: 'incomplete', reason: reasons.join('; '), missing };
}

/** Like `giveAttributes`, for a scalable topic that is not new, so that a broker may have terminated one of its segments. */
export async function addToScalable(
  http: AdminHttp,
  path: string,
  attributes: TopicAttributes,
): Promise<CreationResult> {
  const read: ReadBelow = (suffix) => http.read({ path: path + suffix, as: 'layout' }, objectOf);
  const names = Object.keys(attributes.subscriptions);
  const stats = names.length === 0 ? undefined : await read('/stats');
  for (const name of names) {
    const obstacle = stats?.type === 'ok' ? await subscribingObstacle(read, stats.value, name) : stats;
    if (obstacle)
      return { type: 'incomplete', reason: `subscription ${name}: ${obstacle.reason}`, missing: attributes };
  }
  return giveAttributes(http, path, attributes);
}

const KINDS = ['properties', 'policies', 'subscriptions'] as const;

interface Request {
  /** The name of the attribute in error messages. */
  readonly label: string;
  /** The attributes that the request sets. */
  readonly part: Partial<TopicAttributes>;
  readonly call: Pick<AdminCall, 'method' | 'path' | 'body'>;
}

function* requestsFor(path: string, { properties, policies, subscriptions }: TopicAttributes): Iterable<Request> {
  const isScalable = path.startsWith('scalable/');
  for (const [name, type] of Object.entries(subscriptions)) {
    yield {
      label: `subscription ${name}`,
      part: { subscriptions: { [name]: type } },
      call: isScalable
        ? { method: 'PUT', path: `${path}/subscriptions/${encodeURIComponent(name)}?type=${encodeURIComponent(type)}` }
        : { method: 'PUT', path: `${path}/subscription/${subscriptionInPath(name)}`, body: EARLIEST },
    };
  }
  for (const [label, value] of Object.entries(policies)) {
    const part = { policies: { [label]: value } };
    if (label === 'backlogQuotaMap') {
      for (const [type, body] of Object.entries(objectOf(value))) {
        yield { label, part, call: { method: 'POST', path: `${path}/backlogQuota?backlogQuotaType=${type}`, body } };
      }
    } else {
      const query = label === 'messageTTL' || label === 'subscriptionExpirationTime' ? `?${label}=${value}` : '';
      const owner = COPIED_SCALABLE.includes(label) ? policyPathOf(path) : path;
      yield { label, part, call: { method: 'POST', path: `${owner}/${label}${query}`, body: value } };
    }
  }
  if (!isScalable && Object.keys(properties).length > 0) {
    const call = { method: 'PUT', path: `${path}/properties`, body: properties } as const;
    yield { label: 'properties', part: { properties }, call };
  }
}

function propertiesOf(value: unknown): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(objectOf(value ?? {})).map(([name, text]) => [name, String(text)]));
}

/** Leaves out the policies that are not set. Brokers report some of them as an empty list or object. */
function present(policies: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(policies).filter(([, value]) => !isEmpty(value)));
}
