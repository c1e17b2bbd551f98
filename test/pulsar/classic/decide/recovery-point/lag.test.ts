import { describe, expect, it } from 'vitest';
import { ReplicatorMeter, stallReason } from '../../../../../src/pulsar/classic/decide/index.js';
import { PartitionMeter } from '../../../../../src/pulsar/classic/decide/recovery-point/partition-meter.js';
import { BEHIND_MS } from '../../../../../src/supervisor/core/health/index.js';
import { at, batch, Log, message } from '../../pair.js';
import { first, run } from './lists.js';

/** The numbers of entries that are stored, and that the replicator has passed, if there is one. */
type Look = readonly [stored: number, passed?: number];

const place = { topic: 't', from: 'a', to: 'b' };
const partition = ([stored, passed]: Look) => ({
  ledgers: stored === 0 ? [] : [at(stored - 1)],
  acknowledged: new Map(),
  replicated: new Map(passed === undefined ? [] : [['b', first(passed)]]),
});

describe('the messages that wait in a partition', () => {
  /** The entries are stored between two looks, at 1,000 and 2,000 ms. */
  function waiting(entries: readonly Uint8Array[]) {
    const log = new Log();
    for (const bytes of [message(''), ...entries]) log.append(bytes);
    const meter = new PartitionMeter('a', 'b');
    meter.add(partition([1, 1]), 1_000);
    meter.add(partition([log.entries.length, 1]), 2_000);
    return { meter, read: () => run(meter.read(), { a: log }).reads };
  }
  const from = (publishTimeMs: number) => message('', { publishTimeMs });
  const others = [message('', { replicatedFrom: 'c' }), message('', { replicateTo: ['a'] })];

  it.for<[string, Uint8Array[], number, number, number]>([
    ['are counted one by one in a batch', [from(1_500), batch(['x', 'y'])], 0, 3, 1_500],
    ['include those that name the destination', [message('', { replicateTo: ['b'] })], 0, 1, 2_000],
    ['leave out copies and restricted messages', others, 0, 0, Number.POSITIVE_INFINITY],
    ['leave out acknowledged ones', [from(1_200), from(1_700)], 2, 1, 1_700],
    ["are no older than the look before, whatever the producer's clock says", [from(5)], 0, 1, 1_000],
    ['are no younger than the look that has found them', [from(9_000)], 0, 1, 2_000],
  ])('%s', ([, entries, acknowledged, messages, oldestMs]) => {
    const { meter, read } = waiting(entries);
    read();
    expect(meter.amount(first(acknowledged))).toEqual({ messages, oldestMs, isEstimate: false });
  });

  it('are estimated from the size of a batch until they are read', () => {
    expect(waiting([from(0), from(0)]).meter.amount([], 10)).toEqual({
      messages: 20,
      oldestMs: 2_000,
      isEstimate: true,
    });
  });

  it('are estimated from a sample that is read once, and refilled as the replicator proceeds', () => {
    const { meter, read } = waiting(Array.from({ length: 300 }, () => batch(['x', 'y'])));
    expect([read(), read(), meter.amount([])]).toMatchObject([200, 0, { messages: 600, isEstimate: true }]);
    meter.add(partition([301, 151]), 3_000);
    expect([read(), meter.amount([])]).toMatchObject([100, { messages: 300, isEstimate: false }]);
  });

  it('are read again after a restore', () => {
    const { meter, read } = waiting([from(0), from(0), from(0)]);
    read();
    meter.add(partition([3, 1]), 3_000);
    expect([meter.isLate, meter.passedBefore, read()]).toEqual([false, [], 2]);
  });

  it('are still counted after the replicator is deleted, as an estimate', () => {
    const { meter, read } = waiting([from(1_500)]);
    read();
    meter.add(partition([2]), 3_000);
    expect(meter.amount([])).toEqual({ messages: 1, oldestMs: 1_500, isEstimate: true });
  });
});

describe('the lag of a direction', () => {
  /** Each look is `stepMs` after the one before. */
  function meterAfter(looks: readonly Look[], stepMs = 10_000): ReplicatorMeter {
    const meter = new ReplicatorMeter(place);
    for (const [i, look] of looks.entries()) meter.add(new Map([[0, partition(look)]]), (i + 1) * stepMs);
    return meter;
  }
  const looks = (text: string) => text.split(' ').map((one) => one.split('/').map(Number) as unknown as Look);

  it.for([
    ['has passed all', '5/5', 10_000, 'upToDate', 0, []],
    ['has new entries', '1/1 5/1', 10_000, 'upToDate', 0, []],
    ['is late, but not behind', '1/1 5/1 5/2', BEHIND_MS, 'upToDate', BEHIND_MS, []],
    ['is behind', '1/1 5/1 5/2', BEHIND_MS + 1, 'behind', BEHIND_MS + 1, []],
    ['has not moved for just under 25 s', '1/1 5/1 5/1', 24_999, undefined, 24_999, []],
    ['has not moved for 25 s', '1/1 5/1 5/1', 25_000, undefined, 25_000, ['replicatorStalled']],
    ['moves, a minute late', '1/1 5/1 5/2', 60_000, 'behind', 60_000, []],
    ['moves, over a minute late', '1/1 5/1 5/2', 60_001, 'behind', 60_001, ['lagging']],
    ['has caught up', '1/1 5/1 5/1 5/5', 60_000, 'upToDate', 0, []],
    ['is deleted', '1/1 1', 10_000, 'unknown', undefined, ['replicatorMissing']],
    ['is deleted, while messages wait', '1/1 5 5', 60_000, 'behind', 60_000, ['replicatorMissing']],
  ] as const)('with a replicator that %s', ([, text, stepMs, state, lagMs, codes]) => {
    const { lag, conditions } = meterAfter(looks(text), stepMs).judge(undefined);
    expect(lag).toMatchObject({ ...place, ...(state && { state }) });
    expect([lag?.lagMs, conditions.map(({ code }) => code)]).toEqual([lagMs, codes]);
  });

  it('is complete up to the look before the first waiting entry, and stays there without a replicator', () => {
    const completeMs = (text: string) => meterAfter(looks(text)).judge(undefined).lag?.completeBeforeMs;
    expect(['5/1', '1/1 5/5', '1/1 5/1 9/1', '1/1 5/1 9/5', '1/1 1'].map(completeMs)).toEqual([
      undefined,
      20_000,
      10_000,
      20_000,
      10_000,
    ]);
  });

  it('keeps what the destination lacked at the last look, with the most that one subscription has found dropped', () => {
    const dropped = [2, 6, 3].map((messages) => ({ messages, oldestMs: 0, isEstimate: false }));
    const last = { topic: 't', to: 'b', atMs: 20_000, completeBeforeMs: 10_000 };
    expect(meterAfter(looks('1/1 5/1')).lastKnown(dropped)).toEqual({ ...last, messages: 10, isEstimate: true });
    expect(meterAfter(looks('1/1 5/5')).lastKnown([])).toMatchObject({ messages: 0, isEstimate: false });
  });

  it('has no last figure unless each partition has had a replicator', () => {
    const partly = meterAfter([]);
    partly.add(new Map(looks('1/1 9').map(partition).entries()), 10_000);
    expect([meterAfter([]), partly].map((meter) => meter.lastKnown([]))).toEqual([undefined, undefined]);
  });

  it('is unknown after a failed reading, also before the first one', () => {
    for (const meter of [meterAfter([[1, 1]]), meterAfter([])])
      expect(meter.judge('down')).toMatchObject({
        lag: { state: 'unknown' },
        conditions: [{ code: 'lagUnknown', cause: 'down' }],
      });
  });

  it('is left out if it never had a replicator, unless there is a doubt or an expectation', () => {
    const meter = meterAfter([[5]]);
    expect(meter.judge('down')).toEqual({ conditions: [] });
    meter.doubt = 'hidden';
    expect(meter.judge(undefined).conditions).toMatchObject([{ code: 'lagUnknown', cause: 'hidden' }]);
    Object.assign(meter, { expectation: 'it has copies', policy: ['a', 'c'] });
    const { lag, conditions } = meter.judge(undefined);
    expect([lag?.state, lag?.backlog]).toEqual(['unknown', undefined]);
    expect(conditions).toMatchObject([
      {
        cause: 'it has copies. Its replication policy has only a, c',
        command: expect.arrayContaining(['verify', '--repair']),
        common: { cause: 'it has copies. Its replication policy has only a, c' },
      },
    ]);
    meter.add(new Map([[0, partition([5, 5])]]), 20_000);
    expect([meter.expectation, meter.policy, meter.doubt]).toEqual([undefined, undefined, undefined]);
  });

  it('stands still if an eviction moves the cursor of a replicator that is not connected', () => {
    const meter = meterAfter(looks('1/1 5/1 5/2'));
    const signs = { connectedTo: [], isQuotaFull: true, hasTransactions: false };
    meter.reason = stallReason(place, signs, signs);
    expect(meter.judge(undefined).conditions).toMatchObject([
      {
        code: 'replicatorStalled',
        cause: expect.stringMatching(
          /stands still: it is not connected, and the backlog quota on b is full. b lacks .*3/,
        ),
        remedy: expect.stringContaining('raise the quota on b'),
      },
    ]);
    meter.add(new Map([[0, partition([5, 5])]]), 40_000);
    expect(meter.reason).toBeUndefined();
  });

  it.for([
    ['5/1', '9/5', true],
    ['5/1', '9/4', false],
    ['5/5', '5', false],
    ['5', '9', true],
    ['5/5', '3/5', false],
    ['5/5', '0/5', true],
    ['5/5', '5/5 5/5', false],
  ] as const)('after the look %s, the partitions %s have caught up: %s', ([before, now, expected]) => {
    expect(meterAfter(looks(before)).isCaughtUpIn(new Map(looks(now).map(partition).entries()))).toBe(expected);
  });

  it('forgets a partition that is gone', () => {
    const meter = meterAfter([[1, 1]]);
    meter.add(new Map(looks('1/1 9/1').map(partition).entries()), 20_000);
    meter.add(new Map([[0, partition([1, 1])]]), 99_000);
    expect(meter.judge(undefined)).toMatchObject({ lag: { state: 'upToDate', backlog: 0 }, conditions: [] });
  });
});
