/** One short simulation. The slow and heavy tests beside it run the longer ones. */

import { expect, it } from 'vitest';
import { simulate } from './simulate.js';

it('a short simulation stores copies, and breaks no invariant', async () => {
  const lines: string[] = [];
  const { failure, schedules } = await simulate({ seeds: 1, steps: 10, onTrace: (line) => lines.push(line) });
  expect({ failure, schedules }).toEqual({ failure: undefined, schedules: 1 });
  expect(lines).toContainEqual(expect.stringMatching(/^\d+ \S+ stores \d+:\d+/));
});
