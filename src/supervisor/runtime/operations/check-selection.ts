/** Finds the entries of the settings that do not select what they seem to. */
import { CLASSIC_REMEDY } from '../../core/health/index.js';
import { missingDirections } from '../../core/routing/index.js';
import { isPattern, matches, settingsFor } from '../../core/selection/index.js';
import type { PlacedFinding } from '../../ports/index.js';
import type { PatternCount, Survey } from '../../ports/private/index.js';

export function patternCounts({ selection, selected }: Survey): readonly PatternCount[] {
  return [...selection.topics.keys()]
    .filter(isPattern)
    .map((pattern) => ({ pattern, topics: selected.filter((topic) => matches(pattern, topic)).length }));
}

/** Pulsar's clients take regular expressions, so users write `.*`. Here, the dot is a character of the name. */
export function patternFindings(found: Survey): readonly PlacedFinding[] {
  return patternCounts(found).flatMap(({ pattern, topics }): PlacedFinding | [] => {
    const base = { code: 'patternEmpty', place: { topic: pattern }, where: `pattern ${pattern}` } as const;
    const meant = pattern.replaceAll('.*', '*');
    const missed = [...found.listed.keys()].filter((topic) => matches(meant, topic) && !matches(pattern, topic));
    if (topics === 0 && (missed.length > 0 || pattern.split('/').includes('.*'))) {
      const what = 'it selects no topic: a pattern is no regular expression, so its dot stands for a dot';
      return {
        ...base,
        severity: 'fault',
        what,
        remedy: `write ${meant}, where * stands for any text without a slash`,
      };
    }
    if (topics > 0) return [];
    const remedy = `correct it, unless its topics will be created later. Only scalable topics on a source count: ${CLASSIC_REMEDY}`;
    return { ...base, severity: 'advice', what: 'it selects no topic yet', remedy };
  });
}

/** Reports named topics that are not replicated at all, as if no policy lists a second cluster. */
export function idleTopicFindings({ selection, selected }: Survey): readonly PlacedFinding[] {
  const replicated = new Set(selected);
  // An empty list of directions is the way to exclude a topic from a pattern.
  const isIdle = (topic: string) =>
    !isPattern(topic) && !replicated.has(topic) && selection.topics.get(topic)?.directions?.length !== 0;
  return [...selection.topics.keys()].filter(isIdle).map((topic) => ({
    severity: 'advice',
    code: 'directionMissing',
    place: { topic },
    where: `topic ${topic}`,
    what: 'it has no direction, so it is not replicated',
    remedy: 'set its directions, or list the clusters in the policy replication_clusters of its namespace',
  }));
}

/** Copies are never sent on, so a chain of directions needs a direction from its start to its end. */
export function directionFindings({ selection, selected }: Survey): readonly PlacedFinding[] {
  return selected.flatMap((topic) =>
    missingDirections(settingsFor(selection, topic).directions).map(({ from, via, to }) => ({
      severity: 'advice',
      code: 'directionMissing',
      place: { topic, from, to },
      where: `topic ${topic}`,
      what: `${to} gets no message of ${from}, because ${via} does not send copies on`,
      remedy: `add the direction ${from} -> ${to}`,
    })),
  );
}
