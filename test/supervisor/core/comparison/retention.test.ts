/** A stored copy of an older message proves that the destination has not deleted the copy of a later one. */
import { expect, it } from 'vitest';
import { LAST_ID } from '../../../../src/modules/entry/index.js';
import { createLayout, type Segment } from '../../../../src/modules/layout/index.js';
import { Retention } from '../../../../src/supervisor/core/comparison/retention.js';

const layout = createLayout({ segments: 1, nowMs: 0 });
const segment = layout.active[0] as Segment;

/** The comparison reads one copy in each ledger, and the destination deletes its first ledger meanwhile. */
it.each([
  ['a later ledger has an older copy', [1, 2, 4], false],
  ['only the deleted ledger had an older copy', [1, 4, 5], true],
  ['the older copy in a later ledger is a duplicate', [1, 4, 1], true],
])('if %s, so that the orders are %j, the copy of the third message may be deleted: %s', (_, orders, expected) => {
  const retention = new Retention(layout);
  for (const [i, order] of orders.entries())
    retention.add(segment, { ledgerId: BigInt(i), entryId: 0n }, { segment, order });
  retention.learn([{ segment, deletedUpTo: { ledgerId: 0n, entryId: LAST_ID } }]);
  expect(retention.mayPartitionHaveDeleted({ segment, order: 3, publishedAtMs: 0 }, 0)).toBe(expected);
});
