/**
 * Checks that the files for operators, such as alerts and dashboards, agree with the program. `npm run test:deploy` also runs
 * them with the tools that read them.
 */
import { readFileSync } from 'node:fs';
import { PROBLEM_KINDS, topicStatus } from 'isthmus';
import { type HoldReason, type SegmentWait, STOP_REASONS } from 'isthmus/core';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { CREATION_TABLE } from '../../src/core/topic-creation/index.js';
import { everyMetric, replicator, segment } from '../cli/status-view.js';

const read = (path: string) => readFileSync(path, 'utf8');
const runbook = read('docs/runbook.md');
const reasonsPage = read('docs/reasons.md');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook: string };
}
const rules: readonly Rule[] = parse(read('deploy/alerts.yaml')).groups[0].rules;

interface UnitTest {
  readonly alert_rule_test?: readonly { readonly alertname: string; readonly exp_alerts?: unknown }[];
}
const unitTests: readonly UnitTest[] = parse(read('test/deploy/alerts.test.yaml')).tests;
const firing = unitTests
  .flatMap((test) => test.alert_rule_test ?? [])
  .flatMap((one) => (one.exp_alerts ? one.alertname : []));

function sectionOf(heading: string): string {
  return reasonsPage.split(new RegExp(`^#+ ${heading}$`, 'm'))[1]?.split(/^#/m)[0] ?? '';
}

/** Returns the cells of the table row for `reason`, in the section with the given heading. */
function row(heading: string, reason: string): readonly string[] {
  const lines = sectionOf(heading).split('\n');
  const line = lines.find((one) => one.startsWith(`| \`${reason}\` `)) ?? '';
  return line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim());
}

/** The selectors of a rule on `isthmus_problem`, such as `code!~"a|b"`, as one function. Undefined for other rules. */
function selectorOf({ expr }: Rule): ((labels: Readonly<Record<string, string>>) => boolean) | undefined {
  const [, selectors] = /isthmus_problem\{(.*)\}/s.exec(expr) ?? [];
  const all = Array.from(selectors?.matchAll(/(\w+)(=~|!~|=)"([^"]*)"/g) ?? []);
  if (all.length === 0) return undefined;
  return (labels) =>
    all.every(([, name = '', how, values = '']) => values.split('|').includes(labels[name] ?? '') === (how !== '!~'));
}

it.each(rules.filter((rule) => selectorOf(rule) === undefined).map((rule) => [rule.alert, rule] as const))(
  'the alert %s has a runbook entry and a unit test in which it fires',
  (name, { annotations }) => {
    expect(annotations.runbook).toBe(`docs/runbook.md#${name.toLowerCase()}`);
    const entry = runbook.split(`\n### ${name}\n`)[1]?.split('\n#')[0];
    expect(entry).toMatch(/^\n- \*\*Meaning:\*\* .+^- \*\*Check:\*\* .+^- \*\*Do:\*\* /ms);
    expect(firing).toContain(name);
  },
);

it('each code of a problem belongs to exactly one alert, which has its severity, and which the runbook names for it', () => {
  for (const [code, { severity }] of Object.entries(PROBLEM_KINDS)) {
    const own = rules.filter((rule) => selectorOf(rule)?.({ code, severity }));
    expect(
      own.map(({ labels }) => labels.severity),
      code,
    ).toEqual([severity]);
    const row = runbook.split('\n').find((line) => line.startsWith(`| \`${own[0]?.alert}\` `));
    expect(row, code).toMatch(new RegExp(`\\[${code}\\]|every other`));
  }
});

it('docs/problems.md has an entry for each code, with its severity and a remedy, and no other entry', () => {
  const entries = read('docs/problems.md').matchAll(/^### (\w+)\n\n- \*\*(\w+):\*\* .+\n(?: .+\n)*- \*\*Do:\*\* ./gm);
  expect(Array.from(entries, ([, code, severity]) => `${code} ${severity?.toLowerCase()}`).sort()).toEqual(
    Object.entries(PROBLEM_KINDS)
      .map(([code, { severity }]) => `${code} ${severity}`)
      .sort(),
  );
});

it('docs/reasons.md explains each reason for which a segment stops, an entry is held, or a topic is not created', () => {
  const held: Record<HoldReason, true> = {
    malformedEntry: true,
    undecodableBatch: true,
    encryptedBatch: true,
    codecUnavailable: true,
    checksumMismatch: true,
    tooLarge: true,
    rejected: true,
    incompatibleSchema: true,
  };
  // Select the topic creation rules that can keep the replication of a scalable topic from starting. The standalone isthmus
  // program cannot be blocked by the other rules.
  const decisions = CREATION_TABLE.filter(
    ({ local, phases, outcome }) =>
      local.some((kind) => ['scalable', 'missing', 'irregular', 'unknown'].includes(kind)) &&
      phases?.includes('waiting') !== false &&
      ['wait', 'stop', 'hold'].includes(outcome),
  );
  const reasons = {
    // Only remotes with dedup windows stop with `sourceWentBackwards`, and Pulsar has none.
    'Segments that have stopped': [
      ...Object.keys(STOP_REASONS).filter((one) => one !== 'sourceWentBackwards'),
      'failed',
    ],
    'Entries that are held': Object.keys(held),
    'Topics that are not on every cluster': decisions.map(({ reason }) => reason),
  };
  for (const [heading, all] of Object.entries(reasons)) {
    const explained = Array.from(sectionOf(heading).matchAll(/^\| `(\w+)` /gm), ([, reason]) => reason);
    expect(explained.sort(), heading).toEqual([...new Set(all)].sort());
    for (const reason of all) {
      expect(row(heading, reason), `${heading}: ${reason}`).toEqual(Array(4).fill(expect.stringMatching(/./)));
    }
  }
});

it('docs/reasons.md explains every reason for which a segment can wait, with the same wording as the status output', () => {
  const waits: { readonly [name in Exclude<SegmentWait['for'], 'operator'>]: Extract<SegmentWait, { for: name }> } = {
    claim: { for: 'claim' },
    parents: { for: 'parents' },
    layout: { for: 'layout' },
    entries: { for: 'entries' },
    results: { for: 'results' },
    remoteSegment: { for: 'remoteSegment', segmentId: 0, reason: 'sealed' },
    budget: { for: 'budget' },
    rateLimit: { for: 'rateLimit' },
    schema: { for: 'schema', reason: 'refused' },
    cursor: { for: 'cursor' },
    source: { for: 'source', reason: 'unreachable' },
    nothing: { for: 'nothing' },
  };
  for (const [name, wait] of Object.entries(waits)) {
    const status = () => replicator('b', [segment(0, wait)]);
    const text = topicStatus({ topic: 't', replicators: [{ status }] }).remotes[0]?.segments[0]?.waitingFor;
    const cells = row('Segments that wait', name);
    expect(cells, name).toEqual(Array(5).fill(expect.stringMatching(/./)));
    expect(text?.replace(/ 0?:.*/, '').replace(/:.*/, '')).toBe(cells[1]);
  }
});

it.each(['deploy/alerts.yaml', 'deploy/grafana-dashboard.json', 'test/deploy/alerts.test.yaml'])(
  'the file %s names only metrics that the program has',
  (path) => {
    const metrics = new Set(Array.from(everyMetric().matchAll(/^# TYPE (\w+)/gm), ([, name]) => name));
    const named = Array.from(read(path).matchAll(/\b(?:isthmus|pulsar)_\w+/g), ([name]) => name);
    expect(named.length).toBeGreaterThan(0);
    expect(named.filter((name) => !metrics.has(name))).toEqual([]);
  },
);
