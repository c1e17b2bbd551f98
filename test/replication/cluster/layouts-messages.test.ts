import { describe, expect, it } from 'vitest';
import type { IsConsumed } from '../../../src/replication/index.js';
import { expectCopies, layoutStage, type Setup } from './layouts-stage.js';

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
