import { namedTopics, settingsFor } from './settings.js';
import type { Selection } from './types.js';

/** The topics that are named, or that a pattern selects on a source. `listed` has the clusters that list each topic. */
export function selectedAmong(selection: Selection, listed: ReadonlyMap<string, ReadonlySet<string>>): string[] {
  const found = [...listed].filter(([topic, on]) =>
    settingsFor(selection, topic).directions.some(([from]) => on.has(from)),
  );
  return [...new Set([...namedTopics(selection), ...found.map(([topic]) => topic).sort()])];
}
