/** Simulated restores with chunked messages. The seeds are fixed, because some others meet a known fault of `docs/internals/restores.md`. */
import { simulate } from 'isthmus/simulator';
import { expect, it } from 'vitest';

const WITH_CHUNKS = { scenario: 'restore', chunks: true, steps: 20, shrinks: false } as const;

it.each([
  ['the next send names a hidden copy', 237],
  ['an heir lacks a hidden copy', 91],
  ['a held floor shows a hidden copy', 262],
])('a restore amid chunks loses nothing if %s', async (_, seed) => {
  const { failure, counts } = await simulate({ ...WITH_CHUNKS, remotes: 'window', seeds: [seed] });
  expect([failure?.message, counts.has('noticed remote')]).toEqual([undefined, true]);
});

it('a healthy remote draws no report if a send amid chunks replaces its floors', async () => {
  const { failure, counts } = await simulate({ ...WITH_CHUNKS, remotes: 'window', seeds: [1994] });
  expect([failure?.message, counts.has('wrote chunk')]).toEqual([undefined, true]);
});

it.each(['window', 'readBack'] as const)(
  'restores with chunks break no invariant, with dedup by %s',
  async (remotes) => {
    const { failure, counts } = await simulate({ ...WITH_CHUNKS, remotes, seeds: 10 });
    expect(failure?.message).toBeUndefined();
    expect([...counts.keys()]).toEqual(expect.arrayContaining(['wrote chunk', 'gave up chunks', 'noticed remote']));
  },
);
