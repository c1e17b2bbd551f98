import { expect, it } from 'vitest';
import { describeDifferences } from '../../../src/supervisor/core/comparison/verdict.js';
import { isDueToDuplicates } from './truth.js';

const NONE = { missing: 0, changed: 0, extra: 0, outOfOrder: 0, unexamined: 0 };

it.each([
  [1, { outOfOrder: 1 }, true],
  [1, { extra: 1, outOfOrder: 1 }, true],
  [1_200, { outOfOrder: 1_200 }, true],
  [0, { outOfOrder: 1 }, false],
  [1, { extra: 1, outOfOrder: 2 }, false],
  [200, { extra: 1_200 }, false],
  [1, { missing: 1 }, false],
])('whether %i second copies excuse an audit that reports %j is %s', (duplicates, counts, isExcused) => {
  expect(isDueToDuplicates(describeDifferences({ ...NONE, ...counts }).join(', '), duplicates)).toBe(isExcused);
});
