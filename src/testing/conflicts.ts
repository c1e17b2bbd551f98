/** A host may resolve a conflict between overlapping calls by failing one of them. isthmus retries that call, and so do the suites. */
import type { Racing } from './steps.js';

/** Starts all calls together. When all have ended, retries each failed call alone. */
export async function allWithRetry<Result>(calls: readonly (() => Promise<Result>)[]): Promise<Result[]> {
  const results: Result[] = [];
  for (const finish of await Promise.all(calls.map(attempt))) results.push(await finish());
  return results;
}

/** After the race, retries each failed call alone. */
export function withRetry(racing: Racing): Racing {
  return async (call, rival) => {
    const [finishCall, finishRival] = await racing(
      () => attempt(call),
      () => attempt(rival),
    );
    return [await finishCall(), await finishRival()];
  };
}

/** Makes a call. Returns a function that gives its result, or retries the call if it has failed. */
async function attempt<Result>(call: () => Promise<Result>): Promise<() => Promise<Result>> {
  try {
    const result = await call();
    return async () => result;
  } catch {
    return call;
  }
}
