import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { growthPercent, needsCompaction } from '../../../src/pulsar/cli/heap.js';

/** Runs a script in a process with a tuned heap, and returns the numbers that it prints. */
function printedBy(script: string, lookMs: number): number[] {
  const start = `
    const { tuneHeap } = await import(${JSON.stringify(new URL('../../../src/pulsar/cli/heap.ts', import.meta.url).href)});
    let percent;
    tuneHeap((flag) => (percent = Number(/growing-percent=(\\d+)/.exec(flag)?.[1] ?? percent)), ${lookMs});
    const kept = [];
    async function keep(mib) {
      kept.length = 0;
      while (kept.length < mib) kept.push(new Array(128 * 1024).fill(0.5));
      gc();
      for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    }`;
  const flags = ['--import', 'tsx', '--expose-gc', '--input-type=module'];
  const output = execFileSync(process.execPath, [...flags, '-e', start + script], {
    encoding: 'utf8',
    timeout: 55_000,
  });
  return output.trim().split('\n').map(Number);
}

it('the heap may grow by 64 MiB until the next full collection, or by a quarter if that is more', {
  timeout: 60_000,
}, () => {
  const script = `
    for (const mib of [0, 128, 400, 0]) {
      await keep(mib);
      console.log(String(percent));
    }`;
  const [empty, middle, large, emptyAgain] = printedBy(script, 3_600_000);
  expect(empty).toBeGreaterThan(200);
  expect(middle).toBeGreaterThanOrEqual(40);
  expect(middle).toBeLessThanOrEqual(50);
  expect(large).toBe(25);
  expect(emptyAgain).toBeGreaterThan(200);
});

it('a large heap may double while the event loop is busy, and only until it is idle again', { timeout: 60_000 }, () => {
  const script = `
    await keep(300);
    while (percent !== 25) await new Promise((resolve) => setTimeout(resolve, 100));
    while (percent === 25) await new Promise(setImmediate);
    console.log(String(percent));
    while (percent === 100) await new Promise((resolve) => setTimeout(resolve, 100));
    console.log(String(percent));`;
  expect(printedBy(script, 50)).toEqual([100, 25]);
});

it.each([
  [32, 200],
  [512, 100],
  [1_024, 50],
  [4_096, 25],
])('a busy heap of %i MiB may grow by %i percent', (mib, percent) => {
  expect(growthPercent(mib * 1024 * 1024, true)).toBe(percent);
});

it.each([
  [200, 150, 150, true],
  [200, 30, 150, false],
  [200, 150, 10, false],
  [40, 60, 150, false],
  [1_000, 500, 150, false],
])(
  'a heap of %i MB with %i MB unused, beside %i MB of entries, is compacted: %s',
  (live, unused, entries, isCompacted) => {
    expect(needsCompaction(live * 1e6, unused * 1e6, entries * 1e6)).toBe(isCompacted);
  },
);
