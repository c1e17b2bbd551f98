import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { matches, PatternIndex } from '../../../../src/supervisor/core/selection/patterns.js';

const textOf = (...letters: string[]) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 });
const [patterns, topics] = [textOf('a', 'b', '/', '*', '*'), textOf('a', 'b', '/')];
const matchesByDefinition = (pattern: string, topic: string) =>
  new RegExp(`^${pattern.replaceAll('*', '[^/]*')}$`).test(topic);

it('a star matches any text without a slash', async () => {
  const agrees = (pattern: string, topic: string) => matches(pattern, topic) === matchesByDefinition(pattern, topic);
  await fc.assert(fc.property(patterns, topics, agrees), { numRuns: 2_000 });
  expect(matches(`t/n/${'*a'.repeat(40)}b`, `t/n/${'a'.repeat(200)}`)).toBe(false);
});

it('the index finds the patterns that match a topic, the shortest first and otherwise in their order', async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(patterns, { minLength: 30, maxLength: 60 }), topics, (all, topic) => {
      const expected = all.filter((pattern) => pattern.includes('*') && matchesByDefinition(pattern, topic));
      expect(new PatternIndex(all).matching(topic)).toEqual(expected.sort((a, b) => a.length - b.length));
    }),
  );
});
