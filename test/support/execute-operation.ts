import { type Layout, mergeSegments, rebucketSegment, splitSegment } from '../../src/modules/layout/index.js';
import { equalWidthSplits } from '../../src/modules/ring/index.js';
import type { Operation } from '../../src/replication/layout-changes/index.js';

/** Applies a split, merge or bucket change to a layout, with the same result as on an unmodified Pulsar broker. */
export function executeOperation(layout: Layout, operation: Operation, nowMs: number): Layout {
  switch (operation.type) {
    case 'split':
      return splitSegment(layout, operation.segmentId, { bucketPolicy: 'divide', nowMs });
    case 'merge':
      return mergeSegments(layout, operation.leftId, operation.rightId, { bucketPolicy: 'sum', nowMs });
    case 'rebucket':
      return rebucketSegment(layout, operation.segmentId, equalWidthSplits(operation.buckets), { nowMs });
  }
}
