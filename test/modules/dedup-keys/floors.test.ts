/** Which floors a new segment inherits. A floor that is wrongly left out makes a replicator send its messages again. */
import { parseSourcePosition as at, DedupWindow, type HashRange } from 'isthmus/dedup-keys';
import { expect, it } from 'vitest';
import { inheritedWindow } from '../../../src/modules/dedup-keys/window.js';

const P = 'pulsar.repl.a.5';
const ALL = { start: 0, end: 0xffff };
const LOW = { start: 0, end: 0x7fff };
const HIGH = { start: 0x8000, end: 0xffff };

const floor = (range: HashRange, watermark: string, more = {}) => ({ range, watermark, ...more });
const withFloors = (...floors: object[]) => DedupWindow.restore({ producers: {}, floors: { [P]: floors } });
const withWatermark = (position: string, more = {}) => DedupWindow.restore({ producers: { [P]: position }, ...more });
const merged = (low: DedupWindow, high: DedupWindow) =>
  DedupWindow.inherit([
    { window: low, range: LOW },
    { window: high, range: HIGH },
  ]);

it.each<[string, object[], number[]]>([
  ['keeps the floors of different ranges', [floor(LOW, '0:9'), floor(HIGH, '0:5')], [0, 1]],
  ['keeps a later floor within the range of an earlier one', [floor(ALL, '0:5'), floor(LOW, '0:9')], [0, 1]],
  ['leaves out an earlier floor within the range of a later one', [floor(ALL, '0:9'), floor(LOW, '0:5')], [0]],
  ['replaces a floor with a later one of its range', [floor(LOW, '0:5'), floor(LOW, '0:9')], [1]],
  ['keeps one of two equal floors, with its checksum', [floor(LOW, '0:5', { checksum: 7 }), floor(LOW, '0:5')], [0]],
  [
    'keeps an earlier floor that has a chunked message which the later floor has only in part',
    [floor(ALL, '0:9', { incomplete: ['0:3', '0:8'] }), floor(LOW, '0:5')],
    [0, 1],
  ],
  [
    'leaves out an earlier floor that has the same chunked message only in part',
    [floor(ALL, '0:9', { incomplete: ['0:3'] }), floor(LOW, '0:5', { incomplete: ['0:3'] })],
    [0],
  ],
])('a new segment %s', (_, floors, kept) => {
  const child = DedupWindow.inherit([{ window: withFloors(...floors), range: ALL }]);
  expect(child.snapshot().floors).toEqual({ [P]: kept.map((index) => floors[index]) });
});

it('a merged segment keeps the watermark of a narrow source, although its other parent has only floors', () => {
  const child = merged(withWatermark('0:9', { sourceRanges: { [P]: LOW } }), withFloors(floor(ALL, '0:5')));
  expect(child.snapshot()).toEqual({ producers: { [P]: '0:9' }, sourceRanges: { [P]: LOW } });
});

it('a new segment knows nothing of a producer whose floors are all outside its parent', () => {
  const child = DedupWindow.inherit([{ window: withFloors(floor(HIGH, '0:5')), range: LOW }]);
  expect(child.forget(P)).toBe(false);
});

it.each([
  ['the lower watermark, and a floor for the higher one', withWatermark('0:5'), { [P]: '0:5' }],
  ['only a floor if the window of a parent is missing', undefined, {}],
])('inheritedWindow gives a merged segment %s', (_, high, producers) => {
  const layout = { segments: new Map([LOW, HIGH].map((range, segmentId) => [segmentId, { range }])) };
  const child = inheritedWindow([0, 1], layout, (segmentId) => [withWatermark('0:9'), high][segmentId]);
  expect(child.snapshot().producers).toEqual(producers);
  expect(child.floors(P)).toEqual([{ range: LOW, watermark: at('0:9') }]);
});

it('inheritedWindow gives no watermark if a parent has neither a window nor a place in the layout', () => {
  const windows = [withWatermark('0:9', { sourceRanges: { [P]: LOW } })];
  const child = inheritedWindow([0, 1], { segments: new Map([[0, { range: LOW }]]) }, (id) => windows[id]);
  expect(child.watermark(P)).toBeUndefined();
});
