/** Finds the topics of an existing installation that the defaults of 0.13.0 treat differently. */

import { orUndefined } from '../../../platform/index.js';
import { placeText } from '../../../supervisor/core/health/index.js';
import { namespaceOf, type Selection, settingsFor } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { deduplicationOf } from '../topic/index.js';
import { each } from './each.js';
import type { OwnTtls } from './own-ttls.js';
import { storedDirections } from './stored-directions.js';
import type { ClusterSurvey } from './survey.js';

type Note = Pick<PlacedFinding, 'what' | 'remedy'>;

const CREATED_TOPICS: Note = {
  what: 'since 0.13.0, a topic that isthmus creates gets the subscriptions and policies of its source. Those subscriptions keep their messages until they are consumed or synced',
  remedy: 'write copyAttributes: true to confirm that, or copyAttributes: false for a topic without subscriptions',
};

const PRODUCER_NAMES: Note = {
  what: 'since 0.13.0, a copy has the producer name NAME@SOURCE, unless the role can read that the brokers do not deduplicate',
  remedy:
    'if a consumer reads the producer name, let it accept that suffix. Or set deduplication to false in the namespace, and name the layoutToken of a tenant admin',
};

const oldMessages = (seconds: number): Note => ({
  what: `since 0.13.0, isthmus also copies the messages that are older than the time to live of ${seconds} s, if the source still has them. verify reports those that an earlier version has left out as missing`,
  remedy: `write messageTtlSeconds: 0 to confirm that, or messageTtlSeconds: ${seconds} to leave them out`,
});

const keptMessages = (to: string): Note => ({
  what: `since 0.13.0, the source keeps all new messages while ${to} lacks a topic that a pattern selects. That backlog can fill a quota`,
  remedy: `create the topic on ${to}, or list it under topics with directions: []`,
});

export async function changedDefaults(found: ClusterSurvey, ttls: OwnTtls): Promise<readonly PlacedFinding[]> {
  const findings = [...affected(found, ttls), ...(await renaming(found))];
  if (findings.length === 0) return [];
  // Other checks report a state topic that cannot be read.
  const stored = await Promise.all(
    Array.from(found.clusters.values(), (cluster) => orUndefined(() => storedDirections(cluster))),
  );
  return stored.some((directions) => directions?.length) ? findings : [];
}

function affected({ selection, selected, listed, clusters }: ClusterSurvey, ttls: OwnTtls): readonly PlacedFinding[] {
  const ofEntries = [...selection.topics.keys()].flatMap((topic) => {
    const { createTopics, copyAttributes } = settingsFor(selection, topic);
    return createTopics && copyAttributes === undefined ? advice({ topic }, CREATED_TOPICS) : [];
  });
  const ofDirections = selected.flatMap((topic) => {
    const { directions, createTopics, messageTtlSeconds } = settingsFor(selection, topic);
    const isOn = (cluster: string) => listed.get(topic)?.has(cluster) === true;
    const isByPattern = !selection.topics.has(topic);
    return directions
      .filter(([from]) => isOn(from))
      .flatMap(([from, to]) => {
        const seconds = messageTtlSeconds === undefined ? timeToLiveOn(selection, ttls, from, topic) : 0;
        const isKept = isByPattern && !createTopics && clusters.has(to) && !isOn(to);
        const notes = [...(seconds > 0 ? [oldMessages(seconds)] : []), ...(isKept ? [keptMessages(to)] : [])];
        return notes.map((note) => advice({ topic, from, to }, note));
      });
  });
  return [...ofEntries, ...ofDirections];
}

/** The policies of a namespace that is known to deduplicate have advice of their own. */
async function renaming({ selection, selected, clusters }: ClusterSurvey): Promise<readonly PlacedFinding[]> {
  return each(clusters.values(), ({ name: cluster, admin }) => {
    const copied = selected.filter((topic) =>
      settingsFor(selection, topic).directions.some(([, to]) => to === cluster),
    );
    return each(new Set(copied.map(namespaceOf)), async (namespace) => {
      const read = await deduplicationOf(admin, namespace);
      return read.type === 'ok' && read.value === 'unknown' ? [advice({ cluster, namespace }, PRODUCER_NAMES)] : [];
    });
  });
}

function timeToLiveOn({ policies }: Selection, ttls: OwnTtls, cluster: string, topic: string): number {
  const ofNamespace = policies.get(cluster)?.get(namespaceOf(topic));
  return ttls.get(cluster)?.get(topic) ?? ofNamespace?.messageTtlSeconds ?? 0;
}

function advice(place: PlacedFinding['place'], note: Note): PlacedFinding {
  return { severity: 'advice', code: 'defaultChanged', place, where: placeText(place), ...note };
}
