/** Dry run of topic creation: finds the topics that would be created, and the problems that would prevent their creation. */
import { decideCreation, policyFromConfig, splitPartitionName } from '../core/index.js';
import type { Finding } from '../ports/index.js';
import { topicShape } from '../runtime/index.js';
import { CREATION_RIGHTS, explainCreation, nameOf, scalableOnly } from '../runtime/supervisor/index.js';
import type { PlacedFinding } from './check-findings.js';
import type { Cluster } from './cluster.js';
import { allSettings, type Config, settingsFor } from './config/index.js';

/** Reports destination clusters on which the configured Pulsar role lacks permission to create topics. */
export async function creationRights(
  config: Config,
  clusters: ReadonlyMap<string, Cluster>,
  namespaces: Iterable<string>,
): Promise<readonly PlacedFinding[]> {
  const findings: PlacedFinding[] = [];
  for (const { name, admin } of clusters.values()) {
    const isTarget = allSettings(config).some(
      ({ createTopics, directions }) => createTopics && directions.some(([, to]) => to === name),
    );
    if (!isTarget) continue;
    for (const namespace of namespaces) {
      // Probe the permission to create topics by reading the namespace policies: both require a tenant admin.
      const policies = await admin.namespacePolicies(namespace);
      if (policies.type !== 'unauthorized') continue;
      const [where, what] = [
        `namespace ${namespace} on cluster ${name}`,
        `this role must not create topics: ${policies.reason}`,
      ];
      const place = { cluster: name, namespace };
      findings.push({ severity: 'fault', code: 'namespaceUnreadable', place, where, what, remedy: CREATION_RIGHTS });
    }
  }
  return findings;
}

/** Reports the clusters on which a missing topic would be created, and those on which it cannot be created. */
export async function creationFindings(
  topic: string,
  config: Config,
  clusters: ReadonlyMap<string, Cluster>,
): Promise<readonly Finding[]> {
  const { directions } = settingsFor(config, topic);
  if (splitPartitionName(topic) !== undefined) {
    const what = 'its name ends with a partition suffix, which a scalable topic cannot have';
    return [{ severity: 'fault', where: `topic ${topic}`, what, remedy: 'delete it, or give it another name' }];
  }
  const looked = directions.map(async ([from, to]) => {
    const [source, destination] = [clusters.get(from), clusters.get(to)];
    if (source === undefined || destination === undefined) return [];
    const [local, remote] = await Promise.all([
      topicShape(scalableOnly(source.topicAdmin), nameOf(topic)),
      topicShape(destination.topicAdmin, nameOf(topic)),
    ]);
    return {
      from,
      to,
      decision: decideCreation({ local, remote, policy: policyFromConfig({}), phase: 'waiting' }),
    };
  });
  const obstacles = explainCreation(topic, (await Promise.all(looked)).flat());
  return obstacles.map(({ severity, where, what, remedy }) => ({ severity, where, what, remedy }));
}
