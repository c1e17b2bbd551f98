import { setMaxListeners } from 'node:events';

/** Creates a controller whose signal is shared by any number of waiting tasks. By default, Node warns of a leak above ten. */
export function sharedAbortController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

/** Reasons for `abort`. Without one, it creates an error like the first with a stack trace each time, which is slow. */
export const ABORTED: Error = new DOMException('This operation was aborted', 'AbortError');
const ENDED = new Error('the call has ended');

/**
 * Calls `run` with a signal that aborts when any of `signals` aborts or `run` finishes. Unlike `AbortSignal.any`, it
 * detaches from long-lived signals at once, and not at a later garbage collection.
 */
export async function withSignals<T>(
  signals: readonly AbortSignal[],
  run: (signal: AbortSignal) => Promise<T>,
  ending = sharedAbortController(),
): Promise<T> {
  const stops = signals.map((signal) => {
    const stop = () => ending.abort(signal.reason);
    if (signal.aborted) stop();
    else signal.addEventListener('abort', stop, { once: true });
    return () => signal.removeEventListener('abort', stop);
  });
  try {
    return await run(ending.signal);
  } finally {
    for (const stop of stops) stop();
    ending.abort(ENDED);
  }
}
