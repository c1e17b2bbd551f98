/** Chooses the topics of a migration, and their names in the storage. */
import { show } from '../../../../modules/errors.js';
import { type ImportedTopic, isName, MAX_NAME_BYTES } from '../../storage/internal.js';
import { refuse } from '../checks.js';
import type { OldTopic } from './old-tables.js';

type Names = Readonly<Record<string, string>>;

/** Throws `invalidArgument` if all topics are of other clusters. */
export function topicsOf(cluster: string, all: readonly OldTopic[]): OldTopic[] {
  const own = all.filter((topic) => topic.cluster === cluster);
  if (own.length > 0 || all.length === 0) return own;
  const clusters = [...new Set(all.map((topic) => topic.cluster))];
  return refuse('cluster', cluster, `the old folder has only topics of ${show(clusters)}`);
}

/** Throws `invalidArgument` for a name that a storage does not allow, or that two topics or subscriptions would share. */
export function renamed(topics: readonly ImportedTopic[], names: Names): ImportedTopic[] {
  const byName = withNames('topic', new Map(topics.map((topic) => [topic.name, topic])), names);
  return Array.from(byName, ([name, topic]) => ({
    ...topic,
    name,
    consumers: withNames('subscription', topic.consumers, names),
  }));
}

function withNames<Value>(what: string, values: ReadonlyMap<string, Value>, names: Names): Map<string, Value> {
  const result = new Map<string, Value>();
  for (const [old, value] of values) {
    const name = Object.hasOwn(names, old) ? names[old] : old;
    const remedy = 'Give it another name in the option `names`';
    if (!isName(name)) refuse(what, name, `in a storage, a name is a text of 1..${MAX_NAME_BYTES} bytes. ${remedy}`);
    if (result.has(name)) refuse(what, old, `another ${what} gets the name ${show(name)} too. ${remedy}`);
    result.set(name, value);
  }
  return result;
}
