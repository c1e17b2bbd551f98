/** Like `Promise.all`, but no call is in flight when it rejects. */
export async function allEnded<T>(calls: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(calls);
  return Promise.all(calls);
}

/** Returns the result of a promise, but rejects as soon as the signal aborts. */
export function orAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
    // Also after an abort: a later rejection of `work` would otherwise be unhandled, and end the process.
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}
