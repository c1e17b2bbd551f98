/** A move under load, with two kills and a cut-over. Consumers of each type must get each message once. */
import { expect, onTestFinished } from 'vitest';
import { type MoveStory, runMoveStory } from '../../../scripts/real-brokers/move-story.js';
import type { ReplicatorProcess } from '../../../scripts/real-brokers/replicator.js';
import type { MoveStage } from './move-stage.js';

export async function expectExact(
  stage: MoveStage,
  story: Omit<MoveStory, 'start'>,
  move: Parameters<MoveStage['start']>[0][string],
) {
  let isthmus: ReplicatorProcess | undefined;
  onTestFinished(async () => void (await isthmus?.stop()));
  const { subscriptions, sent, commandMs, producersStoppedMs, status } = await runMoveStory({
    ...story,
    start: async () => (isthmus = await stage.start({ [story.topic]: move })),
  });
  console.log(`the cut-over took ${Math.round(commandMs)} ms, and producers paused for ${producersStoppedMs} ms`);
  const exact = { lost: 0, doubled: 0, outOfOrder: 0, misplacedKeys: 0, splitKeys: 0 };
  expect(subscriptions).toMatchObject({ Key_Shared: exact, Shared: exact, Failover: exact });
  for (const [type, { onSource, onDestination }] of Object.entries(subscriptions)) {
    expect(onSource).toBeGreaterThanOrEqual(700);
    // The Shared consumers leave a hole in most batches, and Pulsar 4.0 keeps such a batch unacknowledged as a whole.
    if (type !== 'Shared') expect(onDestination).toBeLessThan(sent - 100);
  }
  expect(status.topics[0]?.move?.stage).toBe('done');
  expect(status.problems?.filter(({ severity }) => severity === 'critical')).toEqual([]);
  return status.topics[0]?.directions[0]?.counters;
}

export const BY_KEY = { batching: 'byKey', batchDelayMs: 400 } as const;
