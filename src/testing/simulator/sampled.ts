import * as fc from 'fast-check';

/** The value that a seed selects. `sample` returns a promise in fast-check 5, and a list before. */
export async function sampled<Value>(values: fc.Arbitrary<Value>, seed: number): Promise<Value> {
  const [value] = await fc.sample(values, { seed, numRuns: 1 });
  return value as Value;
}
