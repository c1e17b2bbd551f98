import { describe, expect, it } from 'vitest';
import { joinBuffers, parseEntry, restamp } from '../../../../../src/modules/entry/index.js';
import {
  addedLosses,
  copiesAtEnd,
  deficitOf,
  effectOf,
  findDropped,
  lossesOf,
  NO_LOSSES,
} from '../../../../../src/pulsar/classic/decide/index.js';
import { at, batch, message, NOW_MS, Pair } from '../../pair.js';
import { first, run, sideOf } from './lists.js';

/**
 * Each letter is an entry of `a`, a second after the one before. It is `c`opied, `l`ost, a lost `b`atch of two, or `r`estricted to
 * `a`. `T` is a copy from a third cluster that `b` has too, and `t` one that it lacks.
 */
function written(fates: string) {
  const pair = new Pair();
  for (const [i, fate] of [...fates].entries()) {
    const outer = { publishTimeMs: NOW_MS + 1_000 * i, ...(fate === 'r' && { replicateTo: ['a'] }) };
    const own = fate === 'b' ? batch(['x', 'y'], outer) : message('', outer);
    const isThird = fate === 't' || fate === 'T';
    const bytes = isThird ? joinBuffers(restamp(parseEntry(own), { replicatedFrom: 'c', sourcePosition: at(i) })) : own;
    const entry = pair.lose(bytes);
    if (fate === 'c') pair.copy(entry);
    if (fate === 'T') pair.b.log().append(bytes);
  }
  const logs = { a: pair.a.log(), b: pair.b.log() };
  const backlogs = ({ onA = 0, onB = 0, sent = fates.length }) => ({
    source: sideOf('a', logs.a, onA),
    standby: sideOf('b', logs.b, onB),
    sent: first(sent),
  });
  return { logs, backlogs };
}

function losses(fates: string, cursors = {}, later = cursors) {
  const { logs, backlogs } = written(fates);
  return lossesOf(run(findDropped(backlogs(cursors)), logs).result, backlogs(later));
}

describe('the messages that a failover would miss and skip', () => {
  it.for([
    ['none if all have a copy', 'ccc', {}, 0, 0, 0],
    ['the lost ones', 'clcl', {}, 2, 0, 2],
    ['each message of a lost batch', 'cbc', {}, 2, 0, 1],
    ['not those that the replicator has still to send', 'cll', { sent: 2 }, 1, 0, 1],
    ['not those that the source has acknowledged', 'llc', { onA: 1 }, 1, 0, 1],
    ['not those that are not meant for the standby', 'crc', {}, 0, 0, 1],
    ['those that only the standby has acknowledged', 'ccc', { onB: 2 }, 0, 2, 2],
    ['lost and acknowledged ones apart', 'clcc', { onB: 2 }, 1, 2, 3],
    ['not those that a third cluster may still send', 'Tt', {}, 0, 0, 1],
    ['those that a third cluster has left out', 'tT', {}, 1, 0, 1],
    ['those of a third cluster that only the standby has acknowledged', 'T', { onB: 1 }, 0, 1, 1],
    ['none without a backlog on the source', 'cc', { onA: 2 }, 0, 0, 0],
  ] as const)('are %s', ([, fates, cursors, missed, skipped, deficit]) => {
    const exactly = (messages: number) => ({ messages, isEstimate: false });
    expect(losses(fates, cursors)).toMatchObject({ missed: exactly(missed), skipped: exactly(skipped) });
    expect(deficitOf(written(fates).backlogs(cursors))).toBe(deficit);
  });

  it('lose the ones that the source acknowledges after the search, and have the age of the oldest', () => {
    expect(losses('lllc', {}, { onA: 1 })?.missed).toMatchObject({ messages: 2, oldestMs: NOW_MS + 1_000 });
  });

  it('are estimated if the backlog is too long to be read, and unknown if its beginning lacks nothing', () => {
    expect(losses('lc'.repeat(600))?.missed).toMatchObject({ messages: expect.closeTo(600), isEstimate: true });
    expect(losses(`${'c'.repeat(1_000)}l`)).toBeUndefined();
  });

  it.for([0, 700, 1_000, 4_321, 5_999])(
    'are none if entry %i of a long backlog is not meant for the standby',
    (index) => {
      const { logs, backlogs } = written(`${'c'.repeat(index)}r${'c'.repeat(5_999 - index)}`);
      const { result, reads } = run(findDropped(backlogs({})), logs);
      expect(lossesOf(result, backlogs({}))).toBe(NO_LOSSES);
      expect(reads).toBeLessThan(3_000);
    },
  );

  it.for([
    ['a lost one is next to it', `${'c'.repeat(1_500)}rl${'c'.repeat(500)}`],
    ['a lost one is far from it', `r${'c'.repeat(1_500)}l${'c'.repeat(500)}`],
    ['too many are to be read', `${'c'.repeat(1_000)}${`r${'c'.repeat(200)}`.repeat(30)}`],
    ['the standby has no copy among them', `${'c'.repeat(1_000)}${'r'.repeat(300)}`],
  ] as const)('stay unknown in a long backlog with an entry that is not meant for the standby, if %s', ([, fates]) => {
    expect(losses(fates)).toBeUndefined();
  });

  it('are found to be skipped far into the acknowledged entries of the standby', () => {
    expect(losses('c'.repeat(7_000), { onA: 3_500, onB: 7_000 })).toMatchObject({
      missed: { messages: 0 },
      skipped: { messages: 3_500, isEstimate: true },
    });
  });

  it('are unknown if the standby has too long a backlog before their place', () => {
    expect(losses('c'.repeat(3_010), { onA: 3_005 })).toBeUndefined();
  });
});

describe('the effect of a failover', () => {
  const amount = (messages: number, oldestMs = 400, isEstimate = false) => ({ messages, oldestMs, isEstimate });
  const some = { missed: amount(2, 300), skipped: amount(5) };

  it.for([
    ['has no figure if the losses are unknown and nothing waits', [], undefined, {}],
    ['has no skips if the losses are unknown', [amount(3)], undefined, { misses: 3, recoveryPointMs: 600 }],
    ['is 0 without losses', [], NO_LOSSES, { misses: 0, recoveryPointMs: 0, skips: 0 }],
    ['adds waiting and lost messages', [amount(3)], some, { misses: 5, recoveryPointMs: 700, skips: 5 }],
    ['has no recovery point if an age is unknown', [amount(3, Number.NaN)], some, { misses: 5, skips: 5 }],
    ['is an estimate if the misses are', [amount(1, Number.NaN, true)], undefined, { misses: 1, isEstimate: true }],
    [
      'is an estimate if the skips are',
      [],
      { ...some, skipped: amount(1.4, 0, true) },
      { misses: 2, recoveryPointMs: 700, skips: 1, isEstimate: true },
    ],
  ] as const)('%s', ([, waiting, found, expected]) => {
    expect(effectOf(waiting, found, 1_000)).toStrictEqual(expected);
  });

  it('has unknown losses if those of one partition are unknown', () => {
    expect([addedLosses(some, undefined), addedLosses(undefined, some)]).toEqual([undefined, undefined]);
    expect(addedLosses(some, some)).toEqual({ missed: amount(4, 300), skipped: amount(10) });
  });
});

it.for([
  ['llT', 'none'],
  ['lcT', 'current'],
  ['cl', 'outrun'],
] as const)('the copies at the end of the entries %s are "%s"', ([fates, expected]) => {
  const { logs } = written(fates);
  expect(run(copiesAtEnd(sideOf('a', logs.a), sideOf('b', logs.b)), logs).result).toBe(expected);
});

it('the end of the active cluster is not read while the standby has only copies', () => {
  const { logs } = written('c'.repeat(50));
  expect(run(copiesAtEnd(sideOf('b', logs.b), sideOf('a', logs.a)), logs)).toEqual({ result: 'none', reads: 20 });
});
