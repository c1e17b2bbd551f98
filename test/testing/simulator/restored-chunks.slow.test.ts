/** Simulated restores with chunked messages. */

import { expect, it } from 'vitest';
import { KNOWN_FAULTS, type KnownFault } from './restores/known-faults.js';
import { simulate } from './simulate.js';

const WITH_CHUNKS = { scenario: 'restore', chunks: true, steps: 20, shrinks: false } as const;

it.each([
  ['the next send names a hidden copy', 237],
  ['an heir lacks a hidden copy', 91],
])('a restore amid chunks loses nothing if %s', async (_, seed) => {
  const { failure, counts } = await simulate({ ...WITH_CHUNKS, remotes: 'window', seeds: [seed] });
  expect([failure?.message, counts.has('noticed remote')]).toEqual([undefined, true]);
});

it.each([
  ['the report of a pruned segment that a restore has brought back', 1661],
  ['the known loss of a pruned segment that a restore has brought back', 3106],
  ['a chunked message that is given up again after a restore', 1901],
])('the judge knows %s', async (_, seed) => {
  const { failure } = await simulate({ ...WITH_CHUNKS, steps: 60, remotes: 'window', seeds: [seed] });
  expect(failure?.message).toBeUndefined();
});

it.each(['window', 'readBack'] as const)(
  'restores with chunks break no invariant, with dedup by %s',
  async (remotes) => {
    const { failure, counts } = await simulate({ ...WITH_CHUNKS, remotes, seeds: 10 });
    expect(failure?.message).toBeUndefined();
    expect([...counts.keys()]).toEqual(expect.arrayContaining(['wrote chunk', 'gave up chunks', 'noticed remote']));
  },
);

// Any change in the timing of calls gives a seed another course. If a seed stops showing its fault, find another, or remove the fault.
// To run one: npm run simulate -- --scenario restore --chunks --seeds 1 --remotes KIND --first SEED
it.each<[KnownFault, 'window' | 'readBack', number]>([
  ['hidden', 'window', 575],
  ['underEarlierName', 'window', 11],
  ['looksRestored', 'window', 647],
  ['earlyPruning', 'window', 487],
  ['unmovedCursor', 'readBack', 1_620_112],
])('a run counts the known fault %s, and does not fail', async (fault, remotes, seed) => {
  const { failure, counts } = await simulate({ ...WITH_CHUNKS, steps: 60, remotes, seeds: [seed] });
  expect([failure?.message, counts.get(KNOWN_FAULTS[fault])]).toEqual([undefined, 1]);
});
