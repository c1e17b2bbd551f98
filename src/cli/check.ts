/**
 * Checks whether replication can work, without changing anything on a cluster. Each finding names the object, the problem and the
 * remedy. While the program replicates, it repeats the checks of clusters and topics that it cannot use yet.
 */

import { type NamespaceLimits, namespaceLimits, prepareState, SERVER_ERROR } from '../adapters/pulsar/index.js';
import { messageOf } from '../core/errors.js';
import type { Cluster } from './cluster.js';
import {
  type Config,
  followsPolicies,
  namedTopics,
  namespaceOf,
  settingsFor,
  watchedNamespaces,
} from './config/index.js';
import type { Finding } from './finding.js';
import { type PoliciesRead, readPolicies, unknownName } from './policies.js';
import { creationFindings, creationRights, incompleteTopics } from './topic-creation-check.js';

export async function check(given: Config, clusters: ReadonlyMap<string, Cluster>): Promise<readonly Finding[]> {
  const all = [...clusters.values()];
  const found = await Promise.all(all.map((cluster) => checkCluster(cluster, given)));
  const findings = found.flat();
  const usable = all.filter((_, i) => found[i]?.every(({ severity }) => severity === 'advice'));
  const reached = new Map(usable.map((cluster) => [cluster.name, cluster]));
  const policies = new Map<string, PoliciesRead['policies']>();
  let isSelectionKnown = usable.length === all.length;
  for (const cluster of usable) {
    const read = await readPolicies(given, cluster);
    policies.set(cluster.name, read.policies);
    findings.push(...read.findings, ...unknownName(given, cluster.name, read.policies));
    isSelectionKnown &&= read.findings.length === 0;
  }
  const config = { ...given, policies };
  for (const cluster of usable) {
    for (const namespace of watchedNamespaces(config, cluster.name)) {
      findings.push(...(await checkAccess(namespace, cluster)));
    }
  }
  for (const topic of namedTopics(config)) findings.push(...(await checkTopic(topic, config, reached)));
  const namespaces = new Set([...policies.values()].flatMap((all) => [...all.keys()]));
  findings.push(...(await creationRights(config, reached, namespaces)));
  for (const topic of await incompleteTopics(config, reached)) {
    // Some clusters lack topics that match a pattern. This may be intended, so report it only as advice.
    const missing = await checkTopic(topic, config, reached);
    findings.push(...missing.map((finding) => ({ ...finding, severity: 'advice' as const })));
  }
  for (const cluster of usable) {
    for (const namespace of policies.get(cluster.name)?.keys() ?? []) {
      findings.push(...(await checkNamespace(cluster, namespace, config)));
    }
    if (!isSelectionKnown && followsPolicies(config)) continue;
    findings.push(...(await leftovers(cluster, config)));
  }
  return findings;
}

/** Groups findings that describe the same problem. Errors come last, so that they stay visible in a terminal. */
export function summaryOf(findings: readonly Finding[]): readonly Finding[] {
  const joined = new Map<string, Finding>();
  for (const finding of findings) {
    const key = JSON.stringify({ ...finding, where: '' });
    const same = joined.get(key);
    joined.set(key, same === undefined ? finding : { ...same, where: `${same.where}, ${finding.where}` });
  }
  return [...joined.values()].sort((a, b) => a.severity.localeCompare(b.severity));
}

/** Reports topics that still have replication state on a cluster, but are no longer configured for replication. */
export async function leftovers(
  { name: to, admin, state, stateTopic }: Pick<Cluster, 'name' | 'admin' | 'state' | 'stateTopic'>,
  config: Config,
): Promise<readonly Finding[]> {
  const topics = await admin.persistentTopics(config.stateNamespace);
  if (topics.type !== 'ok' || !topics.value.includes(stateTopic)) return [];
  try {
    return (await state.storeNames()).flatMap(({ topic, remote }): Finding | [] => {
      const from = remote.split('>')[0] ?? '';
      if (settingsFor(config, topic).directions.some((pair) => pair[0] === from && pair[1] === to)) return [];
      const where = `topic ${topic} from ${from} to ${to}`;
      const what =
        'it is not replicated any more, but its subscriptions remain, and the clusters keep messages for them';
      const remedy = `select it in the configuration again, or remove them: isthmus end ${topic}`;
      return { severity: 'advice', where, what, remedy };
    });
  } catch (error) {
    const remedy = `grant the role produce and consume on ${config.stateNamespace}`;
    return [{ severity: 'fault', where: `cluster ${to}`, what: messageOf(error), remedy }];
  }
}

/** Checks whether the brokers and the admin REST API answer. A cluster with a fault cannot be used. */
export async function checkCluster(cluster: Cluster, config: Config): Promise<readonly Finding[]> {
  const { name, client, admin, config: settings } = cluster;
  const fault = (what: string, remedy: string): readonly Finding[] => [
    { severity: 'fault', where: `cluster ${name}`, what, remedy },
  ];
  // Looks up a topic that does not exist. The answer shows whether a broker is reachable and accepts our role.
  const session = await client.openLayoutSession(`topic://${config.stateNamespace}/isthmus-check`, {
    onUpdate: () => undefined,
    onClosed: () => undefined,
  });
  if (session.type === 'opened') session.session.close();
  if (session.type === 'unreachable') {
    const { reason } = session;
    return fault(
      reason.startsWith('pulsar') ? reason : `${settings.serviceUrls.join(', ')}: ${reason}`,
      remedyOf(reason),
    );
  }
  if (session.type === 'unsupported') return fault(session.reason, 'scalable topics need Pulsar 5.0.1 or newer');
  const expected: readonly number[] = [SERVER_ERROR.topicNotFound, SERVER_ERROR.metadata, SERVER_ERROR.authorization];
  if (session.type === 'refused' && !expected.includes(session.code)) {
    return fault(
      session.message,
      session.code === SERVER_ERROR.authentication ? VALID_TOKEN : 'look into the logs of the brokers',
    );
  }
  const listed = await admin.persistentTopics(config.stateNamespace);
  if (listed.type === 'unavailable') {
    const what = `${settings.adminUrls.join(', ')}: ${listed.reason}`;
    return fault(what, 'set adminUrls to the web service URL of the cluster');
  }
  return checkState(cluster);
}

/** Checks whether the topics of a namespace can be found on a cluster. */
export async function checkAccess(namespace: string, { name, admin }: Cluster): Promise<readonly Finding[]> {
  const listed = await admin.persistentTopics(namespace);
  if (listed.type === 'notFound') return [missingNamespace(namespace, name)];
  if (listed.type !== 'unauthorized') return [];
  const what = `the admin REST refuses this role: ${listed.reason}`;
  return [{ severity: 'fault', where: `cluster ${name}`, what, remedy: RIGHTS }];
}

function missingNamespace(namespace: string, cluster: string): Finding {
  const what = `namespace ${namespace} does not exist`;
  return { severity: 'fault', where: `cluster ${cluster}`, what, remedy: 'create it, or correct its name' };
}

const VALID_TOKEN = 'name a valid token in the configuration';
const RIGHTS = 'configure a token of a role that has the rights produce and consume on the namespace';

function remedyOf(reason: string): string {
  if (/(ENOENT|EACCES): /.test(reason)) return 'correct the name of this file in the configuration, or its permissions';
  if (/authenticat|token/i.test(reason)) return VALID_TOKEN;
  if (/certificate|self.signed|altname|issuer/i.test(reason))
    return 'set caFile to the certificate of the authority that signed the broker’s certificate';
  return 'set serviceUrls to the address of a running broker';
}

async function checkState({ name, admin, stateTopic }: Cluster): Promise<readonly Finding[]> {
  const { steps, problems } = await prepareState(admin, { topic: stateTopic, checkOnly: true });
  const base = { severity: 'advice', where: `cluster ${name}` } as const;
  const findings = problems.map((what) => {
    return { ...base, what, remedy: 'give the state namespace a compaction threshold, no time to live and no quota' };
  });
  if (steps.length === 0) return findings;
  const what = `the state namespace still needs: ${steps.join('; ')}`;
  const remedy = 'the program creates it at its first start';
  return [{ ...base, what, remedy }, ...findings];
}

async function checkTopic(
  topic: string,
  config: Config,
  clusters: ReadonlyMap<string, Cluster>,
): Promise<readonly Finding[]> {
  const all = await Promise.all(Array.from(clusters.values(), (cluster) => checkTopicOn(topic, cluster, config)));
  return [
    ...all.flat(),
    ...(settingsFor(config, topic).createTopics ? await creationFindings(topic, config, clusters) : []),
  ];
}

/** Checks whether a topic can be replicated from and to a cluster. */
export async function checkTopicOn(topic: string, cluster: Cluster, config: Config): Promise<readonly Finding[]> {
  const where = `topic ${topic} on cluster ${cluster.name}`;
  const { createTopics, convergeLayouts, directions } = settingsFor(config, topic);
  if (!directions.flat().includes(cluster.name)) return [];
  const found = await cluster.admin.scalableLayout(topic);
  if (found.type === 'notFound') return createTopics ? [] : [await explainMissing(cluster, topic, where)];
  if (found.type !== 'ok') {
    const remedy = found.type === 'unauthorized' ? RIGHTS : 'look into the logs of the brokers';
    return [{ severity: 'fault', where, what: found.reason, remedy }];
  }
  return convergeLayouts ? checkLayoutRights(cluster, topic, where) : [];
}

async function explainMissing({ name: cluster, admin }: Cluster, topic: string, where: string): Promise<Finding> {
  const name = `persistent://${topic}`;
  const classic = await admin.persistentTopics(namespaceOf(topic));
  if (classic.type === 'notFound') return missingNamespace(namespaceOf(topic), cluster);
  const isClassic =
    classic.type === 'ok' && classic.value.some((one) => one === name || one.startsWith(`${name}-partition-`));
  if (!isClassic) return missingTopic(where);
  const remedy = 'migrate it to a scalable topic, or replicate it with the cluster’s own replication';
  return { severity: 'fault', where, what: 'it is a classic topic, not a scalable one', remedy };
}

export function missingTopic(where: string): Finding {
  return { severity: 'fault', where, what: 'it does not exist', remedy: 'create it, or set createTopics to true' };
}

async function checkLayoutRights({ admin }: Cluster, topic: string, where: string): Promise<readonly Finding[]> {
  // Probe the permission to change layouts by reading the auto-scale policy, which requires the same permission.
  const policy = await admin.autoScalePolicy(topic);
  if (policy.type !== 'unauthorized') return [];
  const what = `layout changes are not allowed: ${policy.reason}`;
  const remedy =
    'name a layoutToken of a tenant admin, or set convergeLayouts to false, so that entries that do not fit are re-batched';
  return [{ severity: 'fault', where, what, remedy }];
}

async function checkNamespace(
  { name, admin }: Cluster,
  namespace: string,
  config: Config,
): Promise<readonly Finding[]> {
  const limits = await namespaceLimits(admin, namespace);
  if (limits.type !== 'ok') return [];
  const where = `namespace ${namespace} on cluster ${name}`;
  return Array.from(adviceOn(limits.value, config), ([what, remedy]) => ({ severity: 'advice', where, what, remedy }));
}

function* adviceOn(limits: NamespaceLimits, { subscriptionPrefix }: Config): Iterable<readonly [string, string]> {
  const { messageTtlSeconds, subscriptionExpirationMinutes, backlogQuota, publishRate, subscriptionAuthMode } = limits;
  if (isSet(messageTtlSeconds)) {
    yield [
      `messages expire after ${messageTtlSeconds} s`,
      'messages that expire during a longer outage of the other cluster are lost, and counted',
    ];
  }
  if (isSet(subscriptionExpirationMinutes)) {
    yield [
      `unused subscriptions expire after ${subscriptionExpirationMinutes} min`,
      'if the replicator is stopped for longer, new messages are lost',
    ];
  }
  if (typeof backlogQuota === 'object' && backlogQuota.policy === 'consumer_backlog_eviction') {
    yield ['a full backlog loses its oldest entries (consumer_backlog_eviction)', 'use a policy that blocks producers'];
  } else if (typeof backlogQuota === 'object') {
    yield [
      `producers are blocked when a backlog reaches ${backlogQuota.bytes} bytes (${backlogQuota.policy})`,
      'the backlog grows during an outage of the other cluster',
    ];
  }
  if (typeof publishRate === 'object' && publishRate.messagesPerSecond + publishRate.bytesPerSecond > 0) {
    yield [
      `a publish rate is set (${publishRate.messagesPerSecond} messages/s, ${publishRate.bytesPerSecond} bytes/s)`,
      'the limit applies to replicated messages too',
    ];
  }
  if (isSet(limits.maxProducersPerTopic))
    yield [
      `at most ${limits.maxProducersPerTopic} producers per topic`,
      'the replicator needs one for each source segment',
    ];
  if (isSet(limits.maxConsumersPerTopic))
    yield [
      `at most ${limits.maxConsumersPerTopic} consumers per topic`,
      'the replicator needs three of them: to read entries, to pin entries, and to read entries back',
    ];
  if (subscriptionAuthMode === 'Prefix') {
    yield [
      'names of subscriptions must start with the name of the role',
      `set subscriptionPrefix to the role (it is ${subscriptionPrefix})`,
    ];
  }
  if (limits.transactions === true) {
    yield [
      'transactions are enabled',
      'a transaction that stays open on a segment delays the takeover of that segment until it ends',
    ];
  }
}

function isSet(limit: number | 'unknown'): boolean {
  return limit !== 'unknown' && limit > 0;
}
