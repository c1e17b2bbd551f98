/** What the state topic of a cluster shows to be wrong. */
import { NewerVersionError, show } from '../../../core/errors.js';
import { type Condition, commandFor } from '../../../core/health/index.js';
import { matches, type Selection } from '../../../core/selection/index.js';
import type { StateTopic, UnreadableRecord } from '../state/index.js';

export function* stateConditions(
  cluster: string,
  state: Pick<StateTopic, 'isConnected' | 'known'>,
  selection: Selection,
): Iterable<Condition> {
  if (!state.isConnected) {
    yield { code: 'clusterUnreachable', place: { cluster }, cause: 'this process is not connected to its state topic' };
  }
  const { unreadable, unattended } = state.known();
  for (const record of unreadable) yield* recordConditions(cluster, record);
  for (const { topic, remote } of unattended) {
    if (selection.topics.has(topic) || [...selection.topics.keys()].some((entry) => matches(entry, topic))) continue;
    const from = sourceOf(remote, cluster);
    const cause = `the configuration no longer has the topic, but ${from} still keeps its messages for ${cluster}`;
    yield { code: 'topicRemoved', place: { topic, from, to: cluster }, cause, command: ['end', topic] };
  }
}

function* recordConditions(cluster: string, { key, name, error }: UnreadableRecord): Iterable<Condition> {
  const cause = `the record ${show(key)} in the state topic of ${cluster} cannot be read: ${error.message}`;
  const place = name && { topic: name.topic, from: sourceOf(name.remote, cluster), to: cluster };
  if (error instanceof NewerVersionError) yield { code: 'newerVersion', place: place ?? { cluster }, cause };
  else if (place !== undefined) yield { code: 'recordUnreadable', place, cause, command: commandFor('reset', place) };
}

/** The source cluster in the name of a cursor store, `from>to`. */
function sourceOf(remote: string, to: string): string {
  return remote.slice(0, -`>${to}`.length);
}
