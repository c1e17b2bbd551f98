import { createLayout } from 'isthmus';
import { replicateTopic } from 'isthmus/send-queue';
import { expect, it } from 'vitest';
import { FORMAT } from './cluster.js';
import { Time } from './stage.js';

const LOOPS = 200;

interface Topic {
  readonly createdAtMs?: number;
  readonly cursor?: string;
  readonly destinationCluster?: string;
}

it.each<[string, (i: number) => Topic]>([
  ['creation time', (i) => ({ createdAtMs: 1 + i })],
  ['progress', (i) => ({ cursor: `1:${i}` })],
  ['destination', (i) => ({ destinationCluster: `west-${i}` })],
])(
  'loops that start together in an outage do not retry in step, if they differ only in their %s',
  async (_, topicOf) => {
    const time = new Time();
    const retries = new Map<number, number>();
    async function fail(): Promise<never> {
      retries.set(time.nowMs, (retries.get(time.nowMs) ?? 0) + 1);
      throw new Error('the destination is down');
    }
    for (let i = 0; i < LOOPS; i++) {
      const { createdAtMs = 1, cursor, destinationCluster = 'west' } = topicOf(i);
      const layout = createLayout({ segments: 1, nowMs: createdAtMs });
      const progress = { loadProgress: async () => ({ cursor }), saveProgress: async () => undefined };
      replicateTopic(
        { cluster: 'east', layout: async () => layout, read: async () => [], ...progress },
        { describe: fail, store: fail },
        { destinationCluster, format: FORMAT, wait: time.wait, onError: () => undefined, pollMs: 10_000 },
      );
    }
    await time.pass(10_000);
    retries.clear();
    await time.pass(20_000);
    expect(retries.size).toBeGreaterThan(100);
    expect(Math.max(...retries.values())).toBeLessThan(LOOPS / 8);
  },
);
