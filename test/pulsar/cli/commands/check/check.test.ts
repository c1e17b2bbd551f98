/** Tests the parts of `check` that need no cluster. */

import { expect, it } from 'vitest';
import { summaryOf } from '../../../../../src/pulsar/cli/commands/check/check-findings.js';
import { parseConfig } from '../../../../../src/pulsar/cli/config/index.js';
import { problemsOfFindings } from '../../../../../src/supervisor/core/health/index.js';
import type { PlacedFinding } from '../../../../../src/supervisor/ports/index.js';
import type { Survey } from '../../../../../src/supervisor/ports/private/index.js';
import {
  directionFindings,
  idleTopicFindings,
  patternFindings,
} from '../../../../../src/supervisor/runtime/operations/check-selection.js';

function surveyOf(topics: string, listed: readonly string[], selected: readonly string[]): Survey {
  const clusters = ['a', 'b', 'c'].map(
    (name) => `${name}: { serviceUrls: pulsar://${name}, adminUrls: http://${name} }`,
  );
  const config = parseConfig(`clusters: { ${clusters.join(', ')} }\ntopics: ${topics}`, 'isthmus.yaml');
  return { selection: config, listed: new Map(listed.map((topic) => [topic, new Set(['a'])])), selected };
}

it('isthmus check names the direction that a chain of directions lacks', () => {
  const found = (directions: string) =>
    directionFindings(surveyOf(`{ t/n/x: { directions: [${directions}] } }`, [], ['t/n/x']));
  expect(found('a -> b, b -> c')).toMatchObject([
    { code: 'directionMissing', place: { topic: 't/n/x', from: 'a', to: 'c' }, remedy: 'add the direction a -> c' },
  ]);
  expect(found('a -> b, b -> c, a -> c')).toEqual([]);
});

it('isthmus check names a topic to which no policy gives a direction, but not one that is excluded', () => {
  const found = surveyOf('{ t/n/x: { directions: policy }, t/n/y: { directions: [] }, t/n/z: {} }', [], ['t/n/z']);
  expect(idleTopicFindings(found).map(({ where }) => where)).toEqual(['topic t/n/x']);
});

it.each([
  ['t/n/.*', [], [], ['fault']],
  ['t/n/orders.*', ['t/n/orders-eu'], [], ['fault']],
  ['t/n/orders.*', ['t/n/bills'], [], ['advice']],
  ['t/n/orders.*', ['t/n/orders.eu', 't/n/orders-eu'], ['t/n/orders.eu'], []],
])('the pattern %s among the topics %j, of which it selects %j, gives %j', (pattern, listed, selected, severities) => {
  const findings = patternFindings(surveyOf(`['${pattern}']`, listed, selected));
  expect(findings.map(({ severity }) => severity)).toEqual(severities);
});

const missing = (topic: string, severity: PlacedFinding['severity']): PlacedFinding => {
  return { severity, code: 'topicMissing', place: { topic }, where: topic, what: 'it is missing', remedy: 'create it' };
};

it('a finding for 1,000 topics is one line that names ten of them', () => {
  const findings = Array.from({ length: 1_000 }, (_, i) => missing(`t${i}`, 'fault'));
  expect(summaryOf(findings).map(({ where }) => where)).toEqual([
    't0, t1, t2, t3, t4, t5, t6, t7, t8, t9 and 990 more',
  ]);
});

it('as problems, faults are critical and come first, advice is a warning, and repeated findings count once', () => {
  const problem = { code: 'topicMissing', cause: 'it is missing', remedy: 'create it', sinceMs: 5 };
  expect(problemsOfFindings([missing('x', 'advice'), missing('y', 'fault'), missing('y', 'fault')], 5)).toEqual([
    { ...problem, severity: 'critical', place: { topic: 'y' } },
    { ...problem, severity: 'warning', place: { topic: 'x' } },
  ]);
});
