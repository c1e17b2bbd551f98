/** Creates the destinations of the classic topics that the clusters replicate themselves. The leader of the source does it. */
import { messageOf } from '../../../modules/errors.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import type { ClassicTopics } from '../ports/index.js';
import { type ClassicSurvey, classicFinding } from './classic-survey.js';
import type { Context } from './context.js';

/** Returns a finding for each attempt that has failed. `mayCreateFrom` is asked anew before each one. */
export async function createMissing(
  { creations }: ClassicSurvey,
  clusters: ReadonlyMap<string, ClassicTopics>,
  mayCreateFrom: (source: string) => boolean,
  emit: Context['emit'],
): Promise<readonly PlacedFinding[]> {
  const failures: PlacedFinding[] = [];
  // Two sources can ask for one topic. The next round compares the second one with the result.
  const asked = new Set<string>();
  for (const { place, creation, what } of creations) {
    const key = JSON.stringify([place.topic, place.to]);
    if (!mayCreateFrom(place.from) || asked.has(key)) continue;
    asked.add(key);
    try {
      await clusters.get(place.to)?.create(place.topic, creation);
      emit({ type: 'notice', place, message: `created what was missing (${what})` });
    } catch (error) {
      failures.push(classicFinding(place, `${what}; the attempt to create it: ${messageOf(error)}`));
    }
  }
  return failures;
}
