import { applyShape } from 'isthmus/core';
import { shapeOf } from 'isthmus/join-lattice';
import { createLayout, formatLayout, parseLayout } from 'isthmus/replication';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { SegmentSender } from '../../../src/replication/send-queue/loop/segment-sender.js';
import { newStage } from './stage.js';
import { layoutWith, WAYS, type Way, WideStage } from './wide-stage.js';

async function started(way: Way, segments: number): Promise<WideStage> {
  const stage = new WideStage(way, segments);
  onTestFinished(() => {
    stage.stop();
    vi.restoreAllMocks();
  });
  stage.writeToEachSegment();
  stage.start();
  await stage.untilStored(segments);
  await stage.time.pass(1_500);
  return stage;
}

/** A loop looks at all segments once after each tick. The first write after that tick can be the occasion. */
async function withFirstWrite(way: Way): Promise<WideStage> {
  const stage = await started(way, 200);
  await writeOnce(stage);
  return stage;
}

async function writeOnce(stage: WideStage): Promise<void> {
  stage.write(199, [0xffff]);
  await stage.untilStored(stage.east.size);
}

async function mergeAll(stage: WideStage): Promise<void> {
  const layout = applyShape(stage.east.layout, shapeOf(layoutWith(1)), { nowMs: stage.time.nowMs });
  stage.changeLayout(layout);
  stage.write(layout.nextSegmentId - 1, [0]);
  await stage.untilStored(stage.east.size);
}

describe.each(WAYS)('%s on a topic with many segments', (way) => {
  it('a start with ten times the segments moves at most twelve times the bytes', async () => {
    const [few, many] = [await started(way, 30), await started(way, 300)];
    expect(many.bytes).toBeLessThanOrEqual(12 * few.bytes);
    expect(many.reports).toEqual([]);
  });

  it('a write looks at no other segment of the loop or of the layout', async () => {
    const stage = await withFirstWrite(way);
    const { segments } = stage.east.layout;
    stage.east.present = (layout) => ({ ...layout });
    const looks = [
      ...(['state', 'isCaughtUp', 'isOpen', 'blockage'] as const).map((name) =>
        vi.spyOn(SegmentSender.prototype, name, 'get'),
      ),
      ...(['get', 'has'] as const).map((name) => vi.spyOn(segments, name)),
    ];
    await writeOnce(stage);
    expect(looks.reduce((sum, { mock }) => sum + mock.calls.length, 0)).toBeLessThan(100);
  });

  it('a layout that the host parses for each call does not make a write visit the segments of the loop', async () => {
    const stage = await withFirstWrite(way);
    stage.east.present = (layout) => parseLayout(formatLayout(layout));
    const looks = vi.spyOn(SegmentSender.prototype, 'state', 'get');
    await writeOnce(stage);
    expect(looks.mock.calls.length).toBeLessThan(100);
  });

  it('a write after ten quiet seconds reads no window of another segment', async () => {
    const stage = await started(way, 200);
    await stage.time.pass(10_000);
    const { gets } = stage.west;
    await writeOnce(stage);
    expect(stage.west.gets - gets).toBeLessThan(10);
  });

  it('a segment inherits once from each of its parents', async () => {
    const stage = await started(way, 100);
    // Each inheritance compares claims as JSON.
    const texts = vi.spyOn(JSON, 'stringify');
    await mergeAll(stage);
    expect(texts.mock.calls.length).toBeLessThan(30 * 100);
  });

  it('a check after a merge reads two windows for each parent', async () => {
    const stage = await started(way, 50);
    await mergeAll(stage);
    await stage.time.pass(90_000);
    const { gets } = stage.west;
    await stage.time.pass(10_000);
    const mostChecks = 4;
    expect(stage.west.gets - gets).toBeGreaterThan(0);
    expect(stage.west.gets - gets).toBeLessThanOrEqual(mostChecks * 2 * 50);
    expect(stage.reports).toEqual([]);
  });
});

describe('a cluster whose topic has many segments', () => {
  it('takes no brief answer for the shape of its peer', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    for (const cluster of [east, west]) cluster.create('orders', layoutWith(32));
    const kinds: string[] = [];
    east.to('west').before = ({ header }) => kinds.push(...JSON.parse(header).jobs.map(({ kind }: never) => kind));
    west.start();
    east.start();
    for (let i = 0; i < 100; i++) {
      await pass(100);
      expect(east.peerStatus('west')?.convergence.divergedTopics).toBe(0);
    }
    expect(kinds).not.toContain('exchange');
  });

  it('learns of a new shape of its peer while its loop stays open', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    for (const cluster of [east, west]) cluster.create('orders', layoutWith(32));
    const keepBusy = async (seconds: number) => {
      for (let i = 0; i < seconds; i++) {
        east.store.produce('orders', 'a', 0, { min: 0, max: 0 });
        east.replication.wake('orders', 0);
        await pass(1_000);
      }
    };
    east.start();
    await keepBusy(2);
    const boundaries = [
      ...layoutWith(32)
        .active.slice(1)
        .map(({ range }) => range.start),
      0xff00,
    ];
    const shape = shapeOf(createLayout({ boundaries, buckets: 1, nowMs: 0 }));
    west.store.setLayout('orders', applyShape(layoutWith(32), shape, { nowMs: 2 }));
    await keepBusy(11);
    expect(east.peerStatus('west')?.convergence.divergedTopics).toBe(1);
  });

  it('creates the topic on its peer without a wait, also if the first request for it fails', async () => {
    const { east, west, pass } = newStage(['east', 'west']);
    east.create('orders', layoutWith(32));
    west.store.before = (call) => {
      if (call !== 'createTopic') return;
      west.store.before = undefined;
      throw new Error('the store fails');
    };
    east.start();
    await pass(2_000);
    expect(west.store.factsOf('orders')?.layout?.active).toHaveLength(32);
    expect(east.codes()).not.toContain('topicWaits');
  });
});
