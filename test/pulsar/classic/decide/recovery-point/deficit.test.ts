import { expect, it } from 'vitest';
import { isDeficitExplained } from '../../../../../src/pulsar/classic/decide/recovery-point/deficit.js';
import { at, message, Pair } from '../../pair.js';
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

it.each([
  ['markers are explained', { markerType: 12 }, undefined, true],
  ['markers do not hide a lost message', { markerType: 12 }, 700, false],
  ['messages are not explained', {}, undefined, false],
])('in a long backlog of the standby, acknowledged %s', (_, outer, lost, isExplained) => {
  const pair = new Pair();
  const acknowledged: [ReturnType<typeof at>, ReturnType<typeof at>][] = [];
  let copies = 0;
  for (let i = 0; i < 1_000; i++) {
    const entry = pair.lose(message(''));
    if (i !== lost) {
      pair.copy(entry);
      copies++;
    }
    for (let k = 0; k < 5; k++) pair.copy(pair.lose(message('', outer)));
    acknowledged.push([at(copies - 1), at(copies + 4)]);
    copies += 5;
  }
  const logs = { a: pair.a.log(), b: pair.b.log() };
  const standby = { ...sideOf('b', logs.b), acknowledged };
  expect(run(isDeficitExplained(sideOf('a', logs.a), first(6_000), standby), logs).result).toBe(isExplained);
});
