import { orAborted } from '../../src/platform/index.js';
import type { Timeline } from '../../src/testing/simulator/timeline.js';

/** Implements `Clock.sleep` on the virtual time of a timeline. */
export function sleepOn(timeline: Timeline, ms: number, signal = new AbortController().signal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  return orAborted(promise, signal).finally(timeline.clock.schedule(Math.ceil(ms), resolve));
}
