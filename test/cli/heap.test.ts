import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const SCRIPT = `
  const { tuneHeap } = await import(${JSON.stringify(new URL('../../src/cli/heap.ts', import.meta.url).href)});
  let percent;
  tuneHeap((flag) => (percent = Number(/growing-percent=(\\d+)/.exec(flag)?.[1] ?? percent)));
  const kept = [];
  for (const mib of [0, 128, 400, 0]) {
    kept.length = 0;
    while (kept.length < mib) kept.push(new Array(128 * 1024).fill(0.5));
    gc();
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    console.log(String(percent));
  }`;

it('the heap may grow by 64 MiB until the next full collection, or by a quarter if that is more', {
  timeout: 60_000,
}, () => {
  const flags = ['--import', 'tsx', '--expose-gc', '--input-type=module'];
  const output = execFileSync(process.execPath, [...flags, '-e', SCRIPT], { encoding: 'utf8' });
  const [empty, middle, large, emptyAgain] = output.split('\n').map(Number);
  expect(empty).toBeGreaterThan(200);
  expect(middle).toBeGreaterThanOrEqual(40);
  expect(middle).toBeLessThanOrEqual(50);
  expect(large).toBe(25);
  expect(emptyAgain).toBeGreaterThan(200);
});
