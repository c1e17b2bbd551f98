/** The repair of a classic topic that Pulsar 5.0 replicates to Pulsar 4.0, with every kind of message in the gap. */
import { expect, it, onTestFinished } from 'vitest';
import { type Cluster, openClusters, openOldCluster } from '../../../../scripts/real-brokers/brokers.js';
import { runRepairStory } from '../../../../scripts/real-brokers/repair-story.js';

it('a repair sends encrypted and committed messages, keeps a delay, and leaves out aborted and local messages', async () => {
  const opened = [await openOldCluster(), await openClusters(2, { transactions: true })];
  for (const clusters of opened) onTestFinished(() => clusters.stop());
  const [destination, , source] = opened.flatMap(({ all }) => all) as [Cluster, Cluster, Cluster];
  const shapes = [
    { isBatched: true, isEncrypted: true },
    { transaction: 'commit' },
    { transaction: 'abort' },
    { delaySeconds: 3_600 },
    { isLocal: true },
  ] as const;
  const more = shapes.map((shape) => ({ count: 10, version: 'second', ...shape }));
  const steps: string[] = [];
  const verdict = await runRepairStory({ source, destination, more, onStep: (text) => steps.push(text) });
  expect(
    verdict.filter(([, holds]) => !holds),
    steps.join('\n'),
  ).toEqual([]);
});
