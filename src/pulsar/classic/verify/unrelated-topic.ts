/** Tells a classic topic that two clusters do not share from one whose replication has stopped. */

import type { ReaderOptions } from '../../../supervisor/runtime/audit/index.js';
import type { ClassicTopics } from '../ports/index.js';
import { expectedOf, findClassic } from '../topics/index.js';
import { sampleOrigins } from './sample-origins.js';

/**
 * True if both clusters answer, and nothing shows that one should replicate the topic to the other, or that a third one sends it to
 * both. Rejects if messages cannot be read.
 */
export async function isUnrelatedTopic(
  pair: ReadonlyMap<string, ClassicTopics>,
  topic: string,
  reading: ReaderOptions,
): Promise<boolean> {
  const found = await findClassic(pair, topic);
  if (found === undefined) return false;
  const directions = expectedOf(pair.keys(), found, (name) => ({ policy: found.policies.get(name) }));
  if (directions.some(({ to, type }) => pair.has(to) && type !== 'notApplicable')) return false;
  for (const [name, cluster] of pair) {
    const origins = found.facts.has(name) ? await sampleOrigins(name, cluster, topic, reading) : [];
    if (origins.some((origin) => origin !== name && (pair.has(origin) || found.facts.size > 1))) return false;
  }
  return true;
}
