/** An ordinary mistake with one of the five modules gives the right result, or an `IsthmusError`. */
import { writeEntry } from 'isthmus/core';
import * as dedupKeys from 'isthmus/dedup-keys';
import * as fitChecks from 'isthmus/fit-checks';
import * as joinLattice from 'isthmus/join-lattice';
import * as mergeRule from 'isthmus/merge-rule';
import * as reBatcher from 'isthmus/re-batcher';
import { describe, expect, it } from 'vitest';
import { errorOf } from './error-of.js';

const all = { ...dedupKeys, ...fitChecks, ...joinLattice, ...mergeRule, ...reBatcher };
const { DedupWindow, IsthmusError, NO_MARKS, parseSourcePosition: at } = all;
const untyped = (value: unknown) => value as never;

const ALL = { start: 0, end: 0xffff };
const cell = (segmentId: number, start: number, end: number) => ({
  segmentId,
  range: { start, end },
  entryBucketSplits: [] as number[],
});
const remote = { cluster: 'west', active: [cell(1, 0, 0x7fff), cell(2, 0x8000, 0xffff)] };
const shape = { cells: remote.active };
const source = { segmentId: 0, range: ALL, legacy: false };
const messages = ['anna', 'lena'].map((partitionKey) => ({ partitionKey, payload: new Uint8Array(1) }));
const buffers = writeEntry(messages, { producerName: 'app', publishTimeMs: 0 });
const entry = all.parseEntry(all.joinBuffers(buffers));
const stamp = { replicatedFrom: 'east', sourcePosition: '7:3' };
const rebatching = { stamp, codecs: {}, maxEntryBytes: 1e6 };
const done = [{ range: ALL, buckets: { start: 0, end: 9 } }];
const hashes = [{ segmentHash: 1, bucketHash: 99 }];
const cold = { segments: [0x8000], buckets: [] };
const merging = { local: shape, localMarks: cold, peers: [{ cluster: 'west', shape }], unheard: [], foldLimit: 64 };

function accepted(window: dedupKeys.DedupWindow, position: string, more: Partial<dedupKeys.Offer> = {}) {
  return window.offer('p', { position: at(position), previous: undefined, ...more }) as dedupKeys.Acceptance;
}

function windowAt(position: string) {
  const window = new DedupWindow();
  accepted(window, position).commit();
  return window;
}

/** Changes each number and empties each list in a value. */
function scramble(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, field] of Object.entries(value)) {
    scramble(field);
    if (typeof field === 'bigint') Reflect.set(value, key, field + 1n);
    if (typeof field === 'number') Reflect.set(value, key, field ^ 1);
  }
  if (Array.isArray(value)) value.length = 0;
}

describe('a dedup window', () => {
  it('restore copies a window that it gets in place of a snapshot', () => {
    expect(DedupWindow.restore(windowAt('0:5')).watermark('p')).toEqual(at('0:5'));
  });

  it('a window of another copy of the package can be a parent', () => {
    const window = untyped({ snapshot: () => ({ producers: { p: '0:5' } }) });
    expect(DedupWindow.inherit([{ window, range: ALL }]).watermark('p')).toEqual(at('0:5'));
  });

  it('a window hands on the very object of its watermark, so programs can compare both by identity', () => {
    const window = windowAt('0:5');
    expect(window.handedOn('p')).toBe(window.watermark('p'));
  });

  it('JSON.stringify writes the snapshot of a window', () => {
    expect(JSON.stringify(windowAt('0:5'))).toBe('{"producers":{"p":"0:5"}}');
  });

  it.each([[[0, 1]], [[1, 0]], [[0, 1, 1, 0]]])('commits in the order %j leave the highest watermark', (order) => {
    const window = new DedupWindow();
    const answers = [accepted(window, '0:1'), accepted(window, '0:2')];
    for (const i of order) answers[i]?.commit();
    expect(window.watermark('p')).toEqual(at('0:2'));
  });

  it.each(['0:1', '0:1:9'])('the commit of a batch is refused if %s was committed after its offer', (other) => {
    const window = new DedupWindow();
    const whole = accepted(window, '0:1');
    accepted(window, other).commit();
    expect(errorOf(() => whole.commit()).message).toMatch(/0:1 of p was accepted twice/);
    expect(window.watermark('p')).toEqual(at(other));
  });

  it('changes to its arguments and results do not change a window', () => {
    const parent = new DedupWindow();
    const offer = { position: at('0:5'), completeTo: at('0:2'), incomplete: [at('0:3')], sourceRange: { ...ALL } };
    accepted(parent, '0:5', offer).commit();
    const range = { start: 0, end: 0x7fff };
    const child = DedupWindow.inherit([{ window: parent, range }]);
    const before = JSON.stringify([parent, child]);
    const results = [parent, child].flatMap((one) => [
      one.watermark('p'),
      one.handedOn('p'),
      one.floors('p'),
      one.snapshot(),
    ]);
    expect(child.floors('p')).toHaveLength(1);
    for (const value of [offer, range, ...results]) {
      scramble(value);
      expect(JSON.stringify([parent, child])).toBe(before);
    }
  });
});

describe('a layout that the host changes in place', () => {
  type Cell = ReturnType<typeof cell>;
  const single = all.parseEntry(
    all.joinBuffers(writeEntry(messages.slice(1), { producerName: 'app', publishTimeMs: 0 })),
  );
  const spread = [0x9000, 0xffff].flatMap((segmentHash) =>
    [1, 0x9000].map((bucketHash) => ({ segmentHash, bucketHash })),
  );
  const CALLS = [
    (layout: typeof remote) => all.checkFit({ start: 0xc000, end: 0xffff }, layout),
    (layout: typeof remote) => all.planParts(spread, ALL, layout),
    (layout: typeof remote) => all.choosePath(single, source, layout),
    (layout: typeof remote) => all.rebatch(entry, source, layout, rebatching),
  ];

  it.each<[string, (active: [Cell, Cell, Cell]) => unknown]>([
    ['a replaced segment', (active) => active.splice(2, 1, cell(9, 0xc000, 0xffff))],
    ['a new bucket', (active) => active[1].entryBucketSplits.push(0x8000)],
    [
      'a moved boundary',
      (active) => [Object.assign(active[1].range, { end: 0x8fff }), Object.assign(active[2].range, { start: 0x9000 })],
    ],
  ])('after %s, each result equals that of a new layout object', (_, change) => {
    for (const call of CALLS) {
      const active: [Cell, Cell, Cell] = [cell(1, 0, 0x7fff), cell(2, 0x8000, 0xbfff), cell(3, 0xc000, 0xffff)];
      const layout = { cluster: 'west', active };
      call(layout);
      change(active);
      expect(call(layout)).toEqual(call(structuredClone(layout)));
    }
  });
});

it('peers that are given as an iterator still prevent a merge', () => {
  expect(all.nextShape({ ...merging, peers: untyped(merging.peers.values()) }).removed).toEqual([]);
});

it('no host can add a mark to NO_MARKS, which stands for each peer without marks', () => {
  expect([NO_MARKS.segments, NO_MARKS.buckets].map(Object.isFrozen)).toEqual([true, true]);
});

it.each<[string, () => unknown, RegExp]>([
  ['a cloned window', () => DedupWindow.restore(structuredClone(windowAt('0:5'))), /snapshot\(\)/],
  ['a map of producers', () => DedupWindow.restore({ producers: new Map([['p', '0:5']]) }), /snapshot\(\)/],
  [
    'a snapshot as a window',
    () => DedupWindow.inherit([{ range: ALL, window: untyped({ producers: {} }) }]),
    /restore/,
  ],
  ['a segment as a producer', () => windowAt('0:5').floors(untyped(source)), /as from producerKey/],
  [
    'a part index beside the position',
    () => accepted(new DedupWindow(), '0:1', untyped({ part: 9, lowestHash: 1 })),
    /position\.part/,
  ],
  [
    'a part index as text',
    () => all.comparePositions(at('0:1:9'), untyped({ ...at('0:1'), part: '9' })),
    /the part must be/,
  ],
  ['a missing cluster', () => all.producerKey(untyped(undefined), 1), /source cluster is undefined/],
  ['the segment id NaN', () => all.producerKey('east', { segmentId: Number.NaN, createdAtMs: 1 }), /segmentId/],
  ['a key as a hash', () => all.segmentHash(untyped('anna')), /"anna".*hashKey/],
  ['a missing hash', () => all.bucketHash(untyped(undefined)), /undefined.*hashKey/],
  ['a list of texts as a key', () => all.hashKey(untyped(['shop', 'anna'])), /a text or a Uint8Array/],
  ['two missing shapes', () => all.equalShapes(untyped(undefined), untyped(undefined)), /array of cells/],
  ['rectangles as the options', () => all.planParts(hashes, ALL, remote, untyped(done)), /options is \[/],
  [
    'a set of rectangles',
    () => all.choosePath(entry, source, remote, { done: untyped(new Set(done)) }),
    /done is of the type Set/,
  ],
  ['a clock as the time', () => all.choosePath(entry, source, remote, { ttlMs: 1, nowMs: untyped(Date.now) }), /nowMs/],
  [
    'a set of unheard clusters',
    () => all.nextShape({ ...merging, unheard: untyped(new Set()) }),
    /unheard is of the type Set/,
  ],
  ['the limit null', () => all.nextShape({ ...merging, foldLimit: untyped(null) }), /foldLimit is null/],
])('%s is refused', (_, call, message) => {
  expect(errorOf(call).message).toMatch(message);
});

describe('values of a wrong type', () => {
  const offer = {
    position: at('7:3'),
    previous: at('7:2'),
    completeTo: at('7:0'),
    incomplete: [at('7:1')],
    sourceRange: ALL,
  };
  const methods = {
    offer: (producer: string, given: dedupKeys.Offer) => new DedupWindow().offer(producer, given),
    restore: DedupWindow.restore,
    inherit: DedupWindow.inherit,
  };
  const VALID_CALLS: Record<string, unknown[]> = {
    bucketHash: [1],
    checkFit: [ALL, remote, { min: 0, max: 9 }],
    choosePath: [entry, source, remote, { done, ttlMs: 9, nowMs: 1, remoteNames: ['west'] }],
    comparePositions: [at('7:3'), at('7:3:1')],
    equalShapes: [shape, structuredClone(shape)],
    formatOffer: [offer],
    formatShape: [shape],
    formatSourcePosition: [at('7:3')],
    hashKey: ['anna'],
    inherit: [[{ range: ALL, window: windowAt('7:3') }]],
    inspectBatch: [entry, source, remote, { codecs: {}, limits: {} }],
    isAtLeastAsFine: [shape, shape],
    joinBuffers: [buffers],
    joinShapes: [shape, shape],
    nextShape: [merging],
    offer: ['p', offer],
    parseEntry: [entry.bytes],
    parseOffer: [all.formatOffer(offer)],
    parseShape: [shape],
    parseSourcePosition: ['7:3'],
    planParts: [hashes, ALL, remote, { done, isTooLarge: () => false }],
    producerKey: ['east', { segmentId: 1, createdAtMs: 1 }],
    rebatch: [entry, source, remote, { ...rebatching, done, only: new Set([0]) }],
    restamp: [entry, { ...stamp, schemaVersion: new Uint8Array(1) }],
    restore: [{ producers: { p: '7:3' }, floors: { p: [{ range: ALL, watermark: '7:5' }] } }],
    segmentHash: [1],
    shapeOf: [remote],
    siblingBoundaries: [shape, []],
  };
  const WRONG = [undefined, null, 'text', 7, [], {}, new Map()];

  /** Each copy of the value in which one field, at any depth, is replaced. */
  function* spoiled(value: unknown): Generator<[string, unknown]> {
    if (!Array.isArray(value) && value?.constructor !== Object) return;
    for (const [key, field] of Object.entries(value as object)) {
      const replacements = WRONG.map((wrong): [string, unknown] => [` = ${JSON.stringify(wrong)}`, wrong]);
      for (const [path, wrong] of [...replacements, ...spoiled(field)]) {
        yield [`.${key}${path}`, Object.assign(Array.isArray(value) ? [] : {}, value, { [key]: wrong })];
      }
    }
  }

  const functions = Object.entries({ ...all, ...methods }).filter(([name]) => /^[a-z]/.test(name));
  it.each(functions)('%s throws no other error than an IsthmusError', (name, exported) => {
    const call = (args: unknown) => (exported as (...args: unknown[]) => unknown)(...(args as unknown[]));
    call(VALID_CALLS[name]);
    const crashes: string[] = [];
    for (const [path, args] of spoiled(VALID_CALLS[name])) {
      try {
        call(args);
      } catch (error) {
        if (!(error instanceof IsthmusError)) crashes.push(`${path}: ${error}`);
      }
    }
    expect(crashes).toEqual([]);
  });
});
