/** `fc.assert` returns a promise. A test that does not wait for that promise passes, whatever the property finds. */
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

it('no statement runs a property without waiting for its result', () => {
  const files = globSync('{src,test,scripts,examples}/**/*.ts', {
    exclude: ['test/fixtures/**', '**/node_modules/**'],
  });
  const withProperties = files.filter((file) => readFileSync(file, 'utf8').includes('fc.assert('));
  expect(withProperties.length).toBeGreaterThan(50);
  // A line that follows `=>` is the result of its function.
  const isFloating = (file: string) => /(?<!=>)\n\s*fc\.assert\(/.test(readFileSync(file, 'utf8'));
  expect(withProperties.filter(isFloating)).toEqual([]);
});
