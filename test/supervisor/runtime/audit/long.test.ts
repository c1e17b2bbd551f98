/** Comparisons of large topics: slices, stored progress, and one read for several directions. */
import * as fc from 'fast-check';
import { splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { sharedAbortController } from '../../../../src/platform/index.js';
import type { AuditedTopic } from '../../../../src/supervisor/ports/index.js';
import { Spool } from '../../../../src/supervisor/runtime/audit/spool.js';
import { verifyDirection } from '../../../../src/supervisor/runtime/audit/verify.js';
import { cases } from '../../../support/cases.js';
import { codecs } from '../../../support/codecs.js';
import { counted, jsonStore, Stage, type Stored } from './stage.js';

const { signal } = sharedAbortController();

async function copied(
  count: number,
  segments: readonly [number, number] = [1, 1],
  splitsAt = -1,
  isVague = false,
): Promise<Stage> {
  const stage = new Stage({ segments, isVague });
  stage.start();
  for (let i = 0; i < count; i++) {
    const { active } = stage.a.layout;
    stage.write([i % 3], active[i % active.length]);
    if (i !== splitsAt) continue;
    await stage.advance();
    for (const topic of [stage.a, stage.b])
      topic.change((layout) => splitSegment(layout, 0, { nowMs: stage.clock.now() }));
  }
  await stage.advance();
  await stage.stop();
  return stage;
}

describe('a comparison in slices', () => {
  it('finds what a comparison of the whole finds', async () => {
    const segments = fc.integer({ min: 1, max: 3 });
    const worlds = fc.record({
      segments: fc.tuple(segments, segments),
      sliceEntries: fc.integer({ min: 1, max: 12 }),
      splitsAt: fc.nat(50),
      damage: fc.constantFrom('none', 'remove', 'change', 'double', 'swap'),
      pick: fc.nat(29),
    });
    const property = fc.asyncProperty(worlds, async ({ segments, sliceEntries, splitsAt, damage, pick }) => {
      const stage = await copied(30, segments, splitsAt);
      const copy = stage.copies()[pick] as Stored;
      const last = stage.copies().findLast(({ segmentId }) => segmentId === copy.segmentId) as Stored;
      if (damage === 'swap') {
        stage.replace(copy, last.bytes);
        stage.replace(last, copy.bytes);
      } else if (damage !== 'none') stage[damage](copy);
      const { result, compared, missing, changed, extra, notCompared } = await stage.verify();
      expect(await stage.verify({}, { sliceEntries })).toMatchObject({
        result,
        compared,
        missing,
        changed,
        extra,
        notCompared,
      });
    });
    await fc.assert(property, { numRuns: cases(300) });
  });

  it.each([
    ['crosses the end of a slice', 8, 12],
    ['begins with a slice', 10, 12],
    ['is longer than a slice', 8, 22],
  ])('finds and repairs a gap that %s, on a cluster that does not say what it has deleted', async (_, from, to) => {
    for (const splitsAt of [-1, 25]) {
      const stage = await copied(30, [1, 1], splitsAt, true);
      for (const copy of stage.copies().slice(from, to)) stage.remove(copy);
      const found = await stage.verify({ repair: stage.repair }, { sliceEntries: 10 });
      expect(found).toMatchObject({ missing: to - from, repaired: to - from, notCompared: [] });
    }
  });

  it('does not send copies again that were deleted together with those of the slice before', async () => {
    const stage = await copied(30);
    const source = counted(stage.ports().source, (count) => count === 15 && stage.trim(stage.b, 0, 13));
    const found = await stage.verify({ source, repair: stage.repair }, { sliceEntries: 10 });
    expect(found).toMatchObject({ missing: 0, repaired: 0, notCompared: [{ reason: 'deleted', messages: 3 }] });
  });

  it.each([0, 8])(
    'counts copies that arrive after their slice as no duplicates, if %i came in time',
    async (inTime) => {
      const stage = await copied(30);
      const copies = stage.copies();
      for (const copy of copies.slice(inTime)) stage.remove(copy);
      const { cursors } = stage.ports();
      // Each slice loads the cursors twice. The last copy that came in time is stored again.
      let loads = 0;
      const load = () => {
        if (++loads === 3) for (const copy of copies.slice(Math.max(0, inTime - 1))) stage.double(copy);
        return cursors.load();
      };
      const found = await stage.verify({ cursors: { load } }, { sliceEntries: 10 });
      expect(found).toMatchObject({ missing: 10 - inTime, extra: Math.min(1, inTime), outOfOrder: 0 });
    },
  );

  it('reads the destination about once', async () => {
    const stage = await copied(200, [2, 2]);
    const destination = counted(stage.ports().destination);
    expect(await stage.verify({ destination }, { sliceEntries: 20 })).toMatchObject({ result: 'equal', compared: 200 });
    expect(destination.entries).toBeLessThan(230);
  });

  it('reads the segments side by side, and tells the time that remains', async () => {
    const stage = await copied(80, [8, 8]);
    const slow = (topic: AuditedTopic) => ({
      ...counted(topic, () => stage.clock.sleep(1_000, signal)),
      storedBytes: async () => stage.copies().reduce((sum, { bytes }) => sum + bytes.length, 0),
    });
    const { source, destination } = stage.ports();
    const [begunAtMs, texts] = [stage.clock.now(), [] as string[]];
    await stage.verify(
      { source: slow(source), destination: slow(destination) },
      { onProgress: (text) => texts.push(text) },
    );
    expect(Math.floor((stage.clock.now() - begunAtMs) / 1_000)).toBe(20);
    expect(texts).toEqual(Array(4).fill(expect.stringMatching(/^\d+%, about \d+ s left$/)));
  });
});

describe('an interrupted verification', () => {
  async function interrupt(stage: Stage) {
    const verifyStore = jsonStore();
    const ending = sharedAbortController();
    const source = counted(stage.ports().source, (count) => count === 65 && ending.abort(new Error('killed')));
    await stage.verify({ source, verifyStore }, { sliceEntries: 20, signal: ending.signal }).catch(() => undefined);
    return verifyStore;
  }

  it('continues after its last slice, and leaves nothing stored', async () => {
    const stage = await copied(100);
    const verifyStore = await interrupt(stage);
    const source = counted(stage.ports().source);
    expect(await stage.verify({ source, verifyStore })).toMatchObject({ result: 'equal', compared: 100 });
    expect([source.entries, await verifyStore.load()]).toEqual([41, undefined]);
  });

  it('does not forget a difference', async () => {
    const stage = await copied(100);
    stage.remove(stage.copies()[30] as Stored);
    expect(await stage.verify({ verifyStore: await interrupt(stage) })).toMatchObject({ missing: 1, compared: 100 });
  });

  it.each([
    ['b no longer has entries', (stage: Stage) => stage.change(stage.copies()[99] as Stored)],
    ['b no longer has entries', (stage: Stage) => stage.remove(stage.copies()[99] as Stored)],
    ['more than a day ago', (stage: Stage) => stage.advance(25 * 3_600_000)],
    ['format is 2: must be 1', (_: Stage, store: ReturnType<typeof jsonStore>) => store.save({ format: 2 })],
  ])('starts again with the reason "%s"', async (reason, outdate) => {
    const stage = await copied(100);
    const verifyStore = await interrupt(stage);
    await outdate(stage, verifyStore);
    stage.remove(stage.copies()[5] as Stored);
    const notes: string[] = [];
    const { events } = await stage.verify({ verifyStore }, { onNote: (text) => notes.push(text) });
    expect(notes).toEqual([expect.stringContaining(reason)]);
    expect(events[0]).toMatchObject({ difference: { position: { entryId: 5n }, missing: 1 } });
  });
});

it.each([
  ['reads each cluster once', [undefined, 0], 50, 0],
  ['needs no file for a small topic', [0, undefined], 50, 0],
  ['that is full says so, and lets each comparison read the cluster', [100, 0], 200, 1],
])('a spool %s', async (_, [maxBytes, memory], entries, noted) => {
  const stage = await copied(50);
  const { source, destination } = stage.ports();
  const ports = { ...stage.ports(), source: counted(source), destination: counted(destination) };
  const [spool, notes] = [new Spool(maxBytes, memory), [] as string[]];
  const options = {
    clock: stage.clock,
    signal,
    codecs,
    ttlMs: 0,
    senders: [],
    patienceMs: 0,
    onEvent: () => undefined,
  };
  const verify = async () =>
    verifyDirection(await spool.around(ports, { ...options, onNote: (text) => notes.push(text) }), options);
  for (let i = 0; i < 3; i++) expect(await verify()).toMatchObject({ result: 'equal', compared: 50 });
  expect([ports.source.entries, ports.destination.entries, notes.length]).toEqual([entries, entries, noted]);
  stage.double(stage.copies()[7] as Stored);
  expect(await verify()).toMatchObject({ extra: 1 });
  await spool.close();
});
