import type { ForwardingReport } from 'isthmus/forwarding';
import { expect, it } from 'vitest';
import { OpenTransaction } from '../../../src/forwarding/kafka/decide/open-transaction.js';
import { formerTopicIds, unreadText } from '../../../src/forwarding/kafka/decide/orphans.js';
import { positionAt } from '../../../src/forwarding/kafka/decide/positions.js';
import { inOffsets, Repetitions, statusOf } from '../../../src/forwarding/kafka/decide/reports.js';
import { Reporter } from '../../../src/forwarding/kafka/reporter.js';
import { ID, SOURCE } from './sample.js';

const after = positionAt(2, 3_999n);
const upTo = positionAt(2, 4_999n);
const reportOf = (code: ForwardingReport['code'], facts = {}): ForwardingReport =>
  Object.assign(new Error(`forwarding "${SOURCE}": ${after} to ${upTo}`), { code, source: SOURCE, after, upTo }, facts);

it.each([
  ['callFailed', 'retrying after a failure: no space'],
  ['restored', 'has lost offsets 4000 to 4999'],
  ['skipped', 'offsets 4000 to 4999 are skipped'],
  ['stalled', 'the last offset is 4999'],
  ['trimmed', 'needs offset 4000'],
  ['ahead', `restartAt: { "${SOURCE}": FIRST_NEW_OFFSET }`],
  ['repartitioned', `restartAt: { "${SOURCE}": 4000 }`],
] as const)('the report %s names the partition and offsets, and no position', (code, text) => {
  const report = inOffsets('orders', reportOf(code, { cause: new Error('no space') }));
  expect(report).toMatchObject({ code, partition: 3, firstOffset: 4_000n, lastOffset: 4_999n });
  expect(report?.message).toMatch(/^topic orders, partition 3: (?!.*\d{20})/);
  expect(report?.message).toContain(text);
});

it('an election without new records is no stall', () => {
  expect(inOffsets('orders', reportOf('stalled', { upTo: positionAt(3, 3_999n) }))).toBeUndefined();
  expect(inOffsets('orders', reportOf('stalled', { upTo: after }))?.code).toBe('stalled');
});

it('a restore is reported also if its lost records are those of a new leader that has reused offsets', () => {
  expect(inOffsets('orders', reportOf('restored', { upTo: positionAt(3, 3_999n) }))?.code).toBe('restored');
});

it.each([
  ['counts offsets across epochs', { last: positionAt(9, 4_999n) }, true, 1_000],
  ['is 0 after a leader has lost stored records', { last: positionAt(3, 100n) }, true, 0],
  ['is unknown without an end', { last: undefined }, true, undefined],
  ['is unknown without a confirmed position', { confirmed: undefined }, true, undefined],
  ['is unknown while Kafka fails', {}, false, undefined],
  ['is unknown after the stop ahead', { stop: reportOf('ahead') }, true, undefined],
])('the lag of a partition %s', (_, changes, isReadable, lag) => {
  const shard = {
    source: SOURCE,
    state: 'copying',
    confirmed: after,
    last: after,
    stillMs: 0,
    stop: undefined,
  } as const;
  expect(statusOf('orders', 3, { ...shard, ...changes }, isReadable).lag).toBe(lag);
});

it('each cause of a failure is reported once a minute, and each stop always', () => {
  const repetitions = new Repetitions();
  const fails = (text: string, nowMs: number) =>
    repetitions.admit({ code: 'callFailed', cause: new Error(text) }, nowMs);
  expect([fails('a', 0), fails('b', 1), fails('a', 59_999), fails('a', 60_000), fails('b', 60_000)]).toEqual([
    true,
    true,
    false,
    true,
    false,
  ]);
  expect(repetitions.admit({ code: 'invalid', cause: new Error('a') }, 60_000)).toBe(true);
});

it('an onError that throws closes the topic, and its error is kept for the caller', () => {
  const closing = new AbortController();
  const fail = (report: Error) => {
    throw report;
  };
  const reporter = new Reporter('orders', fail, closing);
  reporter.failure(new Error('no leader'));
  expect(closing.signal.aborted).toBe(true);
  expect(() => reporter.rethrow()).toThrow('no leader');
});

it('the windows of another topic id are orphans until the present id has a window', () => {
  const present = ID.topicId.replace('0a', 'ff');
  const stored = [
    { source: SOURCE, position: upTo },
    { source: 'a stream of Redis', position: 5n },
  ];
  expect(formerTopicIds(stored, present)).toEqual([ID.topicId]);
  expect(unreadText(stored, ID.topicId)).toMatch(/from offset 5000 of partition 3$/);
  expect(formerTopicIds([...stored, { source: `${present}/0@7`, position: 6n }], present)).toEqual([]);
});

it.each<[string, (second: bigint) => [next: bigint, stable: bigint, end: bigint], bigint[]]>([
  ['once if it blocks the copy for 15 minutes', (second) => [5n, 5n, 9n + second], [900n]],
  ['if the copy starts within it', () => [7n, 5n, 9n], [900n]],
  ['never if each one is short', (second) => [second, second, second + 9n], []],
  ['never while the copy is before it', () => [4n, 5n, 9n], []],
  ['never if the copy is at the end', () => [9n, 5n, 9n], []],
])('an open transaction is reported %s', (_, offsetsAt, expected) => {
  const transaction = new OpenTransaction();
  const seconds = Array.from({ length: 200 }, (_, check) => 10n * BigInt(check));
  const reported = seconds.filter((second) => {
    const [next, stableOffset, offset] = offsetsAt(second);
    return transaction.check({ epoch: 0, offset, stableOffset }, next, 1_000 * Number(second));
  });
  expect(reported).toEqual(expected);
});
