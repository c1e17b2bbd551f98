import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import { createLayout, formatLayout, parseLayout, pruneSegment } from '../../../src/modules/layout/index.js';
import { applyShape } from '../../../src/replication/layout-changes/index.js';
import { arbLayout } from '../../../src/testing/layouts.js';

type Members = Record<string, unknown>;
interface StoredRecord extends Members {
  segments: Record<string, Members>;
}

const nowMs = 1_700_000_000_000;

function segment(segmentId: unknown, start: unknown, end: unknown, more: Members = {}): Members {
  return {
    segmentId,
    hashRange: { start, end },
    state: 'ACTIVE',
    parentIds: [],
    childIds: [],
    createdAtEpoch: 0,
    sealedAtEpoch: -1,
    createdAtMs: nowMs,
    sealedAtMs: -1,
    entryBucketSplits: [],
    ...more,
  };
}

/** A stored layout in which segment 0 was split at hash 0x8000 into segments 1 and 2. */
function splitRecord(): StoredRecord {
  return {
    epoch: 1,
    nextSegmentId: 3,
    segments: {
      0: segment(0, 0, 0xffff, { state: 'SEALED', childIds: [1, 2], sealedAtEpoch: 1, sealedAtMs: nowMs }),
      1: segment(1, 0, 0x7fff, { parentIds: [0], createdAtEpoch: 1 }),
      2: segment(2, 0x8000, 0xffff, { parentIds: [0], createdAtEpoch: 1 }),
    },
    properties: {},
    deleted: false,
  };
}

/** Returns a sample layout record with fields overridden. The keys of `changes` are paths such as `segments.1.state`. */
function changed(changes: Record<string, unknown>): StoredRecord {
  const record = splitRecord();
  for (const [path, value] of Object.entries(changes)) {
    const names = path.split('.');
    const last = names.pop() ?? '';
    const owner = names.reduce<Members>((members, name) => members[name] as Members, record);
    if (value === undefined) delete owner[last];
    else owner[last] = value;
  }
  return record;
}

function cellsOf(record: StoredRecord) {
  return shapeOf(parseLayout(record)).cells;
}

function legacy(segmentId: number): Members {
  return segment(segmentId, 0, 0xffff, { legacyTopicName: `persistent://t/n/x-partition-${segmentId}` });
}

describe('parseLayout and formatLayout', () => {
  it('every layout stays the same when it is formatted and parsed again', async () => {
    await fc.assert(
      fc.property(arbLayout(), (layout) => {
        const record = formatLayout(layout);
        expect(parseLayout(JSON.parse(JSON.stringify(record)))).toStrictEqual(layout);
        expect(formatLayout(parseLayout(record))).toStrictEqual(record);
      }),
    );
  });

  it.each<[string, unknown, RegExp]>([
    ['a text instead of an object', 'x', /record is "x": must be a JSON object/],
    ['no epoch', changed({ epoch: undefined }), /epoch is undefined: must be a safe integer of 0 or more/],
    ['no nextSegmentId', changed({ nextSegmentId: undefined }), /nextSegmentId is undefined/],
    ['no segments', changed({ segments: undefined }), /segments is undefined/],
    ['segments as a list', changed({ segments: [] }), /segments is \[\]: must be an object keyed by segment id/],
    [
      'no active segment',
      { epoch: 0, nextSegmentId: 0, segments: {} },
      /holds 0\.\.65535, a gap: active segments must tile the ring/,
    ],
    ['a negative epoch', changed({ epoch: -1 }), /epoch is -1/],
    ['an epoch as text', changed({ epoch: '1' }), /epoch is "1"/],
    [
      'a gap between two segments',
      changed({ 'segments.2.hashRange': { start: 0x8001, end: 0xffff } }),
      /segment 2 .* a gap at 32768: active segments must tile/,
    ],
    [
      'a gap after the last segment',
      changed({ 'segments.2.hashRange': { start: 0x8000, end: 0xfffe } }),
      /65535\.\.65535, a gap: active segments must tile/,
    ],
    [
      'segments that overlap',
      changed({ 'segments.2.hashRange': { start: 0x7fff, end: 0xffff } }),
      /segment 2 .* an overlap/,
    ],
    ['a range with start above end', changed({ 'segments.1.hashRange': { start: 9, end: 3 } }), /"start":9,"end":3/],
    ['a range that ends after 65535', changed({ 'segments.2.hashRange': { start: 32768, end: 65536 } }), /65536/],
    ['no range', changed({ 'segments.1.hashRange': undefined }), /segments\["1"\]\.hashRange is undefined/],
    [
      'an id with a leading zero',
      changed({ 'segments.01': segment(1, 0, 0x7fff) }),
      /segments\["01"\]\.segmentId is 1/,
    ],
    [
      'an id that differs from its key',
      changed({ 'segments.1.segmentId': 2 }),
      /segments\["1"\]\.segmentId is 2: must equal the key/,
    ],
    [
      'a nextSegmentId that is already in use',
      changed({ nextSegmentId: 2 }),
      /nextSegmentId is 2: must be higher than the existing segment id 2/,
    ],
    ['an unknown state', changed({ 'segments.1.state': 'OPEN' }), /state is "OPEN": must be ACTIVE or SEALED/],
    ['descending splits', changed({ 'segments.1.entryBucketSplits': [9, 3] }), /entryBucketSplits holds 3 after 9/],
    ['a bucket boundary at 0', changed({ 'segments.1.entryBucketSplits': [0] }), /entryBucketSplits holds 0/],
    ['a bucket boundary beyond 65535', changed({ 'segments.1.entryBucketSplits': [65536] }), /holds 65536/],
    [
      'bucket boundaries that are not a list',
      changed({ 'segments.1.entryBucketSplits': '8000' }),
      /entryBucketSplits is "8000"/,
    ],
    [
      'an active segment with a seal epoch',
      changed({ 'segments.1.sealedAtEpoch': 1 }),
      /sealedAtEpoch .* is 1: must be -1/,
    ],
    [
      'a sealed segment without a seal epoch',
      changed({ 'segments.0.sealedAtEpoch': -1 }),
      /sealedAtEpoch of a sealed .* is -1/,
    ],
    [
      'a seal epoch above that of the record',
      changed({ 'segments.0.sealedAtEpoch': 2 }),
      /sealedAtEpoch of a sealed .* is 2/,
    ],
    ['a creation epoch above that of the record', changed({ 'segments.1.createdAtEpoch': 2 }), /createdAtEpoch is 2/],
    ['no creation time', changed({ 'segments.1.createdAtMs': undefined }), /createdAtMs is undefined/],
    [
      'an active segment with children',
      changed({ 'segments.1.childIds': [2] }),
      /segment 1 is active with childIds \[2\]: only sealed segments can have children/,
    ],
    [
      'a child that does not list its parent',
      changed({ 'segments.1.parentIds': [] }),
      /segment 0 has child 1: a child must be in the record and list the parent/,
    ],
    [
      'a parent that does not list its child',
      changed({ 'segments.0.childIds': [1] }),
      /segment 2 has parent 0: a parent must be in the record, have a lower id, and list the child/,
    ],
    ['a parent that does not exist', changed({ 'segments.1.parentIds': [0, 7] }), /segment 1 has parent 7/],
    ['a parent with a higher id', changed({ 'segments.1.parentIds': [0, 2] }), /segment 1 has parent 2/],
    [
      'a segment that is its own ancestor',
      changed({
        'segments.0.parentIds': [3],
        nextSegmentId: 4,
        'segments.3': segment(3, 0, 9, { state: 'SEALED', sealedAtEpoch: 1, sealedAtMs: nowMs, childIds: [0] }),
      }),
      /segment 0 has parent 3/,
    ],
    ['a number instead of a segment', changed({ 'segments.1': 7 }), /segments\["1"\] is 7: must be a JSON object/],
    [
      'a segment that is its own parent',
      changed({ 'segments.0.parentIds': [0], 'segments.0.childIds': [0, 1, 2] }),
      /segment 0 has parent 0/,
    ],
    [
      'parents that are not a list',
      changed({ 'segments.1.parentIds': '0' }),
      /\["1"\]\.parentIds is "0": must be an array of segment ids/,
    ],
    ['a negative child id', changed({ 'segments.0.childIds': [-1] }), /\["0"\]\.childIds.* -1/],
    ['a negative seal time', changed({ 'segments.0.sealedAtMs': -1 }), /sealedAtMs of a sealed segment is -1/],
    [
      'an active segment with a seal time',
      changed({ 'segments.1.sealedAtMs': 1 }),
      /sealedAtMs of an active .* is 1: must be -1/,
    ],
    [
      'a child that is listed twice',
      changed({ 'segments.0.childIds': [1, 1, 2] }),
      /segment 0 has childIds \[1,1,2\]: an id must be listed only once/,
    ],
    [
      'properties that are not strings',
      changed({ properties: { a: 1 } }),
      /properties is \{"a":1\}: must be an object whose values are strings/,
    ],
    ['descending base boundaries', changed({ base: [3, 2] }), /base holds 2 after 3/],
    ['a flag that is not a boolean', changed({ deleted: 'no' }), /deleted is "no": must be true or false/],
    [
      'a topic name that is not a string',
      changed({ 'segments.1.legacyTopicName': 7 }),
      /legacyTopicName is 7: must be a string/,
    ],
    [
      'a legacy and an ordinary active segment',
      { epoch: 0, nextSegmentId: 2, segments: { 0: legacy(0), 1: segment(1, 0, 0xffff) } },
      /segment 0 is legacy and segment 1 is not: the active segments must be all legacy or all not legacy/,
    ],
  ])('parseLayout refuses %s, and the error names the value and the rule', (_, record, message) => {
    expect(() => parseLayout(record)).toThrow(
      expect.objectContaining({ code: 'invalidLayout', message: expect.stringMatching(message) }),
    );
  });

  it('parsing a layout with numbers beyond the safe integers throws, and never rounds them (B46 rounded ids)', () => {
    const text = JSON.stringify(splitRecord());
    const unsafe = '9223372036854775807';
    for (const member of ['epoch', 'nextSegmentId', 'createdAtMs', 'createdAtEpoch']) {
      const record = JSON.parse(text.replace(new RegExp(`"${member}":\\d+`), `"${member}":${unsafe}`));
      expect(() => parseLayout(record), member).toThrow(
        expect.objectContaining({
          code: 'invalidLayout',
          message: expect.stringContaining(`${member} is 92233720368`),
        }),
      );
    }
    // This id is 2^53 + 1, which `JSON.parse` rounds to 2^53.
    const id = '9007199254740993';
    const record = JSON.parse(text.replace('"2":{"segmentId":2', `"${id}":{"segmentId":${id}`));
    expect(() => parseLayout(record)).toThrow(/segmentId is 9007199254740992/);
    expect(() => parseLayout({ ...splitRecord(), epoch: 1n })).toThrow(/epoch is "1n"/);
  });

  it('in a stored layout, null and absent lists count as empty, and the ranges of legacy segments may overlap', () => {
    const sparse = changed({ properties: null, deleted: null, base: null, 'segments.1.childIds': null });
    delete sparse.segments['2']?.entryBucketSplits;
    const named = changed({ 'segments.1.legacyTopicName': null, 'segments.2.legacyTopicName': '' });
    for (const record of [sparse, named]) expect(cellsOf(record)).toEqual(cellsOf(splitRecord()));
    expect(parseLayout(sparse)).toStrictEqual(parseLayout(splitRecord()));
    const classic = { epoch: 0, nextSegmentId: 2, segments: { 1: legacy(1), 0: legacy(0) } };
    expect(parseLayout(classic).active.map((s) => s.segmentId)).toEqual([0, 1]);
  });

  it('parsing and reserializing a layout preserves unknown fields, and recomputes derived fields such as `leaf` and `active`', () => {
    const known = parseLayout(
      JSON.parse(
        '{"x":[1],"epoch":0,"nextSegmentId":1,"segments":{"0":' +
          `${JSON.stringify({ ...segment(0, 0, 0xffff), note: { a: null }, leaf: false, active: false })}}}`,
      ),
    );
    expect(formatLayout(known)).toMatchObject({
      x: [1],
      segments: { 0: { note: { a: null }, leaf: true, active: true, sealed: false, root: true, legacy: false } },
    });
  });
});

describe('initial boundaries in a stored layout', () => {
  it('a serialized layout omits the initial segment boundaries of the topic until one of the initial segments is pruned (C10 siblings)', () => {
    const created = createLayout({ segments: 3, nowMs });
    expect(created.base).toEqual([21845, 43690]);
    expect(formatLayout(created)).not.toHaveProperty('base');

    const merged = applyShape(created, shapeOf(createLayout({ nowMs })), { nowMs });
    expect(formatLayout(merged)).not.toHaveProperty('base');
    const pruned = pruneSegment(merged, 1);
    expect(formatLayout(pruned)).toMatchObject({ base: [21845, 43690] });
    expect(parseLayout(formatLayout(pruned)).base).toEqual([21845, 43690]);
  });

  it('parseLayout cannot derive the initial boundaries of a topic from its segments once an initial segment is pruned (C10 siblings)', () => {
    const created = createLayout({ segments: 6, nowMs });
    const merged = applyShape(created, shapeOf(createLayout({ nowMs })), { nowMs });
    for (const segmentId of [0, 2, 5]) {
      const record = formatLayout(pruneSegment(merged, segmentId));
      expect(record).toHaveProperty('base', created.base);
      expect(parseLayout({ ...record, base: undefined }).base).toBeUndefined();
    }
  });

  it('createLayout does not record the initial boundaries if the segment count is a power of two (C10 siblings)', () => {
    expect(createLayout({ segments: 4, nowMs })).not.toHaveProperty('base');
    expect(createLayout({ boundaries: [0x1234], nowMs })).not.toHaveProperty('base');
    expect(createLayout({ boundaries: [0x1234, 0x5678], nowMs }).base).toEqual([0x1234, 0x5678]);
  });
});
