import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import { siblingBoundaries } from '../../../src/modules/merge-rule/index.js';
import { hashKey } from '../../../src/modules/ring/index.js';
import type { ManualOperation } from '../../../src/replication/index.js';
import { type Batch, type Cluster, defined, expectCopies, layoutStage } from './layouts-stage.js';
import type { Snapshot } from './memory-store.js';

const KEYS = Array.from({ length: 12 }, (_, i) => `key ${i}`);

describe('three clusters in a random course', () => {
  const seeds = Array.from({ length: Number(process.env.LAYOUT_SEEDS ?? 4) }, (_, i) => i);

  it.each(seeds)('end with equal shapes, each message once, and each key in order (seed %i)', async (seed) => {
    let draws = 0;
    const draw = (count: number) => hashKey(`${seed} ${draws++}`) % count;
    const pick = <Item>(list: readonly Item[]) => defined(list[draw(list.length)]);
    const stage = layoutStage(['east', 'west', 'north']);
    const topics = ['t', 'u'];
    for (const one of stage.all) one.create('u', [0x8000]);
    const replicas = new Map<Cluster, Snapshot<Batch>>();
    const ask = (one: Cluster, topic: string, operation: ManualOperation) => {
      one.replication.changeLayout(topic, operation).catch((error) => {
        if (error.name !== 'IsthmusError') throw error;
      });
    };
    const anySegment = (one: Cluster, topic: string) => pick(one.layout(topic).active).segmentId;
    const actions: ((one: Cluster, topic: string) => void)[] = [
      (one, topic) => ask(one, topic, { type: 'split', segmentId: anySegment(one, topic) }),
      (one, topic) =>
        ask(one, topic, { type: 'rebucket', segmentId: anySegment(one, topic), splits: pick([[], [0x8000]]) }),
      (one, topic) => {
        const boundary = pick([...siblingBoundaries(shapeOf(one.layout(topic))), 0x8000]);
        for (const each of stage.all) if (draw(8) > 0) ask(each, topic, { type: 'merge', boundary });
      },
      (one) => one.start(),
      (one) => {
        one.isDown = !one.isDown;
      },
      (one) => replicas.set(one, one.store.snapshot()),
      (one) => {
        if (replicas.has(one)) one.store.restore(defined(replicas.get(one)));
        replicas.delete(one);
      },
      (_, topic) => {
        if (draw(4) > 0) return;
        replicas.clear();
        for (const each of stage.all) {
          each.store.delete(topic);
          each.create(topic);
          each.replication.wake(topic);
        }
      },
    ];

    for (let step = 0; step < 60; step++) {
      pick(stage.all).produce(KEYS, pick(topics));
      pick(actions)(pick(stage.all), pick(topics));
      await stage.pass(pick([5, 30, 200, 1_000]));
    }
    for (const one of stage.all) one.isDown = false;
    await stage.pass(100_000);
    for (const topic of topics) {
      expect(new Set(stage.shapes(topic)).size).toBe(1);
      expectCopies(stage, topic);
    }
  });
});
