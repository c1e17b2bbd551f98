/** The inputs of forwarding.json. */
import type { Inputs } from './operations.js';

const ALL = { start: 0, end: 0xffff };
const LOWER = { start: 0, end: 0x7fff };
const UPPER = { start: 0x8000, end: 0xffff };
const HALVES = [
  { segmentId: 5, range: UPPER },
  { segmentId: 4, range: LOWER },
];
const only = (at: number) => ({ start: at, end: at });
const HUGE = 10n ** 40n;

const records = [0x7fff, 0x8000, undefined, 0xffff].map((hash, i) => ({ hash, position: `${10 + i}` }));
const batch = { source: 'a', position: 7, records };
const windowOf = (floors: string, seenAtMs = 1_000, source = 'a') => ({ source, floors, seenAtMs });
const onto = (floors?: string) => ({ window: floors === undefined ? undefined : windowOf(floors), nowMs: 2_000 });
const numbered = (floors?: string, more = {}) => ({
  offer: { ...batch, segmentId: 0, range: ALL, ...more },
  ...onto(floors),
});
const span = (floors?: string, more = {}) => ({
  offer: { source: 'a', segmentId: 0, range: ALL, after: '9', upTo: '14', isFirst: false, records, ...more },
  ...onto(floors),
});
const ofPartition = {
  range: only(0),
  partitions: 3,
  records: [6, 3].map((hash, i) => ({ hash, position: `${10 + i}` })),
};
const QUESTION = { isQuestion: true, upTo: '9', records: [] };
/** The offers change the usual span. The windows are the floors of each source. */
const transaction = (offers: readonly object[], floors: Readonly<Record<string, string>>, nowMs = 2_000) => ({
  offers: offers.map((more) => span(undefined, more).offer),
  windows: Object.entries(floors).map(([source, text]) => windowOf(text, 1_000, source)),
  nowMs,
});
const child = { isFirst: true, parents: [{ source: 'p', range: ALL }] };
const ofTwoParents = {
  isFirst: true,
  parents: [
    { source: 'p', range: LOWER },
    { source: 'q', range: UPPER },
  ],
};
/** Four records, and the hash of their keys. */
const FINGERPRINT = '00000000041234567890';
const printed = (floors: string, fingerprint = FINGERPRINT) => `[1.0000000000000000${fingerprint},${floors}]`;
const ENDED = '[3,[0,65535,"4 ended"]]';

export const FORWARDING: Inputs = {
  divideBatch: {
    'records go to the segment of their hash': { batch, layout: HALVES },
    'a batch that fits is not checked': { batch: { ...batch, sourceRange: UPPER }, layout: HALVES },
    'a record outside the source range': {
      batch: { ...batch, sourceRange: { start: 1, end: 0x8000 } },
      layout: HALVES,
    },
    'equal partitions': { batch: { ...batch, sourceRange: only(1), sourcePartitions: 3 }, layout: { partitions: 3 } },
    'fewer partitions': { batch: { ...batch, sourceRange: only(4), sourcePartitions: 5 }, layout: { partitions: 3 } },
    'an unknown number of partitions': { batch: { ...batch, sourceRange: only(1) }, layout: { partitions: 5 } },
    'from a partition to ranges': { batch: { ...batch, sourceRange: only(1), sourcePartitions: 3 }, layout: HALVES },
    'a layout with a gap': { batch, layout: HALVES.slice(1) },
  },
  admitOffer: {
    'a new source': numbered(),
    'a later batch': numbered('[1,[0,65535,3]]'),
    'a repetition': numbered('[1,[0,65535,7]]'),
    'an earlier batch': numbered('[1,[0,65535,8]]'),
    'one parent has the batch': numbered('[1,[32768,65535,6],[0,32767,7]]'),
    'one parent has a later batch': numbered('[1,[32768,65535,8]]'),
    'a parent has the source range': numbered('[1,[32768,65535,7]]', { sourceRange: UPPER, records: records.slice(1) }),
    'partitions were added': numbered('[1,[0,0,7,2]]', ofPartition),
    'a new batch keeps its fingerprint': numbered(printed('[0,65535,3]', '00000000091234567890'), {
      fingerprint: FINGERPRINT,
    }),
    'a repetition with its fingerprint': numbered(printed('[0,65535,7]'), { fingerprint: FINGERPRINT }),
    'another number of records': numbered(printed('[0,65535,7]'), { fingerprint: '00000000051234567890' }),
    'other keys': numbered(printed('[0,32767,7]'), { fingerprint: '00000000040000000001' }),
    'unknown keys': numbered(printed('[0,32767,7]'), { fingerprint: '00000000040000000000' }),
    'a window without a fingerprint': numbered('[1,[0,65535,7]]', { fingerprint: FINGERPRINT }),
    'an invalid fingerprint': numbered(undefined, { fingerprint: '4' }),
    'the previous batch is there': numbered('[1,[0,65535,3]]', { previous: 3 }),
    'the previous batch is lost': numbered('[1,[0,65535,3]]', { previous: 4 }),
    'the previous batch is forgotten': numbered(undefined, { previous: 4 }),
    'a window of spans': numbered('[2,[0,65535,"3"]]'),
  },
  admitSpan: {
    'a first span': span(undefined, { isFirst: true }),
    'an empty first span before all records': span(undefined, { isFirst: true, after: '-1', upTo: '-1', records: [] }),
    'an unknown source': span(),
    'a source that only one parent knew': span('[2,[0,32767,"9"]]'),
    'a first span that one parent has': span('[2,[0,32767,"14"]]', { isFirst: true }),
    'the next span': span('[2,[0,65535,"9"]]'),
    'a gap': span('[2,[0,65535,"8"]]'),
    'a first span passes no gap': span('[2,[0,65535,"8"]]', { isFirst: true }),
    'a gap in one parent': span('[2,[32768,65535,"8"],[0,32767,"20"]]'),
    'an overlap': span('[2,[0,65535,"11"]]'),
    'a repetition': span('[2,[0,65535,"14"]]'),
    'an earlier span': span('[2,[0,65535,"100"]]'),
    'parents with different positions': span('[2,[32768,65535,"11"],[0,32767,"20"]]'),
    'floors outside the range stay': span('[2,[0,65535,"9"]]', { range: UPPER, records: records.slice(1) }),
    'a gap of one at 41 digits': span(`[2,[0,65535,"${HUGE}"]]`, {
      after: `${HUGE + 1n}`,
      upTo: `${HUGE + 2n}`,
      records: [],
    }),
    'a window of numbered batches': span('[1,[0,65535,70]]'),
    'a first span replaces numbered batches': span('[1,[0,65535,70]]', { isFirst: true }),
    'an overlap in a partition': span('[2,[0,0,"10",3]]', ofPartition),
    'partitions were added': span('[2,[0,0,"10",2]]', ofPartition),
    'an opening keeps a later window': span('[2,[0,0,"10",2]]', {
      ...ofPartition,
      isFirst: true,
      keepsLaterWindow: true,
    }),
    'an opening replaces an equal window': span('[2,[0,0,"9",2]]', {
      ...ofPartition,
      isFirst: true,
      keepsLaterWindow: true,
    }),
    'a clock that went back': { ...span('[2,[0,65535,"9"]]'), nowMs: 5 },
    'an end before the start': span(undefined, { upTo: '8' }),
    'a position that is no text': span(undefined, { after: 9 }),
    'falling positions in an overlap': span('[2,[0,65535,"11"]]', { records: records.toReversed() }),
    'a later format': span('[4]'),
    'a question': span('[2,[0,65535,"11"]]', QUESTION),
    'a question about an unknown source': span(undefined, QUESTION),
    'a question after partitions were added': span('[2,[0,0,"10",2]]', { ...ofPartition, ...QUESTION }),
    'a span that is placed by key': span('[2,[0,0,"9",3]]', { ...ofPartition, isByKey: true }),
    'a span without the mark of its window': span('[2,[0,0,"9",3,1]]', ofPartition),
    'a question to a marked window': span('[2,[0,0,"9",3,1]]', { ...ofPartition, ...QUESTION }),
    'the last span of a log': span('[2,[0,65535,"9"]]', { ended: true }),
    'an end at the stored position': span('[2,[0,65535,"14"]]', { ended: true }),
    'an end after a gap': span('[2,[0,65535,"8"]]', { ended: true }),
    'an end before the stored position': span('[2,[0,65535,"20"]]', { ended: true }),
    'a repetition keeps an end': span('[3,[0,65535,"14 ended"]]'),
    'a later span removes an end': span('[3,[0,65535,"9 ended"]]'),
    'an end in the second format': span('[2,[0,65535,"9 ended"]]'),
    'a parent is never known': span(undefined, child),
  },
  admitSpans: {
    'no offer': transaction([], {}),
    'two sources': transaction([{}, { source: 'b', isFirst: true }], { a: '[2,[0,65535,"11"]]' }),
    'an offer sees the one before it': transaction([{ upTo: '11', records: records.slice(0, 2) }, {}], {
      a: '[2,[0,65535,"9"]]',
    }),
    'a gap and an unknown source change no window': transaction([{}, { source: 'b' }], { a: '[2,[0,65535,"8"]]' }),
    'an idle check writes no window': transaction([QUESTION], { a: '[2,[0,65535,"9"]]' }, 3_600_999),
    'an idle check renews a window after an hour': transaction([QUESTION], { a: '[2,[0,65535,"9"]]' }, 3_601_000),
    'a parent has ended': transaction([child], { p: ENDED }),
    'a parent has not ended': transaction([child], { p: '[2,[0,65535,"4"]]' }),
    'a parent has no window': transaction([child], {}),
    'a parent has ended in only a part of the range': transaction([child], {
      p: '[3,[0,32767,"4 ended"],[32768,65535,"4"]]',
    }),
    'a parent ends in the same transaction': transaction([{ source: 'p', isFirst: true, ended: true }, child], {}),
    'both parents have ended': transaction([ofTwoParents], {
      p: '[3,[0,32767,"4 ended"]]',
      q: '[3,[32768,65535,"7 ended"]]',
    }),
    'one of two parents has ended': transaction([ofTwoParents], { p: ENDED }),
    'a parent counts only where the child has no floor': transaction([child], {
      a: '[2,[0,32767,"9"]]',
      p: '[3,[32768,65535,"4 ended"]]',
    }),
    'an open child needs no parent': transaction([child], { a: '[2,[0,65535,"9"]]' }),
    'a question about a child that must wait': transaction([{ ...child, ...QUESTION, isFirst: false }], {}),
    'a question about a child that may begin': transaction([{ ...child, ...QUESTION, isFirst: false }], { p: ENDED }),
    'a parent has ended under another number of partitions': transaction(
      [{ ...ofPartition, isFirst: true, parents: [{ source: 'p', range: only(0) }] }],
      { p: '[3,[0,0,"4 ended",2]]' },
    ),
    'offers for two segments': transaction([{}, { segmentId: 1 }], {}),
  },
  inheritWindows: {
    'a split': { windows: [windowOf('[1,[0,65535,7]]'), windowOf('[2,[0,65535,"7"]]', 5, 'b')], range: UPPER },
    'a source outside the range': { windows: [windowOf('[2,[0,32767,"7"]]'), windowOf('[2]', 5, 'b')], range: UPPER },
    'a merge of equal positions': {
      windows: [windowOf('[2,[0,32767,"7"]]'), windowOf('[2,[32768,65535,"7"]]', 5)],
      range: ALL,
    },
    'a merge of different positions': {
      windows: [windowOf('[2,[0,32767,"10"]]'), windowOf('[2,[32768,65535,"9"]]')],
      range: ALL,
    },
    'a merge of both formats': {
      windows: [windowOf('[1,[0,32767,70]]'), windowOf('[2,[32768,65535,"9"]]')],
      range: ALL,
    },
    'a merge keeps the fingerprints of the highest position': {
      windows: [
        windowOf(printed('[0,9,7]')),
        windowOf(printed('[10,19,7]', '00000000020000000001')),
        windowOf(printed('[20,65535,6]', '00000000030000000001')),
      ],
      range: ALL,
    },
    'a split keeps an end': { windows: [windowOf(ENDED)], range: UPPER },
    'a merge of one position, of which one parent has the end': {
      windows: [windowOf('[3,[0,32767,"4 ended"]]'), windowOf('[2,[32768,65535,"4"]]')],
      range: ALL,
    },
    'a partition': { windows: [windowOf('[2,[0,0,"7",3]]')], range: ALL },
  },
};
