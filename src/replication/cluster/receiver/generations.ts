/** Compares the generation of a job with the topic on this cluster. */
import type { TopicFacts } from '../store.js';
import type { Refusal } from '../wire/index.js';

/** Returns undefined if the topic exists in that generation. */
export function refusalOf({ exists, generation }: TopicFacts, wanted: number): Refusal | undefined {
  if (exists) return generation === wanted ? undefined : { type: 'otherGeneration', generation };
  return { type: generation > wanted ? 'deleted' : 'missing', generation };
}
