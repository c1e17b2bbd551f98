/** Checks whether a cluster, a namespace or a topic can be replicated, without changing anything. */
import { CLASSIC_REMEDY, MISSING_TOPIC_REMEDY } from '../../../supervisor/core/health/index.js';
import { namespaceOf, type TopicSettings } from '../../../supervisor/core/selection/index.js';
import type { Finding } from '../../../supervisor/ports/index.js';
import { isAbsent, isOfOtherCluster, MISREAD_NAME, nameObstacle, resultOf } from '../admin/index.js';
import { SERVER_ERROR } from '../protocol/index.js';
import { prepareState } from '../state/index.js';
import type { PulsarConnection } from './connection.js';
import { checkReach } from './reach.js';

/** Checks whether the brokers and the admin REST API answer. A cluster with a fault cannot be used. Moves need no scalable topics. */
export async function checkCluster(cluster: PulsarConnection, needsScalable = true): Promise<readonly Finding[]> {
  const faults = await checkAnswers(cluster, needsScalable);
  return faults.length > 0 ? faults : checkState(cluster);
}

/** Returns only the faults of `checkCluster`. */
export async function checkAnswers(cluster: PulsarConnection, needsScalable: boolean): Promise<readonly Finding[]> {
  const { name, client, admin, stateNamespace, serviceUrls, adminUrls } = cluster;
  const fault = (what: string, remedy: string, isSilence = false): readonly Finding[] => [
    { severity: 'fault', where: `cluster ${name}`, what, remedy, ...(isSilence && { isSilence }) },
  ];
  // Send all requests at once, because the cluster may be far away.
  const listing = admin.persistentTopics(stateNamespace);
  const lookingUp = client.getSchema(`persistent://${stateNamespace}/isthmus-check`);
  // Looks up a topic that does not exist. The answer shows whether a broker is reachable and accepts our role.
  const events = { onUpdate: () => undefined, onClosed: () => undefined };
  const session = await (needsScalable
    ? client.openLayoutSession(`topic://${stateNamespace}/isthmus-check`, events)
    : lookingUp);
  if (session.type === 'opened') session.session.close();
  if (session.type === 'unreachable') {
    const { reason } = session;
    const remedy = remedyOf(reason);
    return fault(
      reason.startsWith('pulsar') ? reason : `${serviceUrls.join(', ')}: ${reason}`,
      remedy,
      remedy === ADDRESS,
    );
  }
  if (session.type === 'unsupported') return fault(session.reason, NEWER);
  const expected: readonly number[] = [SERVER_ERROR.topicNotFound, SERVER_ERROR.metadata, SERVER_ERROR.authorization];
  if (session.type === 'refused' && !expected.includes(session.code)) {
    // A proxy older than version 5 refuses a connection to any broker, and blames the credentials. It accepts them for look-ups.
    const lookUp = await lookingUp;
    if (lookUp.type === 'refused' && expected.includes(lookUp.code) && session.code === SERVER_ERROR.authentication) {
      return fault('the proxy accepts look-ups, but refuses the connections that scalable topics need', NEWER);
    }
    return fault(
      session.message,
      session.code === SERVER_ERROR.authentication ? VALID_TOKEN : 'look into the logs of the brokers',
      // A proxy answers so while it reaches no broker.
      session.code === SERVER_ERROR.serviceNotReady,
    );
  }
  const listed = await listing;
  if (listed.type === 'unavailable') {
    const what = `${adminUrls.join(', ')}: ${listed.reason}`;
    return fault(what, 'set adminUrls to the web service URL of the cluster');
  }
  if (isOfOtherCluster(listed)) {
    const what = `the state namespace ${stateNamespace} belongs to another cluster with the same configuration store`;
    return fault(what, `set stateNamespace of this cluster to one of its own, such as ${stateNamespace}-${name}`);
  }
  return [];
}

/** Checks whether the topics of a namespace can be found on a cluster. A watch of them also works without the admin REST API. */
export async function checkAccess(
  namespace: string,
  { name, admin }: PulsarConnection,
  purpose: 'check' | 'watch',
): Promise<readonly Finding[]> {
  const listed = await admin.persistentTopics(namespace);
  if (purpose === 'check' && listed.type === 'unavailable' && !isOfOtherCluster(listed))
    return [unlisted(namespace, name, listed.reason)];
  if (listed.type === 'notFound') return [missingNamespace(namespace, name)];
  if (listed.type !== 'unauthorized') return [];
  const what = `the admin REST refuses this role: ${listed.reason}`;
  return [{ severity: 'fault', where: `cluster ${name}`, what, remedy: RIGHTS }];
}

function unlisted(namespace: string, cluster: string, reason: string): Finding {
  const what = `the topics of ${namespace} cannot be listed: ${reason}`;
  return { severity: 'fault', where: `cluster ${cluster}`, what, remedy: 'look into the logs of the brokers' };
}

function missingNamespace(namespace: string, cluster: string): Finding {
  const what = `namespace ${namespace} does not exist`;
  return { severity: 'fault', where: `cluster ${cluster}`, what, remedy: 'create it, or correct its name' };
}

/** Checks whether a namespace may be used on a cluster, and whether the brokers that serve it can be reached. */
export async function checkBrokersOf(namespace: string, cluster: PulsarConnection): Promise<readonly Finding[]> {
  const listed = await cluster.admin.persistentTopics(namespace);
  if (listed.type === 'ok') return checkReach(namespace, cluster);
  if (!isOfOtherCluster(listed))
    return listed.type === 'unavailable' ? [unlisted(namespace, cluster.name, listed.reason)] : [];
  const what = `namespace ${namespace} belongs only to other clusters with the same configuration store`;
  return [{ severity: 'fault', where: `cluster ${cluster.name}`, what, remedy: 'add this cluster to its clusters' }];
}

const NEWER = `scalable topics need Pulsar 5.0.1 or newer, on the brokers and on a proxy; ${CLASSIC_REMEDY}`;
const ADDRESS = 'start the brokers, or set serviceUrls to the address of a running broker';
const VALID_TOKEN = 'name a valid token in the configuration';
const RIGHTS = 'configure a token of a role that has the permissions produce and consume on the namespace';

function remedyOf(reason: string): string {
  if (/(ENOENT|EACCES): /.test(reason)) return 'correct the name of this file in the configuration, or its permissions';
  if (/authenticat|token/i.test(reason)) return VALID_TOKEN;
  if (/certificate|self.signed|altname|issuer/i.test(reason))
    return 'set caFile to the certificate of the authority that signed the broker’s certificate';
  return ADDRESS;
}

export function stateRights(namespace: string): string {
  return `create the state namespace ${namespace} if it is missing, and grant that permission. Or set stateNamespace to another one`;
}

async function checkState({ name, admin, stateNamespace, stateTopic }: PulsarConnection): Promise<readonly Finding[]> {
  const { steps, problems } = await prepareState(admin, { topic: stateTopic, checkOnly: true });
  const base = { severity: 'advice', code: 'stateNotPrepared', where: `cluster ${name}` } as const;
  const listed = await admin.persistentTopics(stateNamespace);
  // The program can create the namespace, but it grants no rights on it.
  if (listed.type === 'unauthorized') return [{ ...base, what: listed.reason, remedy: stateRights(stateNamespace) }];
  const findings = problems.map((what) => {
    const policies = 'a compaction threshold, no time to live and no quota';
    const remedy = what.includes(': unauthorized, ')
      ? `name the layoutToken of a tenant admin, or see to it yourself that ${stateNamespace} has ${policies}`
      : `give the state namespace ${policies}`;
    return { ...base, what, remedy };
  });
  if (steps.length === 0) return findings;
  const what = `the state namespace still needs: ${steps.join('; ')}`;
  const remedy = 'the program creates it at its first start';
  return [{ ...base, what, remedy }, ...findings];
}

/**
 * Pulsar's replicators connect to the lock topic as producers, and a leader needs to be its only one. Returns undefined if the role
 * may not read the policy, and rejects if the request fails.
 */
export async function checkStateIsLocal({
  name,
  admin,
  stateNamespace,
}: PulsarConnection): Promise<readonly Finding[] | undefined> {
  const read = await admin.namespacePolicy(stateNamespace, 'replication');
  if (read.type === 'unauthorized') return undefined;
  const clusters = isAbsent(read) ? [] : resultOf(read);
  if (!Array.isArray(clusters) || clusters.length < 2) return [];
  const what = `Pulsar replicates the state namespace ${stateNamespace} between ${clusters.join(', ')}`;
  const remedy =
    'list only its own cluster in that namespace, or give each cluster a stateNamespace that belongs to it alone';
  return [{ severity: 'fault', where: `cluster ${name}`, what, remedy }];
}

/** Checks whether a topic can be replicated from and to a cluster. */
export async function checkTopicOn(
  topic: string,
  cluster: PulsarConnection,
  settings: TopicSettings,
): Promise<readonly Finding[]> {
  const where = `topic ${topic} on cluster ${cluster.name}`;
  const { createTopics, convergeLayouts, directions } = settings;
  if (!directions.flat().includes(cluster.name)) return [];
  const misread = await cluster.admin.misreads(topic);
  if (misread.type !== 'ok')
    return [{ severity: 'fault', where, what: misread.reason, remedy: 'look into the logs of the brokers' }];
  const obstacle = misread.value ? MISREAD_NAME : nameObstacle(topic);
  if (obstacle !== undefined) {
    const remedy = 'move its applications to a topic whose name has only ASCII letters, digits and - _ . : = +';
    return [{ severity: 'fault', code: 'topicUnusable', where, what: obstacle, remedy }];
  }
  const [found, rights] = await Promise.all([
    cluster.admin.scalableLayout(topic),
    convergeLayouts ? checkLayoutRights(cluster, topic, where) : [],
  ]);
  if (found.type === 'notFound') return createTopics ? [] : [await explainMissing(cluster, topic, where)];
  if (found.type !== 'ok') {
    const remedy = found.type === 'unauthorized' ? RIGHTS : 'look into the logs of the brokers';
    return [{ severity: 'fault', where, what: found.reason, remedy }];
  }
  return rights;
}

async function explainMissing(
  { name: cluster, admin }: PulsarConnection,
  topic: string,
  where: string,
): Promise<Finding> {
  const name = `persistent://${topic}`;
  const classic = await admin.persistentTopics(namespaceOf(topic));
  if (classic.type === 'notFound') return missingNamespace(namespaceOf(topic), cluster);
  const isClassic =
    classic.type === 'ok' && classic.value.some((one) => one === name || one.startsWith(`${name}-partition-`));
  if (!isClassic) return missingTopic(where);
  return { severity: 'fault', where, what: 'it is a classic topic, not a scalable one', remedy: CLASSIC_REMEDY };
}

function missingTopic(where: string): Finding {
  return { severity: 'fault', code: 'topicMissing', where, what: 'it does not exist', remedy: MISSING_TOPIC_REMEDY };
}

async function checkLayoutRights(
  { admin }: PulsarConnection,
  topic: string,
  where: string,
): Promise<readonly Finding[]> {
  // Probe the permission to change layouts by reading the auto-scale policy, which requires the same permission.
  const policy = await admin.autoScalePolicy(topic);
  if (policy.type !== 'unauthorized') return [];
  const what = `layout changes are not allowed: ${policy.reason}`;
  const remedy =
    'name a layoutToken of a tenant admin, or set convergeLayouts to false, so that entries that do not fit are re-batched';
  return [{ severity: 'fault', code: 'layoutRefused', where, what, remedy }];
}
