import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { IsthmusError } from '../../../src/modules/errors.js';
import {
  parsePeerState,
  readExchangeRequests,
  readExchangeResults,
} from '../../../src/replication/convergence/parse-state.js';
import { stateOf } from '../../support/http.js';
import { arbPeerState } from '../../support/peer-states.js';

const throughJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** A valid state as JSON with some values changed. A key is a path such as `shape.cells.0.range`; undefined removes the value. */
function changed(changes: Record<string, unknown>): unknown {
  const state = throughJson(
    stateOf('a', {
      term: 3,
      base: [0x4000],
      coldMarks: { segments: [0x8000], buckets: [{ range: { start: 0, end: 0x7fff }, boundaries: [0x8000] }] },
      equalWidth: true,
      receiverTerm: 5,
    }),
  ) as Record<string, unknown>;
  for (const [path, value] of Object.entries(changes)) {
    const names = path.split('.');
    const last = names.pop() ?? '';
    const owner = names.reduce((members, name) => members[name] as Record<string, unknown>, state);
    if (value === undefined) delete owner[last];
    else owner[last] = value;
  }
  return state;
}

function refusalOf(run: () => unknown): string {
  try {
    const read = run();
    for (const topic of Array.isArray(read) ? read : []) if ('refusal' in topic) throw topic.refusal;
  } catch (error) {
    if (error instanceof IsthmusError) return `${error.code}: ${error.message}`;
    throw error;
  }
  return 'accepted';
}

describe('parsePeerState', () => {
  it('the state of a cluster is the same after it was formatted as JSON and parsed', async () => {
    await fc.assert(
      fc.property(arbPeerState(), (state) => {
        const json = throughJson(state);
        expect(parsePeerState(json)).toEqual(state);
        expect(throughJson(parsePeerState(json))).toEqual(json);
      }),
      { numRuns: 150 },
    );
  });

  it('mutating the input JSON after parsing does not change the parsed peer state', () => {
    const json = changed({}) as { base: number[]; coldMarks: { segments: number[] } };
    const state = parsePeerState(json);
    json.base.push(1);
    json.coldMarks.segments.push(1);
    expect(state.base).toEqual([0x4000]);
    expect(state.coldMarks?.segments).toEqual([0x8000]);
  });

  it.each<[string, unknown, RegExp]>([
    ['text', 'x', /^invalidState: state is "x"/],
    ['null', null, /^invalidState: state is null/],
    ['a list', [], /^invalidState: state is \[\]/],
    ['no cluster', changed({ cluster: undefined }), /^invalidState: state\.cluster is undefined/],
    ['an empty cluster', changed({ cluster: '' }), /state\.cluster is ""/],
    ['a cluster that is a number', changed({ cluster: 7 }), /state\.cluster is 7/],
    [
      'a cluster of 256 characters',
      changed({ cluster: 'x'.repeat(256) }),
      /state\.cluster is "xxx.*1\.\.255 characters/,
    ],
    ['no epoch', changed({ epoch: undefined }), /state\.epoch is undefined/],
    ['a negative epoch', changed({ epoch: -1 }), /state\.epoch is -1/],
    ['a fractional revision', changed({ revision: 0.5 }), /state\.revision is 0\.5/],
    ['an epoch as text', changed({ epoch: '1' }), /state\.epoch is "1"/],
    ['a null epoch', changed({ epoch: null }), /state\.epoch is null/],
    ['a negative term', changed({ term: -1 }), /state\.term is -1/],
    ['a negative receiverTerm', changed({ receiverTerm: -1 }), /state\.receiverTerm is -1/],
    ['no protocolVersion', changed({ protocolVersion: undefined }), /state\.protocolVersion is undefined/],
    ['no sentAtMs', changed({ sentAtMs: undefined }), /state\.sentAtMs is undefined/],
    ['no caps', changed({ caps: undefined }), /state\.caps is undefined/],
    ['no maxSegments', changed({ 'caps.maxSegments': undefined }), /state\.caps\.maxSegments is undefined/],
    ['a maxSegments of 0', changed({ 'caps.maxSegments': 0 }), /state\.caps\.maxSegments is 0: .* 1 or more/],
    ['65,537 buckets', changed({ 'caps.maxEntryBucketsPerSegment': 65_537 }), /maxEntryBucketsPerSegment is 65537/],
    ['equalWidth as a number', changed({ equalWidth: 1 }), /state\.equalWidth is 1/],
    ['no shape', changed({ shape: undefined }), /^invalidShape: state\.shape: shape is undefined/],
    ['no cells', changed({ 'shape.cells': [] }), /^invalidShape: state\.shape: cells end before 0/],
    [
      'a gap between two cells',
      changed({ 'shape.cells.0.range.end': 0x7ffe }),
      /^invalidShape: state\.shape: cells\[1\]\.range\.start/,
    ],
    [
      'cells that overlap',
      changed({ 'shape.cells.0.range.end': 0x8000 }),
      /^invalidShape: state\.shape: cells\[1\]\.range/,
    ],
    ['a cell that is null', changed({ 'shape.cells.1': null }), /^invalidShape: state\.shape: cells\[1\]\.range/],
    ['bucket boundary 0', changed({ 'shape.cells.0.entryBucketSplits': [0] }), /^invalidShape: .*entryBucketSplits/],
    ['equal bucket boundaries', changed({ 'shape.cells.0.entryBucketSplits': [5, 5] }), /^invalidShape: .*Splits/],
    ['a base that descends', changed({ base: [2, 1] }), /^invalidState: state\.base holds 1 after 2/],
    ['a base that is not a list', changed({ base: 'x' }), /^invalidState: state\.base is "x"/],
    ['base boundary 65536', changed({ base: [65_536] }), /^invalidState: state\.base holds 65536/],
    ['coldMarks as a list', changed({ coldMarks: [] }), /^invalidState: state\.coldMarks is \[\]/],
    ['no segment marks', changed({ 'coldMarks.segments': undefined }), /state\.coldMarks\.segments is undefined/],
    ['marks that descend', changed({ 'coldMarks.segments': [2, 1] }), /state\.coldMarks\.segments holds 1 after 2/],
    ['mark 0', changed({ 'coldMarks.segments': [0] }), /^invalidState: state\.coldMarks\.segments holds 0/],
    ['no bucket marks', changed({ 'coldMarks.buckets': undefined }), /state\.coldMarks\.buckets is undefined/],
    [
      'a bucket mark without a range',
      changed({ 'coldMarks.buckets.0.range': undefined }),
      /^invalidState: .*\[0\]\.range/,
    ],
    ['bucket marks that are null', changed({ 'coldMarks.buckets': [null] }), /coldMarks\.buckets\[0\] is null/],
    ['a bucket mark of 0', changed({ 'coldMarks.buckets.0.boundaries': [0] }), /buckets\[0\]\.boundaries holds 0/],
    [
      'bucket marks that overlap',
      changed({
        'coldMarks.buckets': [
          { range: { start: 0, end: 9 }, boundaries: [1] },
          { range: { start: 9, end: 9 }, boundaries: [1] },
        ],
      }),
      /coldMarks\.buckets\[1\]\.range is .*starts at 10 or later/,
    ],
  ])('parsePeerState refuses %s (C4 valid shapes, C21 faulty peers)', (_, value, message) => {
    expect(refusalOf(() => parsePeerState(value))).toMatch(message);
  });

  it.each(['term', 'epoch', 'revision', 'sentAtMs', 'receiverTerm', 'caps.maxSegments'])(
    'in the state of a peer, %s may be up to the last safe integer, and is refused above it (B46 rounded ids)',
    (name) => {
      const most = Number.MAX_SAFE_INTEGER;
      const readWith = (value: unknown) => refusalOf(() => parsePeerState(throughJson(changed({ [name]: value }))));
      expect(readWith(most)).toBe('accepted');
      expect(readWith(most + 1)).toContain(`state.${name} is 9007199254740992`);
      expect(readWith(2 ** 63)).toContain(`state.${name} is 9223372036854776000`);
    },
  );

  it('unknown fields in the state of a peer are ignored at every level', () => {
    const more = changed({ later: { deep: [1] }, 'caps.later': 1, 'shape.later': 1, 'shape.cells.0.later': 1 });
    expect(parsePeerState(more)).toEqual(parsePeerState(changed({})));
  });

  it("parsing a peer's state treats null as an absent field, and distinguishes absent cold marks from an empty list (C18 new leader)", () => {
    const absent = { term: null, base: null, coldMarks: null, equalWidth: null, receiverTerm: null };
    expect(parsePeerState(changed(absent))).toEqual(stateOf('a'));
    const empty = parsePeerState(changed({ 'coldMarks.segments': [], 'coldMarks.buckets': [] }));
    expect(empty.coldMarks).toEqual({ segments: [], buckets: [] });
  });

  it("the parser drops a peer's cold marks between segments that are not siblings in the peer's layout (C11 valid marks)", () => {
    const marks = (changes: Record<string, unknown>) => parsePeerState(changed(changes)).coldMarks?.segments;
    expect(marks({ 'coldMarks.segments': [0x4000, 0x8000, 0xc000] })).toEqual([0x8000]);
    expect(marks({ base: [0x8000] })).toEqual([]);
  });
});

describe('messages between controllers', () => {
  const state = changed({});

  it('the error for an invalid request between controllers names the index of the request and the invalid field', () => {
    const requests = [
      { topic: 't', state },
      { topic: 'u', state: changed({ epoch: -1 }) },
    ];
    expect(refusalOf(() => readExchangeRequests(requests))).toContain('requests[1].state.epoch is -1');
    expect(refusalOf(() => readExchangeRequests({}))).toContain('requests is {}');
    expect(refusalOf(() => readExchangeRequests([7]))).toContain('requests[0] is 7');
    expect(refusalOf(() => readExchangeRequests([{ topic: '', state }]))).toContain('requests[0].topic is ""');
    expect(refusalOf(() => readExchangeRequests([{ topic: 'x'.repeat(4097), state }]))).toContain('requests[0].topic');
    expect(refusalOf(() => readExchangeRequests([{ topic: 't' }]))).toContain('requests[0].state is undefined');
  });

  it('if a controller message has an invalid state for one topic, its other topics are still accepted (C17 several topics)', () => {
    const read = readExchangeRequests([
      { topic: 't', state },
      { topic: 'u', state: changed({ 'shape.cells': [] }) },
      { topic: 'v', state },
    ]);
    expect(read.map((topic) => ('refusal' in topic ? topic.refusal.code : topic.state.cluster))).toEqual([
      'a',
      'invalidShape',
      'a',
    ]);
  });

  it("each result in a controller's response must contain a peer state, a known error code, or both", () => {
    const error = { code: 'foldLimit', message: 'too many' };
    const result = (members: object) => refusalOf(() => readExchangeResults([{ topic: 't', ...members }]));
    expect(result({ state })).toBe('accepted');
    expect(result({ error })).toBe('accepted');
    expect(result({ state: null, error })).toBe('accepted');
    expect(readExchangeResults([{ topic: 't', state, error }])).toEqual([
      { topic: 't', state: parsePeerState(state), error },
    ]);
    expect(result({})).toContain('results[0] is');
    expect(result({ error: { ...error, code: 'toString' } })).toContain('results[0].error.code is "toString"');
    expect(result({ error: { code: 'failed' } })).toContain('results[0].error.message is undefined');
    expect(result({ error: 'x' })).toContain('results[0].error is "x"');
    expect(result({ state: changed({ epoch: 'x' }) })).toContain('results[0].state.epoch is "x"');
  });

  it('any JSON value is either read as the state of a peer or refused with an IsthmusError', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        for (const parse of [parsePeerState, readExchangeRequests, readExchangeResults]) refusalOf(() => parse(value));
      }),
    );
  });

  it("if a random field of a peer's state is replaced, the state is either read correctly or refused with an IsthmusError", async () => {
    await fc.assert(
      fc.property(arbPeerState(), fc.nat(), fc.jsonValue(), (valid, pick, replacement) => {
        const json = throughJson(valid);
        const places = placesIn(json);
        const place = places[pick % places.length];
        // JSON writes -0 as 0, so -0 could not be compared after a round trip.
        place?.(throughJson(replacement));
        let read: ReturnType<typeof parsePeerState>;
        try {
          read = parsePeerState(json);
        } catch (error) {
          expect(error).toBeInstanceOf(IsthmusError);
          return;
        }
        expect(parsePeerState(throughJson(read))).toEqual(read);
      }),
      { numRuns: 400 },
    );
  });
});

/** Returns one setter for each field of a JSON value, including nested fields. */
function placesIn(value: unknown): ((replacement: unknown) => void)[] {
  if (typeof value !== 'object' || value === null) return [];
  const owner = value as Record<string, unknown>;
  return Object.keys(owner).flatMap((key) => [
    (replacement: unknown) => {
      owner[key] = replacement;
    },
    ...placesIn(owner[key]),
  ]);
}
