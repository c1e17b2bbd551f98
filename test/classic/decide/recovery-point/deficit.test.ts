import { expect, it } from 'vitest';
import { isDeficitExplained } from '../../../../src/classic/decide/recovery-point/deficit.js';
import { message, Pair } from '../../pair.js';
import { first, run, sideOf } from './lists.js';

/** `a` has 1,000 entries. Those at the places `local` are kept from `b`, and those at `lost` have no copy either. */
function examined(local: readonly number[], lost: readonly number[] = [], acknowledged = 0) {
  const pair = new Pair();
  for (let i = 0; i < 1_000; i++) {
    const entry = pair.lose(message('', local.includes(i) ? { replicateTo: ['a'] } : {}));
    if (!local.includes(i) && !lost.includes(i)) pair.copy(entry);
  }
  const logs = { a: pair.a.log(), b: pair.b.log() };
  return run(isDeficitExplained(sideOf('a', logs.a), first(1_000), sideOf('b', logs.b, acknowledged)), logs);
}

it('backlogs of the same size are not read', () => {
  expect(examined([])).toEqual({ result: true, reads: 0 });
});

it.for([[[0]], [[500]], [[501]], [[999]], [[3, 4, 5, 600, 990]]])(
  'local entries at the places %j explain the deficit, unless another entry is lost',
  ([local = []]) => {
    expect(examined(local).result).toBe(true);
    for (const lost of [1, 499, 502, 998]) expect(examined(local, [lost]).result, `${lost}`).toBe(false);
  },
);

it('one local entry is found by halving, and only its part of the source is read', () => {
  expect(examined([700]).reads).toBeLessThan(500);
});

it('entries that only the standby has acknowledged are not explained', () => {
  expect(examined([700], [], 1).result).toBe(false);
});
