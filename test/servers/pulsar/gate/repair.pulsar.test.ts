/** The repair of a classic topic that Pulsar 4.0 replicates to Pulsar 5.0. */
import { expect, it, onTestFinished } from 'vitest';
import { type Cluster, openClusters, openOldCluster } from '../../../../scripts/real-brokers/brokers.js';
import { runRepairStory } from '../../../../scripts/real-brokers/repair-story.js';

it('a gap with batches, chunks and two schemas is found and repaired in spite of a kill, and a failover gets each unprocessed message once', async () => {
  const opened = [await openOldCluster(), await openClusters(1)];
  for (const clusters of opened) onTestFinished(() => clusters.stop());
  const [source, destination] = opened.flatMap(({ all }) => all) as [Cluster, Cluster];
  const steps: string[] = [];
  const verdict = await runRepairStory({ source, destination, onStep: (text) => steps.push(text) });
  expect(
    verdict.filter(([, holds]) => !holds),
    steps.join('\n'),
  ).toEqual([]);
});
