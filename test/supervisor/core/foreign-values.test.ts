/** The five modules refuse the values of another system, such as those of a larger ring, with the value and the rule. */
import { IsthmusError, joinBuffers, writeEntry } from 'isthmus/core';
import { comparePositions, DedupWindow, type Offer, producerKey } from 'isthmus/dedup-keys';
import { checkFit, choosePath, parseEntry, restamp } from 'isthmus/fit-checks';
import { isAtLeastAsFine, joinShapes } from 'isthmus/join-lattice';
import { type NextShapeInput, NO_MARKS, nextShape, siblingBoundaries } from 'isthmus/merge-rule';
import { planParts, rebatch } from 'isthmus/re-batcher';
import { expect, it } from 'vitest';

/** A value that the types forbid, as a program in JavaScript can pass it. */
const untyped = (value: unknown) => value as never;

const ALL = { start: 0, end: 0xffff };
const WIDE = { start: 0, end: 2 ** 32 - 1 };
const shapeUpTo = (end: number, entryBucketSplits: number[] = []) => ({
  cells: [{ range: { start: 0, end }, entryBucketSplits }],
});
const whole = shapeUpTo(0xffff);
const remoteOf = ({ cells }: typeof whole) => ({
  cluster: 'west',
  active: cells.map((cell) => ({ ...cell, segmentId: 0 })),
});
const remote = remoteOf(whole);
const twice = [0, 0x8000].map((start) => ({
  segmentId: 0,
  range: { start, end: start + 0x7fff },
  entryBucketSplits: [],
}));

const messages = ['a', 'b'].map((partitionKey) => ({ partitionKey, payload: new Uint8Array(1) }));
const batch = parseEntry(joinBuffers(writeEntry(messages, { producerName: 'app', publishTimeMs: 0 })));
const source = { segmentId: 0, range: ALL, legacy: false };
const stamp = { replicatedFrom: 'east', sourcePosition: '7:3' };
const options = { stamp, codecs: {}, maxEntryBytes: 1e6 };

const position = { ledgerId: 7n, entryId: 1n };
const offer = (given: Partial<Offer>) => () =>
  new DedupWindow().offer('a', { position, previous: undefined, ...given });
const next = (given: Partial<NextShapeInput>) => () =>
  nextShape({ local: whole, localMarks: NO_MARKS, peers: [], unheard: [], foldLimit: 64, ...given });
const plan = (segmentHash: unknown, bucketHash: unknown) => () =>
  planParts([untyped({ segmentHash, bucketHash })], ALL, remote);
const twoMarks = [ALL, ALL].map((range) => ({ range, boundaries: [1] }));

it.each<[string, () => unknown, RegExp]>([
  ['joinShapes: a ring of 32 bits', () => joinShapes(whole, shapeUpTo(WIDE.end)), /4294967295.*<= 0xFFFF/],
  ['joinShapes: 16,384 slots', () => joinShapes(shapeUpTo(16_383), whole), /before 16384, not before 65536/],
  ['joinShapes: a third shape', () => joinShapes(whole, whole, shapeUpTo(5)), /before 6, not before 65536/],
  ['joinShapes: unordered buckets', () => joinShapes(whole, shapeUpTo(0xffff, [9, 8])), /8 after 9.*ascending/],
  ['joinShapes: no shape', () => joinShapes(whole, untyped(undefined)), /undefined.*array of cells/],
  ['isAtLeastAsFine: a bucket of 17 bits', () => isAtLeastAsFine(whole, shapeUpTo(0xffff, [65_536])), /65536.*0xFFFF/],
  ['siblingBoundaries: 16,384 slots', () => siblingBoundaries(shapeUpTo(16_383)), /before 16384/],
  ['siblingBoundaries: a base of 32 bits', () => siblingBoundaries(whole, [2 ** 31]), /base holds 2147483648/],
  ['nextShape: 16,384 slots', next({ local: shapeUpTo(16_383) }), /this cluster: cells end before 16384/],
  [
    'nextShape: the ring of a peer',
    next({ peers: [{ cluster: 'west', shape: shapeUpTo(WIDE.end) }] }),
    /peer west.*0xFFFF/,
  ],
  ['nextShape: an unordered base', next({ base: [2, 1] }), /base holds 1 after 2/],
  [
    'nextShape: unordered marks',
    next({ localMarks: { segments: [2, 1], buckets: [] } }),
    /marks of segments holds 1 after 2/,
  ],
  ['nextShape: marks that overlap', next({ localMarks: { segments: [], buckets: twoMarks } }), /without overlap/],
  ['nextShape: no segment limit', next({ foldLimit: untyped(undefined) }), /foldLimit is undefined.*0 or more/],
  ['nextShape: a negative bucket limit', next({ bucketLimit: -1 }), /bucketLimit is -1.*0 or more/],
  ['checkFit: a source range of 32 bits', () => checkFit(WIDE, remote), /source range.*4294967295.*0xFFFF/],
  ['checkFit: a stamp of 32 bits', () => checkFit(ALL, remote, { min: 0, max: 2 ** 20 }), /1048576.*0xFFFF/],
  ['checkFit: a reversed stamp', () => checkFit(ALL, remote, { min: 2, max: 1 }), /min <= max/],
  [
    'checkFit: a remote of 32 bits',
    () => checkFit(ALL, remoteOf(shapeUpTo(WIDE.end))),
    /"west": active\[0\].range.*0xFFFF/,
  ],
  ['checkFit: a remote of 16,384 slots', () => checkFit(ALL, remoteOf(shapeUpTo(16_383))), /16383.*0\.\.65535/],
  ['checkFit: unordered buckets', () => checkFit(ALL, remoteOf(shapeUpTo(0xffff, [9, 8]))), /8 after 9/],
  ['checkFit: two segments with one id', () => checkFit(ALL, { cluster: 'west', active: twice }), /id 0.*of its own/],
  ['checkFit: a shape as the remote', () => checkFit(ALL, untyped(whole)), /list of `active` segments/],
  [
    'choosePath: a source range of 32 bits',
    () => choosePath(batch, { ...source, range: WIDE }, remote),
    /source range/,
  ],
  ['choosePath: a negative TTL', () => choosePath(batch, source, remote, { ttlMs: -1, nowMs: 0 }), /ttlMs is -1/],
  ['restamp: a bucket hash of 32 bits', () => restamp(batch, { ...stamp, bucketHash: 2 ** 20 }), /1048576.*0\.\.65535/],
  ['planParts: a segment hash of 32 bits', plan(2 ** 31, 0), /messages\[0\].segmentHash is 2147483648.*0\.\.65535/],
  ['planParts: a negative hash', plan(-1, 0), /segmentHash is -1/],
  ['planParts: a bigint hash', plan(0, 1n), /bucketHash is "1n"/],
  ['planParts: no bucket hash', plan(0, undefined), /bucketHash is undefined/],
  ['planParts: no list', () => planParts(untyped(new Set()), ALL, remote), /must be an array/],
  ['planParts: a source range of 32 bits', () => planParts([], WIDE, remote), /source range/],
  [
    'rebatch: a stored range of 32 bits',
    () => rebatch(batch, source, remote, { ...options, done: [{ range: WIDE, buckets: ALL }] }),
    /done\[0\].*0xFFFF/,
  ],
  ['offer: a position as text', offer({ position: untyped('7:1') }), /"7:1".*bigint; parseSourcePosition/],
  ['offer: ids as numbers', offer({ position: untyped({ ledgerId: 7, entryId: 1 }) }), /must be bigint/],
  ['offer: an id of 64 bits', offer({ position: { ...position, entryId: 2n ** 63n } }), /0\.\.2\^63-1/],
  ['offer: a part of 17 bits', offer({ position: { ...position, part: 70_000 } }), /70000.*0\.\.0xFFFF/],
  ['offer: a negative `previous`', offer({ previous: { ...position, entryId: -1n } }), /-1n.*0\.\.2\^63-1/],
  ['offer: `completeTo` as text', offer({ completeTo: untyped('7:0') }), /"7:0".*bigint/],
  ['offer: a hash of 32 bits', offer({ lowestHash: 2 ** 20 }), /lowestHash is 1048576.*0\.\.65535/],
  ['offer: a source range of 32 bits', offer({ sourceRange: WIDE }), /sourceRange.*0xFFFF/],
  ['offer: a signed checksum', offer({ checksum: -5 }), /checksum is -5/],
  [
    'offer: a number as the producer',
    () => new DedupWindow().offer(untyped(5), { position, previous: undefined }),
    /producer is 5/,
  ],
  [
    'inherit: a range of 32 bits',
    () => DedupWindow.inherit([{ window: new DedupWindow(), range: WIDE }]),
    /parent.*0xFFFF/,
  ],
  ['comparePositions: a text first', () => comparePositions(untyped('7:1'), position), /"7:1".*bigint/],
  ['comparePositions: a text second', () => comparePositions(position, untyped('7:2')), /"7:2".*bigint/],
  ['producerKey: the name of a shard', () => producerKey('east', untyped('shard-1')), /"shard-1".*segmentId/],
  ['producerKey: no creation time', () => producerKey('east', untyped({ segmentId: 1 })), /createdAtMs/],
])('%s is refused with the rule', (_, call, rule) => {
  expect(call).toThrow(IsthmusError);
  expect(call).toThrow(rule);
});
