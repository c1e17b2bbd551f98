/** Runs the alert rules in Prometheus's own tool, on answers of `/metrics`. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect } from 'vitest';

/** Expects that exactly these alerts fire after the last scrape, each given as `alert code` or `alert`. The scrapes are a minute apart. */
export function expectAlerts(
  scrapes: readonly string[],
  expected: readonly string[],
  rules = 'deploy/alerts.yaml',
): void {
  const values = new Map<string, string[]>([['up{job="isthmus"}', scrapes.map(() => '1')]]);
  for (const [i, scrape] of scrapes.entries()) {
    for (const [, series = '', value = ''] of scrape.matchAll(/^(\w.*) (\S+)$/gm)) {
      const own = values.get(series) ?? scrapes.map(() => '_');
      own[i] = value;
      values.set(series, own);
    }
  }
  // Prometheus marks a series as stale when a scrape lacks it.
  const input = Array.from(values, ([series, own]) => ({
    series,
    values: own.map((value, i) => (value === '_' && (own[i - 1] ?? '_') !== '_' ? 'stale' : value)).join(' '),
  }));
  const query = {
    expr: 'group by (alertname, code) (ALERTS{alertstate="firing"})',
    eval_time: `${scrapes.length - 1}m`,
    exp_samples: expected.map((one) => ({
      labels: one.replace(/(\w+) ?(\w*)/, '{alertname="$1",code="$2"}').replace(',code=""', ''),
      value: 1,
    })),
  };
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: [query] }];
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-alerts-'));
  const file = join(folder, 'test.yaml');
  writeFileSync(file, JSON.stringify({ rule_files: [resolve(rules)], tests }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  rmSync(folder, { recursive: true });
  expect(status, stdout + stderr).toBe(0);
}
