/** The storing side of a topic. */
import { admitSpan, admitSpans, inheritWindows, type SourceWindow, type SpanOffer } from 'isthmus/forwarding';
import { expect, it } from 'vitest';

const host = { hashOf: (id: number) => id, positionOf: (id: number) => id, nowMs: 5 };
const [LOW, HIGH] = [
  { start: 0, end: 9 },
  { start: 10, end: 19 },
];
const range = { start: 0, end: 19 };
const offerOf = (source: string, more: Partial<SpanOffer<number>> = {}): SpanOffer<number> => ({
  ...{ source, segmentId: 0, range, after: '-1', upTo: '-1', isFirst: true, records: [] },
  ...more,
});
const windowOf = (source: string, floors: string): SourceWindow => ({ source, floors, seenAtMs: 5 });

it('offers of one transaction build on each other, and a parent can end in that of its child', () => {
  const records = [1, 2];
  const offers = [
    offerOf('parent', { upTo: '2', records }),
    offerOf('child', { parents: [{ source: 'parent', range }] }),
    offerOf('parent', { after: '1', upTo: '3', records: [2, 3], ended: true }),
    offerOf('child', { upTo: '0', records: [0], parents: [{ source: 'parent', range }] }),
  ];
  const admitted = admitSpans(offers, [], host);
  expect(admitted).toEqual({
    batches: [
      { source: 'parent', records },
      { source: 'parent', records: [3] },
      { source: 'child', records: [0] },
    ],
    windows: [windowOf('parent', '[3,[0,19,"3 ended"]]'), windowOf('child', '[2,[0,19,"0"]]')],
    answers: [{ has: '2' }, { has: '-1', lacks: 'parents' }, { has: '3' }, { has: '0' }],
  });
  expect(admitted.batches[0]?.records).toBe(records);
});

it('a merge keeps where a parent has ended, and a child opens only there', () => {
  const windows = inheritWindows(
    [windowOf('parent', '[3,[0,9,"3 ended"]]'), windowOf('parent', '[2,[10,19,"3"]]')],
    range,
  );
  expect(windows).toEqual([windowOf('parent', '[3,[0,9,"3 ended"],[10,19,"3"]]')]);
  const childOf = (shared: typeof range, i: number) =>
    offerOf(`${i}`, { parents: [{ source: 'parent', range: shared }] });
  const lacking = { has: '-1', lacks: 'parents' };
  expect(admitSpans([LOW, HIGH, range].map(childOf), windows, host).answers).toEqual([{ has: '-1' }, lacking, lacking]);
});

it('a child opens in its own range, although its parent has not ended elsewhere', () => {
  const windows = [windowOf('parent', '[3,[0,9,"3 ended"],[10,19,"3"]]')];
  const offer = offerOf('child', { range: LOW, parents: [{ source: 'parent', range }] });
  expect(admitSpans([offer], windows, host).answers).toEqual([{ has: '-1' }]);
});

it('an end before the stored position does not lower the window', () => {
  const { window } = admitSpan(offerOf('a', { upTo: '3', ended: true }), windowOf('a', '[2,[0,19,"12"]]'), host);
  expect(window).toEqual(windowOf('a', '[2,[0,19,"12"]]'));
});

it('a merge does not take a single hash for stored because both of its neighbours are', () => {
  const windows = inheritWindows([windowOf('a', '[2,[0,8,"12"]]'), windowOf('a', '[2,[10,19,"12"]]')], range);
  const offer = offerOf('a', { upTo: '12', records: [8, 9, 10] });
  expect(admitSpans([offer], windows, host).batches).toEqual([{ source: 'a', records: [9] }]);
});

it('the child of a merge waits until each of its parents has ended', () => {
  const parents = [
    { source: 'low', range: LOW },
    { source: 'high', range: HIGH },
  ];
  const windows = [windowOf('low', '[3,[0,9,"3 ended"]]'), windowOf('high', '[2,[10,19,"3"]]')];
  expect(admitSpans([offerOf('child', { parents })], windows, host).answers).toEqual([{ has: '-1', lacks: 'parents' }]);
});

it('a child that lacks its window in two places waits for a parent that is open in only one of them', () => {
  const offer = offerOf('child', { parents: [{ source: 'parent', range: LOW }] });
  const { answers } = admitSpans([offer], [windowOf('child', '[2,[5,14,"3"]]')], host);
  expect(answers).toEqual([{ has: '-1', lacks: 'parents' }]);
});

it.each([
  ['has', '[2,[0,9,"3"],[30,39,"1"]]'],
  ['lacks', '[2,[30,39,"1"]]'],
])('an offer for a range that a window %s neither waits for nor moves the rest of that window', (_, floors) => {
  const offer = offerOf('a', { range: LOW, after: '3', upTo: '4', records: [4] });
  expect(admitSpan(offer, windowOf('a', floors), host)).toEqual({
    records: [4],
    window: windowOf('a', '[2,[30,39,"1"],[0,9,"4"]]'),
    answer: { has: '4' },
  });
});

it('the records of a span that a segment has in full are not opened', () => {
  const records = { [Symbol.iterator]: () => expect.unreachable() };
  const offer = { ...offerOf('a', { upTo: '3' }), records };
  const admitted = admitSpan<number, Iterable<number>>(offer, windowOf('a', '[2,[0,19,"3"]]'), host);
  expect([admitted.records, admitted.answer]).toEqual([undefined, { has: '3' }]);
});

it('a segment that has a window for only a part of its range does not know the source', () => {
  const question = offerOf('a', { isFirst: false, isQuestion: true });
  expect(admitSpans([question], [windowOf('a', '[2,[0,9,"3"]]')], host).answers).toEqual(['unknownSource']);
});

it('a question at the position of a window learns that the source is placed by key', () => {
  const place = { range: { start: 0, end: 0 }, partitions: 6, isByKey: true };
  const question = offerOf('a', { ...place, after: '7', upTo: '7', isFirst: false, isQuestion: true });
  const { answers } = admitSpans([question], [windowOf('a', '[2,[0,0,"7",6,1]]')], host);
  expect(answers).toEqual([{ has: '7', isByKey: true }]);
});

it.each([
  ['keeps its end through an old offer', '2', '[3,[0,19,"3 ended"]]'],
  ['loses its end if the log goes on', '4', '[2,[0,19,"4"]]'],
])('a window %s', (_, upTo, floors) => {
  expect(admitSpan(offerOf('a', { upTo }), windowOf('a', '[3,[0,19,"3 ended"]]'), host).window.floors).toBe(floors);
});

it.each([
  ['no window', [], 'unknownSource'],
  ['a window', [windowOf('a', '[2,[0,0,"7",6]]')], { has: '7' }],
  [
    'that of another number of partitions',
    [windowOf('a', '[2,[0,0,"7",5]]')],
    { has: '7', lacks: 'partitions', partitions: 5 },
  ],
])('a question to a segment with %s writes nothing', (_, windows, answer) => {
  const question = offerOf('a', {
    range: { start: 0, end: 0 },
    partitions: 6,
    isFirst: false,
    isQuestion: true,
    upTo: '9',
  });
  expect(admitSpans([question], windows, host)).toEqual({ batches: [], windows: [], answers: [answer] });
});

it.each<[RegExp, unknown, unknown]>([
  [/offers is undefined: must be a list/, undefined, []],
  [/windows is undefined: must be a list/, [], undefined],
  [/all must be for one segment/, [offerOf('a'), offerOf('b', { segmentId: 1 })], []],
  [/isFirst is "false": must be true or false/, [offerOf('a', { isFirst: 'false' as never })], []],
  [/the partition of an offer is 2/, [offerOf('a', { range: { start: 2, end: 2 }, partitions: 2 })], []],
  [/the range of a parent is undefined/, [offerOf('a', { parents: [{ source: 'b' } as never] })], []],
  [/must be as admitOffer has returned it/, [offerOf('a')], [windowOf('a', '[2,[0,19,"3 ended"]]')]],
  [/must be as admitOffer has returned it/, [offerOf('a')], [windowOf('a', '[2,7]')]],
  [/must be as admitOffer has returned it/, [offerOf('a')], [windowOf('a', '[1,[0,19,-5]]')]],
])('admitSpans throws %s', (message, offers, windows) => {
  expect(() => admitSpans(offers as never, windows as never, host)).toThrow(message);
});
