import { expect, it } from 'vitest';
import { currentLayout } from '../../../src/supervisor/runtime/current-layout.js';

it('currentLayout returns the first layout, and ends the watch', async () => {
  const signals: AbortSignal[] = [];
  async function* layouts(signal: AbortSignal) {
    signals.push(signal);
    yield* ['first', 'second'];
  }
  expect(await currentLayout(layouts, new AbortController().signal)).toBe('first');
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
});
