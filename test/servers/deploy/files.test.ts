/**
 * Checks that the files for operators, such as alerts and dashboards, agree with the program. `npm run test:long deploy` also runs
 * them with the tools that read them.
 */

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { PROBLEM_KINDS } from '../../../src/supervisor/core/health/index.js';
import { firesFor } from '../../project/reference/problems.js';
import { everyMetric } from '../../pulsar/cli/status/view.js';

const read = (path: string) => readFileSync(path, 'utf8');
const problemsPage = read('docs/reference/problems.md');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
}
const rules: readonly Rule[] = parse(read('deploy/alerts.yaml')).groups[0].rules;

interface UnitTest {
  readonly alert_rule_test?: readonly { readonly alertname: string; readonly exp_alerts?: unknown }[];
}
const unitTests: readonly UnitTest[] = parse(read('test/servers/deploy/alerts.test.yaml')).tests;
const firing = unitTests
  .flatMap((test) => test.alert_rule_test ?? [])
  .flatMap((one) => (one.exp_alerts ? one.alertname : []));

it.each(rules.filter(({ expr }) => !expr.includes('isthmus_problem')).map(({ alert }) => alert))(
  'the alert %s has an entry in the manual and a unit test in which it fires',
  (name) => {
    const entry = problemsPage.split(`\n### ${name}\n`)[1]?.split('\n#')[0];
    expect(entry).toMatch(/^\n- \*\*Meaning:\*\* .+^- \*\*Check:\*\* .+^- \*\*Do:\*\* /ms);
    expect(firing).toContain(name);
  },
);

it('each code of a problem belongs to exactly one alert, which has its severity', () => {
  for (const [code, { severity }] of Object.entries(PROBLEM_KINDS)) {
    const own = rules.filter((rule) => firesFor(rule, { code, severity }));
    expect(
      own.map(({ labels }) => labels.severity),
      code,
    ).toEqual([severity]);
  }
});

it.each(['messagesGivenUp', 'standbyNearQuota'])('the problem %s alerts without a delay', (code) => {
  const own = rules.filter((rule) => firesFor(rule, { code, severity: 'critical' }));
  expect(own.map((rule) => rule.for)).toEqual([undefined]);
});

it.each(['deploy/alerts.yaml', 'deploy/grafana-dashboard.json', 'test/servers/deploy/alerts.test.yaml'])(
  'the file %s names only metrics that the program has',
  (path) => {
    const metrics = new Set(Array.from(everyMetric().matchAll(/^# TYPE (\w+)/gm), ([, name]) => name));
    const named = Array.from(read(path).matchAll(/\b(?:isthmus|pulsar)_\w+/g), ([name]) => name);
    expect(named.length).toBeGreaterThan(0);
    expect(named.filter((name) => !metrics.has(name))).toEqual([]);
  },
);
