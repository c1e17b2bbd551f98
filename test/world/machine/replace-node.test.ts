import { expect, it } from 'vitest';
import { onModel } from '../on-model.js';

const pass = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

it('an interval of a simulated process runs on the virtual clock, until it is cleared', () =>
  onModel(async () => {
    const startMs = Date.now();
    const times: number[] = [];
    const timer = setInterval(() => times.push(Date.now() - startMs), 1_000);
    await pass(3_500);
    clearInterval(timer);
    await pass(5_000);
    expect(times).toEqual([1_000, 2_000, 3_000]);
  }));
