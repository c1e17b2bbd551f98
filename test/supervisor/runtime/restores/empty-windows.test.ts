/** A check for restores leaves out a sealed remote segment only if that is known to have nothing of the source segment. */
import { createLayout } from 'isthmus';
import { splitSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import type { RemoteTopicLayout, WatermarkResult } from '../../../../src/supervisor/ports/index.js';
import { EmptyWindows } from '../../../../src/supervisor/runtime/restores/empty-windows.js';

const NOTHING = { type: 'known', checksum: undefined, floors: [], last: null } as const;
const watermark = { ledgerId: 0n, entryId: 3n };

/** Segment 0 is sealed, and segment 1 is active. */
function newLayout(): RemoteTopicLayout {
  const { epoch, active, segments } = splitSegment(createLayout({ segments: 1, buckets: 1, nowMs: 1 }), 0, {
    nowMs: 2,
  });
  return { cluster: 'b', epoch, active, segments };
}

function windowsOf(layout: RemoteTopicLayout): EmptyWindows {
  return new EmptyWindows(() => layout);
}

it('remembers an empty answer of a sealed segment, and none of an active one', async () => {
  const windows = windowsOf(newLayout());
  expect(await windows.has(0)).toBe(false);
  for (const segmentId of [0, 1]) windows.asked(segmentId, Promise.resolve(NOTHING));
  expect([await windows.has(0), await windows.has(1)]).toEqual([true, false]);
});

it.each<[string, () => Promise<WatermarkResult>]>([
  ['a watermark', async () => ({ ...NOTHING, watermark })],
  ['a floor', async () => ({ ...NOTHING, floors: [{ range: FULL_RANGE, watermark }] })],
  ['only a hidden copy', async () => ({ ...NOTHING, last: { position: watermark } })],
  ['no answer', async () => ({ type: 'unavailable', reason: 'down' })],
  ['an error', () => Promise.reject(new Error('down'))],
])('forgets it if the next question gets %s', async (_, ask) => {
  const windows = windowsOf(newLayout());
  windows.asked(0, Promise.resolve(NOTHING));
  windows.asked(0, ask());
  expect(await windows.has(0)).toBe(false);
});

it('forgets it with each new layout, even one with the same epoch, and no longer waits for an answer', async () => {
  let layout = newLayout();
  const windows = new EmptyWindows(() => layout);
  windows.asked(0, Promise.resolve(NOTHING));
  const waiting = windows.has(0);
  layout = newLayout();
  expect([await waiting, await windows.has(0)]).toEqual([false, false]);
  windows.asked(0, new Promise(() => undefined));
  layout = newLayout();
  expect(await windows.has(0)).toBe(false);
});
