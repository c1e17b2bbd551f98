import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplicatorMeter } from '../../../../../src/pulsar/classic/decide/recovery-point/replicator-meter.js';
import { stallReason } from '../../../../../src/pulsar/classic/decide/recovery-point/stall-reason.js';

const place = { topic: 't', from: 'a', to: 'b' };
const at = (count: number) => ({ ledgerId: 1n, entryId: BigInt(count - 1) });
const partition = (stored: number, passed?: number) => ({
  ledgers: [at(stored)],
  acknowledged: new Map(),
  replicated: new Map(passed === undefined ? [] : [['b', [[undefined, at(passed)] as const]]]),
});

it("the lag of Pulsar's replicator is never below the time for which an entry was seen waiting, and nothing waits from before its complete time", async () => {
  const looks = fc.array(fc.record({ written: fc.nat(5), sent: fc.nat(2) }), { maxLength: 200, size: 'max' });
  const property = fc.property(looks, (all) => {
    const meter = new ReplicatorMeter(place);
    const seenAtMs = [0];
    let passed = 1;
    meter.add(new Map([[0, partition(1, 1)]]), 1);
    for (const [i, { written, sent }] of all.entries()) {
      const nowMs = (i + 1) * 15_000;
      seenAtMs.push(...Array(written).fill(nowMs));
      passed = Math.min(seenAtMs.length, passed + sent);
      meter.add(new Map([[0, partition(seenAtMs.length, passed)]]), nowMs);
      const { lag } = meter.judge(undefined);
      expect(lag?.backlog).toBe(seenAtMs.length - passed);
      expect(lag?.lagMs).toBeGreaterThanOrEqual(nowMs - (seenAtMs[passed] ?? nowMs));
      expect(lag?.completeBeforeMs).toBeLessThan(seenAtMs[passed] ?? nowMs + 1);
    }
  });
  await fc.assert(property, { numRuns: 15 });
});

it.for([
  ['has no replicator', () => partition(9), 'unknown', 'replicatorMissing: a has no replicator to b in partition 1'],
  [
    'stands still',
    () => partition(9, 2),
    'behind',
    "replicatorStalled: Pulsar's replicator stands still in partition 1",
  ],
  ['is slow', (look: number) => partition(99, look), 'behind', 'lagging: '],
] as const)('a healthy partition does not hide one that %s', ([, second, state, cause]) => {
  const meter = new ReplicatorMeter(place);
  for (let look = 1; look <= 6; look++)
    meter.add(new Map([partition(look, look), second(look)].entries()), look * 15_000);
  const { lag, conditions } = meter.judge(undefined);
  expect([lag?.state, ...conditions.map((one) => `${one.code}: ${one.cause}`)]).toEqual([
    state,
    expect.stringContaining(cause),
  ]);
});

it('a backlog of unknown age is not up to date', () => {
  const meter = new ReplicatorMeter(place);
  meter.add(new Map([[0, partition(9, 2)]]), 15_000);
  expect(meter.judge(undefined).lag?.state).toBe('unknown');
});

const idle = { connectedTo: [], isQuotaFull: false, hasTransactions: false };
it.for([
  ['it is not connected', idle, idle],
  ['it is not connected, and b does not answer (503)', idle, '503'],
  ['it is not connected, and b lacks the topic or that partition', idle, undefined],
  ['it is connected, and a has an open transaction', { ...idle, connectedTo: ['b'], hasTransactions: true }, idle],
  ['it is connected, but nothing is confirmed', { ...idle, connectedTo: ['b'] }, { ...idle, isQuotaFull: true }],
] as const)('the statistics can explain a stall with "%s"', ([cause, source, destination]) => {
  expect(stallReason(place, source, destination).cause).toBe(cause);
});
