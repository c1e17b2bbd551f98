/** Limits the result of `check` to the topics that the call names. */
import { isFault } from '../../../../supervisor/core/health/index.js';
import { namespaceOf } from '../../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../../supervisor/ports/index.js';
import type { CheckResult } from '../../../../supervisor/runtime/operations/index.js';
import type { Call } from '../../arguments.js';
import { namedAmong, otherTopics } from '../../targets.js';

type Listed = Omit<CheckResult, 'isReady' | 'moves'> & Partial<Pick<CheckResult, 'moves'>>;

/** Keeps the findings about the named topics, about their namespaces, and about whole clusters. */
export function narrowed(result: Listed, call: Call): Listed {
  const { topic: name, all } = call;
  if (name === undefined || all) return result;
  const known = [
    ...result.selected,
    ...(result.moves ?? []).map(({ topic }) => topic),
    ...result.findings.flatMap(({ place }) => place.topic ?? []),
  ];
  const selected = namedAmong(call, known);
  const [topics, namespaces] = [new Set(selected), new Set(selected.map(namespaceOf))];
  const findings = result.findings.filter(({ place: { topic, namespace } }) =>
    topic === undefined ? namespace === undefined || namespaces.has(namespace) : topics.has(topic),
  );
  // A cluster that cannot be used may have the topic.
  if (selected.length > 0 || findings.some(isFault)) {
    return { findings, patterns: [], selected, moves: result.moves?.filter(({ topic }) => topics.has(topic)) ?? [] };
  }
  const none: PlacedFinding = {
    severity: 'fault',
    code: 'patternEmpty',
    place: { topic: name },
    where: `topic ${name}`,
    what: `the configuration selects no such topic${otherTopics(name, known)}`,
    remedy: 'correct the name, or add it to the topics of the configuration',
  };
  return { findings: [...findings, none], patterns: [], selected };
}
