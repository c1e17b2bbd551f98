/** Dry run of topic creation: finds the topics that would be created, and the problems that would prevent their creation. */

import { ConcurrencyLimit } from '../../../platform/index.js';
import { settingsFor, type TopicSettings } from '../../core/selection/index.js';
import { decideCreation, policyFromConfig, splitPartitionName } from '../../core/topic-creation/index.js';
import type { Finding, PlacedFinding, TopicAdmin } from '../../ports/index.js';
import type { Survey } from '../../ports/private/index.js';
import { topicShape } from '../cluster-admin.js';
import { explainCreation } from '../supervisor/creation-obstacles.js';
import { nameOf, scalableOnly } from '../supervisor/topic-creation.js';

type Admins = ReadonlyMap<string, TopicAdmin | undefined>;

const AT_ONCE = 16;

export async function creationFindings(
  { selection, listed, selected }: Survey,
  admins: Admins,
): Promise<readonly PlacedFinding[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  const all = selected.map(async (topic): Promise<readonly PlacedFinding[]> => {
    const { createTopics, directions } = settingsFor(selection, topic);
    if (admins.size === 0 || !createTopics || directions.flat().every((name) => listed.get(topic)?.has(name)))
      return [];
    const findings = await turns.run(() => findingsOf(topic, directions, admins));
    // A topic that only matches a pattern may be missing by intent, so that is only advice.
    const severity = selection.topics.has(topic) ? {} : ({ severity: 'advice' } as const);
    return findings.map((finding) => ({ code: 'topicMissing', place: { topic }, ...finding, ...severity }));
  });
  return (await Promise.all(all)).flat();
}

/** Reports the clusters on which a missing topic would be created, and those on which it cannot be created. */
async function findingsOf(
  topic: string,
  directions: TopicSettings['directions'],
  admins: Admins,
): Promise<readonly Finding[]> {
  if (splitPartitionName(topic) !== undefined) {
    const what = 'its name ends with a partition suffix, which a scalable topic cannot have';
    return [{ severity: 'fault', where: `topic ${topic}`, what, remedy: 'delete it, or give it another name' }];
  }
  const looked = directions.map(async ([from, to]) => {
    const [source, destination] = [admins.get(from), admins.get(to)];
    if (source === undefined || destination === undefined) return [];
    const [local, remote] = await Promise.all([
      topicShape(scalableOnly(source), nameOf(topic)),
      topicShape(destination, nameOf(topic)),
    ]);
    return { from, to, decision: decideCreation({ local, remote, policy: policyFromConfig({}), phase: 'waiting' }) };
  });
  const obstacles = explainCreation(topic, (await Promise.all(looked)).flat());
  return obstacles.map(({ severity, where, what, remedy }) => ({ severity, where, what, remedy }));
}
