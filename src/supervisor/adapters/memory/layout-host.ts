import { checkInteger } from '../../../modules/errors.js';
import type { AtomicSegmentHost, LayoutStore } from '../../ports/index.js';
import type { MemoryTopicStore } from './store.js';

/** Gives a controller read and write access to the layout of an in-memory topic. */
export function layoutHost(store: MemoryTopicStore): {
  readonly store: LayoutStore;
  readonly segments: AtomicSegmentHost;
} {
  return {
    store: {
      load: async () => store.layout,
      watch: (signal) => store.watch(signal),
      commit: async (expectedEpoch, layout) => {
        if (store.layout.epoch !== expectedEpoch) return { type: 'conflict' };
        checkInteger('the epoch of the new layout', layout.epoch, expectedEpoch + 1);
        store.record(layout);
        return { type: 'committed' };
      },
    },
    segments: {
      supports: { atomicLayoutChange: true },
      list: async () => [...store.logs].map(([segmentId, { sealed }]) => ({ segmentId, sealed })),
      // Creating segments is a no-op in this adapter: storing a layout already creates its segments.
      create: async () => undefined,
      seal: async (segmentIds) => {
        for (const segmentId of segmentIds) store.log(segmentId).seal();
      },
    },
  };
}
