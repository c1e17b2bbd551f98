import { IsthmusError } from '../../src/modules/errors.js';
import type { MemoryTopic } from '../../src/supervisor/adapters/memory/index.js';
import type { LayoutReader, PlanningSegmentHost } from '../../src/supervisor/ports/index.js';
import { executeOperation } from './execute-operation.js';

/** Lets a layout controller change a topic in memory, but only with the operations that an unmodified Pulsar broker has. */
export function planningHost(topic: MemoryTopic): {
  readonly store: LayoutReader;
  readonly segments: PlanningSegmentHost;
} {
  const { store } = topic.layoutHost();
  return {
    store,
    segments: {
      supports: { atomicLayoutChange: false, maxBuckets: 1024 },
      perform: async (operation) => {
        const nowMs = Math.max(...topic.layout.active.map(({ createdAtMs }) => createdAtMs));
        try {
          topic.change((layout) => executeOperation(layout, operation, nowMs));
          return { type: 'performed', layout: topic.layout };
        } catch (error) {
          if (!(error instanceof IsthmusError)) throw error;
          return { type: 'failed', reason: error.message };
        }
      },
    },
  };
}
