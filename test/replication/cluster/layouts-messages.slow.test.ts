import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import { siblingBoundaries } from '../../../src/modules/merge-rule/index.js';
import { hashKey } from '../../../src/modules/ring/index.js';
import type { IsConsumed, ManualOperation } from '../../../src/replication/index.js';
import { type Batch, type Cluster, defined, layoutStage, type Setup, type Stage } from './layouts-stage.js';
import type { Snapshot } from './memory-store.js';

const TWO = ['east', 'west'] as const;
const KEYS = Array.from({ length: 12 }, (_, i) => `key ${i}`);
const always = () => true;

describe('a change of the layout', () => {
  it('lets the new segments recognise copies whose response was lost', async () => {
    const stage = layoutStage(TWO);
    const { east, west } = stage;
    await stage.pass(1_000);
    west.store.before = (call) => {
      if (call !== 'committed' || west.messages().length === 0) return;
      west.store.before = undefined;
      east.isDown = true;
      throw new Error('the response is lost');
    };
    east.produce(KEYS);
    await stage.until(() => east.isDown);
    await west.split();
    east.isDown = false;
    east.produce(KEYS);
    await stage.until(() => west.messages().length >= 24);
    await stage.pass(3_000);
    expectCopies(stage, 't');
  });

  it('stores no layout if a window cannot be stored', async () => {
    const stage = layoutStage(TWO);
    const { east, west } = stage;
    east.produce(KEYS);
    await stage.until(() => west.messages().length === 12);
    let hasSaved = false;
    west.store.before = (call) => {
      hasSaved ||= call === 'saveLayout';
      if (hasSaved && call === 'put') throw new Error('the disk is full');
    };
    await expect(west.split()).rejects.toThrow('the disk is full');
    expect(west.shape()).toBe('0/1');
  });
});

describe('pruneSegments', () => {
  /** East has written to segment 0 and split it, and then its child 1. Both stores have windows and progress. */
  async function afterSplits(setup: Setup<'east' | 'west'> = {}) {
    const lag = { maxReplicaLagMs: 1_000 };
    const stage = layoutStage(TWO, { options: { east: lag, west: lag }, ...setup });
    for (const one of stage.all) one.produce(KEYS);
    await stage.until(() => stage.all.every((one) => one.messages().length === 24));
    await stage.east.split();
    await stage.east.split();
    await stage.pass(20_000);
    const prune = (isConsumed: IsConsumed) => stage.time.run(stage.east.replication.pruneSegments('t', isConsumed));
    return { ...stage, prune };
  }

  it('removes a parent before its child, with its batches and its records', async () => {
    const { east, west, prune, until } = await afterSplits();
    const records = () => [...east.store.records('t').keys()].filter((key) => /^segment\/[01]\//.test(key));
    expect(records().length).toBeGreaterThan(1);
    expect(await prune(({ segmentId }) => segmentId === 1)).toEqual([]);
    expect(await prune(async () => true)).toEqual([0, 1]);
    expect([...east.layout().segments.keys()]).toEqual([2, 3, 4]);
    expect(east.messages()).toEqual([]);
    east.produce(KEYS);
    await east.split();
    await until(() => west.messages().length === 36 && west.shape() === east.shape());
    expect(records()).toEqual([]);
    expect(east.reports).toEqual([]);
  });

  it('keeps a segment that a peer still needs', async () => {
    const { east, west, prune, pass } = await afterSplits();
    west.stop();
    east.produce(KEYS);
    await east.split(2);
    await pass(10_000);
    expect(await prune(always)).not.toContain(2);
    west.start();
    await pass(30_000);
    expect(await prune(always)).toContain(2);
    expect(west.messages()).toHaveLength(36);
  });

  it('removes nothing of a topic that has been created again while isConsumed ran', async () => {
    const { east, prune } = await afterSplits();
    const layout = east.layout();
    const ids = await prune(() => {
      east.store.delete('t');
      east.store.create('t', layout);
      return true;
    });
    expect(ids).toEqual([]);
    expect(east.layout()).toBe(layout);
  });

  it('changes nothing if the store lacks deleteSegment, or if isConsumed returns no boolean', async () => {
    const { east, prune } = await afterSplits({ stores: { east: { without: ['deleteSegment'] } } });
    await expect(prune(always)).rejects.toThrow('the store has no deleteSegment');
    await expect(prune(() => 'no' as never)).rejects.toThrow('the result of isConsumed is "no"');
    await expect(prune(undefined as never)).rejects.toThrow('isConsumed');
    expect(east.layout().segments.size).toBe(5);
  });
});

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

/** Each cluster has the messages that their origins still have, none twice, none of another generation, and each key in its order. */
function expectCopies(stage: Stage, topic: string) {
  const surviving = stage.all.flatMap((one) => one.messages(topic).filter(({ origin }) => origin === one.name));
  for (const one of stage.all) {
    const messages = one.messages(topic);
    const numbers = new Set(messages.map(({ number }) => number));
    expect(
      surviving.filter(({ number }) => !numbers.has(number)),
      `missing on ${one.name}`,
    ).toEqual([]);
    const last = new Map<string, number>();
    const wrong = messages.filter(({ origin, key, number, generation }) => {
      const isInOrder = number > (last.get(`${origin} ${key}`) ?? -1);
      last.set(`${origin} ${key}`, number);
      return !isInOrder || generation !== defined(one.store.factsOf(topic)).generation;
    });
    expect(wrong, `repeated, late or deleted on ${one.name}`).toEqual([]);
  }
}
