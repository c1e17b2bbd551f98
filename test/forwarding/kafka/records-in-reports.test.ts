import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { MINUTE_MS, pass, Stage } from './stage.js';

it.each<[string, (key: string) => void]>([
  [
    'a field of its error',
    (key) => {
      throw Object.assign(new Error('a constraint is violated'), { detail: `Failing row contains (${key})` });
    },
  ],
  ['the error of JSON.parse', (key) => JSON.parse(key)],
])('a printed report or status has no record, although the destination quotes it in %s', async (_, write) => {
  const stage = new Stage();
  stage.log().append(1);
  stage.beforeWrite = (records) => records.map(({ key }) => write(`${key}`));
  const copy = stage.copy();
  await pass(2 * MINUTE_MS);
  const shown = { reports: copy.reports, status: copy.status };
  expect(copy.status).toMatchObject([{ failure: { code: 'callFailed' } }]);
  expect(inspect(shown, { depth: null, showHidden: true })).toContain('key-0');
  expect(inspect(shown, { depth: null })).not.toContain('key-0');
  expect(JSON.stringify(shown, (_, value) => (typeof value === 'bigint' ? `${value}` : value))).not.toContain('key-0');
});
