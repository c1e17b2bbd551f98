/** Finds the topics and clusters that a call names. */
import { show } from '../../modules/errors.js';
import { didYouMean } from '../../platform/index.js';
import { ALL_TOPICS, type Call } from './arguments.js';
import { isPattern, matches } from './config/index.js';

type Naming = Pick<Call, 'topic' | 'all' | 'encoded'>;

/** True if the call stands for any number of topics. A known topic with a star in its name is no pattern. */
export function namesPattern({ topic = '', all, encoded }: Naming, known: Iterable<string> = []): boolean {
  return all || (!encoded && isPattern(topic) && ![...known].includes(topic));
}

/** The known topics that a call names, sorted. */
export function namedAmong(call: Naming, known: Iterable<string>): readonly string[] {
  const [topics, name] = [new Set(known), call.topic ?? ALL_TOPICS];
  const isMany = call.topic === undefined || namesPattern(call, topics);
  return [...topics].filter((topic) => (isMany ? matches(name, topic) : topic === name)).sort();
}

/** A sentence to append to a message about an unknown topic or a pattern without a match. Empty if no topic is near. */
export function otherTopics(name: string, known: Iterable<string>): string {
  if (!isPattern(name)) return didYouMean(name.replace(/-partition-\d+$/, ''), known);
  const [example] = [...known].sort();
  return example === undefined ? '' : `. Names have the form of ${example}, and * matches no slash`;
}

export function clusterNamed<Cluster>(name: string, clusters: ReadonlyMap<string, Cluster>): Cluster {
  const cluster = clusters.get(name);
  if (cluster !== undefined) return cluster;
  const names = [...clusters.keys()];
  const others = didYouMean(name, names);
  throw new Error(`there is no cluster ${show(name)}: the configuration has ${names.join(', ')}${others}`);
}
