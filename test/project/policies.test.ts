/** Compares the table of policies in the manual with the cases that run on real brokers. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { POLICY_CASES } from '../pulsar/policy-cases.js';

it('the table of policies has one row for each case on real brokers, with the same results', () => {
  const page = readFileSync(new URL('../../docs/policies.md', import.meta.url), 'utf8');
  const rows = page.matchAll(/^\| (`[^|]+)\| (works|advice|refused) +\| (works|advice|refused) +\|/gm);
  const table = Array.from(rows, ([, names = '', source, destination]) => {
    const fields = Array.from(names.matchAll(/(?:^|, )`(\w+)`/g), ([, field]) => field);
    return { fields, source, destination };
  });
  expect(table).toEqual(POLICY_CASES.map(({ fields, source, destination }) => ({ fields, source, destination })));
});
