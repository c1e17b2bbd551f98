/**
 * Splits, merges and prunes segments for acceptance suites. Uses a real layout controller, to exercise the layout adapters too.
 */
import { pruneSegment } from '../modules/layout/index.js';
import type { LayoutHost } from '../supervisor/ports/index.js';
import { createLayoutController } from '../supervisor/runtime/index.js';
import { check, pause } from './suite/index.js';

/** Limits on segments and buckets that are so high that no test reaches them. */
const CAPS = { maxSegments: 1_000, maxEntryBucketsPerSegment: 1_000 };
const PATIENCE_MS = 2_000;

/**
 * Returns the hooks `split`, `merge` and `prune` for the setup of a suite.
 *
 * @example
 * ```ts
 * const { split, merge, prune } = layoutChanges(newTopic().layoutHost());
 * ```
 */
export function layoutChanges(host: LayoutHost) {
  const operate = async (sealedId: number, operation: Parameters<ReturnType<typeof controllerOf>['operate']>[0]) => {
    const controller = controllerOf(host);
    await controller.start();
    try {
      controller.operate(operation);
      const isSealed = async () => (await host.store.load()).segments.get(sealedId)?.state === 'sealed';
      for (let waitedMs = 0; !(await isSealed()); waitedMs += 5) {
        check(waitedMs < PATIENCE_MS, `a ${operation.type} of segment ${sealedId} by a controller has no effect`);
        await pause(5);
      }
    } finally {
      await controller.stop();
    }
  };
  return {
    split: (segmentId: number): Promise<void> => operate(segmentId, { type: 'split', segmentId }),
    merge: async (leftId: number, rightId: number): Promise<void> => {
      const boundary = (await host.store.load()).segments.get(rightId)?.range.start ?? 0;
      await operate(leftId, { type: 'merge', boundary });
    },
    /** Removes a sealed segment from the layout, as an application does after the segment was drained. */
    prune: async (segmentId: number): Promise<void> => {
      const { store } = host;
      if (!('commit' in store)) throw new Error('this host prunes its segments itself');
      const layout = await store.load();
      const { type } = await store.commit(layout.epoch, pruneSegment(layout, segmentId));
      check(type === 'committed', `a commit that removes a sealed segment is answered ${type}`);
    },
  };
}

function controllerOf(host: LayoutHost) {
  const channel = { exchange: async () => ({ type: 'failed', reason: 'there are no peers' }) as const };
  return createLayoutController({ host, channel }, { topic: 'suite', cluster: 'suite', members: [], caps: CAPS });
}
