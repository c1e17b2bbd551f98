/** Implementations of `checkFit` and `planParts` that each break one law. */
import { checkFit, type RemoteSegments } from 'isthmus/fit-checks';
import { planParts } from 'isthmus/re-batcher';
import { testFitChecks, testReBatcher } from 'isthmus/testing';
import type { Suite, Wrong } from './wrong-modules.js';

const fitting =
  (wrong: typeof checkFit): Suite =>
  (test) =>
    testFitChecks({ checkFit: wrong }, test);
const plan =
  (wrong: typeof planParts): Suite =>
  (test) =>
    testReBatcher({ planParts: wrong }, test);
const withoutBuckets = (remote: RemoteSegments) => ({
  ...remote,
  active: remote.active.map((segment) => ({ ...segment, entryBucketSplits: [] })),
});

export const WRONG_FOR_ANY_FORMAT: readonly Wrong[] = [
  [
    'takes the end of the source range as exclusive',
    'pass only into the segment and bucket',
    fitting(({ start, end }, ...rest) => checkFit({ start, end: Math.max(start, end - 1) }, ...rest)),
  ],
  [
    'answers with the index of a segment',
    'pass only into the segment and bucket',
    fitting((range, remote, stamp) =>
      checkFit(range, { ...remote, active: remote.active.map((one, segmentId) => ({ ...one, segmentId })) }, stamp),
    ),
  ],
  ['ignores the stamp', 'names the failed check', fitting((range, remote) => checkFit(range, remote))],
  [
    'takes a missing stamp for the hash 0',
    'without a stamp',
    fitting((range, remote, stamp = { min: 0, max: 0 }) => checkFit(range, remote, stamp)),
  ],

  [
    'loses its last message',
    'exactly one part',
    plan((messages, ...rest) => planParts(messages.slice(0, -1), ...rest)),
  ],
  [
    'ignores buckets',
    'one part for each',
    plan((messages, range, remote, options) => planParts(messages, range, withoutBuckets(remote), options)),
  ],
  [
    'sends messages without a key to hash 0',
    'one part for each',
    plan((messages, ...rest) =>
      planParts(
        messages.map((one) => ({ ...one, segmentHash: one.segmentHash ?? 0 })),
        ...rest,
      ),
    ),
  ],
  ['reverses the batch', 'keeps the order', plan((messages, ...rest) => planParts(messages.toReversed(), ...rest))],
  [
    'counts its parts from 0',
    'the index and hashes',
    plan((...args) => planParts(...args).map((one, part) => ({ ...one, part }))),
  ],
  ['ignores the size limit', 'too large', plan((messages, range, remote) => planParts(messages, range, remote))],
  ['ignores stored parts', 'stored parts', plan((messages, range, remote) => planParts(messages, range, remote))],
];
