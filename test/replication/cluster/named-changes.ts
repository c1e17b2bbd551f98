import { expect } from 'vitest';
import { topicsOn } from './loads.js';
import { MINUTE, SECOND } from './operator-stage.js';
import { newStage } from './stage.js';

/** Three clusters whose stores name their changes, and whose topics have all been copied and released. */
export async function restingTopics(count: number) {
  const stage = newStage(['east', 'west', 'north'], { namesChanges: true, savesGenerations: true });
  const { east, west, north, pass } = stage;
  const clusters = [east, west, north];
  const names = topicsOn(east, count);
  for (const name of names) east.store.produce(name, 'first');
  for (const cluster of clusters) cluster.start();
  return { ...stage, clusters, names, untilRest: () => pass(2 * MINUTE + count * 100) };
}

export async function restAndUnwokenWrite(count: number): Promise<void> {
  const { east, west, north, clusters, names, pass, untilRest } = await restingTopics(count);
  await untilRest();
  for (const { store } of clusters) store.calls.clear();
  await pass(MINUTE);
  for (const { store, replication, reports } of clusters) {
    expect(store.callCount / 60).toBeLessThanOrEqual(5);
    expect(replication.status()).toMatchObject({ health: 'healthy' });
    expect(reports).toEqual([]);
  }

  for (const name of [names[0], names[count / 2], names.at(-1)] as string[]) {
    east.store.produce(name, 'unwoken');
    await pass(SECOND - 100);
    expect([west.store.data(name), north.store.data(name)]).toEqual(Array(2).fill(['first', 'unwoken']));
  }
}
