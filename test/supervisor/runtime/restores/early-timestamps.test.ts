/** The remote and its cursors go back to before the first copy. Only publish times distinguish that from the leftovers of a deleted topic. */
import { describe, expect, it } from 'vitest';
import { RestoreStage } from './restore-stage.js';

/** Replicates a message for each flag, restores the remote, and replicates again. The topic was created at the time 1. */
async function restoredAfter(dedup: 'window' | 'readBack', areEarly: readonly boolean[]) {
  const stage = new RestoreStage('remote', dedup);
  stage.start();
  await stage.write();
  const restore = stage.backUp('remote');
  for (const isEarly of areEarly) await stage.writeAt(isEarly ? 0 : 1);
  await stage.settle();
  await stage.stop();
  restore();
  stage.start();
  await stage.settle();
  return stage;
}

describe.each(['window', 'readBack'] as const)('with dedup by %s', (dedup) => {
  it.each([
    ['first', [true, false, false]],
    ['last', [false, false, true]],
  ])('all messages are sent again if the %s one is older than its topic', async (_, areEarly) => {
    const stage = await restoredAfter(dedup, areEarly);
    expect([stage.copies, stage.losses]).toEqual([[0, 1, 2], []]);
  });

  /**
   * Condition: The destination and its cursors are restored to before the first copy of a first segment. Both the
   * first and the last acknowledged message of that segment have a publish time before its creation.
   * Result: The messages count as leftovers of a deleted topic. They are reported as lost, and not sent again.
   */
  it('the messages count as leftovers and are reported as lost if the first and the last are older than their topic', async () => {
    const stage = await restoredAfter(dedup, [true, true]);
    expect([stage.copies, stage.losses.length]).toEqual([[], 1]);
  });
});
