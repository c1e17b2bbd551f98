import { withSignals } from '../../platform/index.js';

/** Returns the first layout that a watch yields. */
export function currentLayout<T>(layouts: (signal: AbortSignal) => AsyncIterable<T>, signal: AbortSignal): Promise<T> {
  return withSignals([signal], async (watching) => {
    for await (const layout of layouts(watching)) return layout;
    watching.throwIfAborted();
    throw new Error('the topic has no layout');
  });
}
