/** Finds what the state topic of a cluster still has of topics that are no longer replicated, and records that cannot be read. */

import { messageOf, NewerVersionError, show } from '../../../modules/errors.js';
import { placed } from '../../../supervisor/core/health/index.js';
import { namespaceOf, type Selection, settingsFor } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { isAbsent, plainName } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { isConfiguredMove } from '../connection/index.js';
import type { UnreadableRecord } from '../state/index.js';
import { directionOf } from '../topic/index.js';
import { notChecked } from './not-checked.js';

export async function leftovers(
  { name: to, admin, state, stateTopic }: Pick<PulsarConnection, 'name' | 'admin' | 'state' | 'stateTopic'>,
  selection: Selection,
): Promise<readonly PlacedFinding[]> {
  const stateNamespace = namespaceOf(plainName(stateTopic));
  const topics = await admin.persistentTopics(stateNamespace);
  // Other checks report a state namespace that is missing, or that the role may not use.
  if (topics.type !== 'ok' && topics.type !== 'unauthorized' && !isAbsent(topics))
    return [notChecked({ cluster: to, namespace: stateNamespace }, 'its records', topics.reason)];
  if (topics.type !== 'ok' || !topics.value.includes(stateTopic)) return [];
  try {
    const unused = (await state.storeNames()).flatMap((store): PlacedFinding | [] => {
      const direction = directionOf(store, to);
      const { topic, from, as } = direction;
      const isReplicated = settingsFor(selection, topic).directions.some((pair) => pair[0] === from && pair[1] === to);
      if (as === undefined ? isReplicated : isConfiguredMove(selection, direction)) return [];
      return {
        severity: 'advice',
        code: 'topicRemoved',
        place: { topic, from, to },
        where: `topic ${topic} from ${from} to ${to}`,
        what: `this configuration does not ${as === undefined ? 'replicate it' : `move it to ${as}`}, but its subscriptions remain, and the clusters keep messages for them`,
        remedy: 'select it again. If no process with another configuration needs them, remove them',
        command: ['end', topic],
      };
    });
    return [...unused, ...(await state.unreadable()).map((record) => unreadableFinding(to, record))];
  } catch (error) {
    const remedy = `grant the role produce and consume on ${stateNamespace}`;
    const finding = { severity: 'fault', where: `cluster ${to}`, what: messageOf(error), remedy } as const;
    return placed('clusterUnusable', { cluster: to }, [finding]);
  }
}

function unreadableFinding(to: string, { key, name, error }: UnreadableRecord): PlacedFinding {
  const isNewer = error instanceof NewerVersionError;
  const what = `the record ${show(key)} cannot be read: ${error.message}`;
  const code = isNewer ? 'newerVersion' : 'recordUnreadable';
  if (name === undefined) {
    const remedy = isNewer ? 'upgrade this process' : 'replication does not need the record';
    return { severity: 'advice', code, place: { cluster: to }, where: `cluster ${to}`, what, remedy };
  }
  const { topic, remote } = name;
  const [from = ''] = remote.split('>');
  return {
    severity: 'fault',
    code,
    place: { topic, from, to },
    where: `topic ${topic} from ${from} to ${to}`,
    what,
    remedy: `${isNewer ? 'upgrade this process, or ' : ''}delete the record, which may repeat messages`,
    command: ['reset', topic, '--cluster', from, '--to', to],
  };
}
