/** `stalledMs` and `failure` show a partition that stands still, and end with their cause. */
import type { KafkaPartitionStatus } from 'isthmus/adapters/kafka';
import { expect, it } from 'vitest';
import { fail, MINUTE_MS, pass, Stage, wait } from './stage.js';

const healthyAt = (nextOffset: bigint, partition = 0): KafkaPartitionStatus => ({
  partition,
  state: 'copying',
  nextOffset,
  lag: 0,
  stop: undefined,
});
const minutesOf = (status: KafkaPartitionStatus | undefined) => Math.round((status?.stalledMs ?? 0) / MINUTE_MS);

it('an idle partition is not stalled, and its quiet time does not count when a record arrives', async () => {
  const stage = new Stage();
  const copy = stage.copy();
  stage.log().append(5);
  await pass(MINUTE_MS);
  stage.log().elect();
  await pass(2 * MINUTE_MS);
  expect(copy.status).toStrictEqual([healthyAt(5n)]);
  stage.blockWrites();
  stage.log().append(1);
  await pass(3_000);
  expect(copy.status).toMatchObject([{ lag: 1, failure: undefined }]);
  expect(copy.status[0]?.stalledMs).toBeLessThanOrEqual(3_000);
});

it('a partition that moves is not stalled, although it never catches up', async () => {
  const stage = new Stage();
  stage.beforeWrite = () => wait(1_500);
  const copy = stage.copy();
  for (let round = 0; round < 240; round++) {
    stage.log().append(5);
    await pass(500);
  }
  expect(copy.status[0]?.lag).toBeGreaterThan(0);
  expect(minutesOf(copy.status[0])).toBe(0);
});

it('each partition with a rejected record shows its own failure until the record is accepted', async () => {
  const stage = new Stage(3);
  const copy = stage.copy();
  await pass(2_000);
  stage.beforeWrite = (records) => {
    const rejected = records.find(({ partition, offset }) => partition < 2 && offset === 7n);
    if (rejected !== undefined) fail('the value is no JSON');
  };
  for (const log of stage.logs) log.append(10);
  await pass(2 * MINUTE_MS);
  const failure = { code: 'callFailed', message: expect.stringContaining('no JSON') };
  // `onError` gets one report a minute for both partitions, because their causes have the same text.
  expect(copy.status.map((one) => one.failure)).toMatchObject([
    { ...failure, partition: 0 },
    { ...failure, partition: 1 },
    undefined,
  ]);
  expect(copy.status.map(minutesOf)).toEqual([2, 2, 0]);
  stage.beforeWrite = () => undefined;
  await pass(10_000);
  expect(copy.status).toStrictEqual([0, 1, 2].map((partition) => healthyAt(10n, partition)));
});

it('a hung write stalls the partition that has records for it, and no idle partition', async () => {
  const stage = new Stage(2);
  const copy = stage.copy();
  await pass(2_000);
  const release = stage.blockWrites();
  stage.log().append(10);
  await pass(3 * MINUTE_MS);
  expect(copy.status).toMatchObject([{ lag: 10, failure: { code: 'callOverdue' } }, healthyAt(0n, 1)]);
  expect(copy.status.map(minutesOf)).toEqual([3, 0]);
  release();
  await pass(2_000);
  expect(copy.status).toStrictEqual([healthyAt(10n), healthyAt(0n, 1)]);
});

it.each([
  ['refuses connections', () => fail('connect ECONNREFUSED'), 'ECONNREFUSED'],
  ['hangs', () => wait(30_000).then(() => fail('Request timed out')), 'timed out'],
])('an idle partition is stalled while its broker %s', async (_, beforeRequest, text) => {
  const stage = new Stage();
  const copy = stage.copy();
  await pass(MINUTE_MS);
  stage.beforeRequest = beforeRequest;
  await pass(3 * MINUTE_MS + 15_000);
  expect(copy.status).toMatchObject([{ lag: undefined, failure: { message: expect.stringContaining(text) } }]);
  expect(minutesOf(copy.status[0])).toBe(3);
  stage.beforeRequest = () => undefined;
  await pass(MINUTE_MS);
  expect(copy.status).toStrictEqual([healthyAt(0n)]);
});

it('a partition that cannot start is stalled by the failure of the destination', async () => {
  const stage = new Stage();
  stage.beforeWrite = () => fail('the database is down');
  const copy = stage.copy();
  await pass(2 * MINUTE_MS);
  expect(copy.status).toMatchObject([{ state: 'starting', failure: { message: expect.stringContaining('is down') } }]);
  expect(minutesOf(copy.status[0])).toBe(2);
});

it('a stopped partition is stalled by its stop', async () => {
  const stage = new Stage();
  const copy = stage.copy({}, stage.open({ from: { 0: 5 } }));
  await pass(2 * MINUTE_MS);
  expect(copy.status).toMatchObject([{ state: 'stopped', failure: { code: 'ahead' } }]);
  expect(minutesOf(copy.status[0])).toBe(2);
});

it('a wait for an open transaction counts, and does not keep the failure of an outage that has ended', async () => {
  const stage = new Stage();
  const copy = stage.copy();
  stage.log().append(5, 'transactional');
  await pass(MINUTE_MS);
  stage.beforeRequest = () => fail('connect ECONNREFUSED');
  await pass(MINUTE_MS);
  expect(copy.status[0]?.failure?.message).toContain('ECONNREFUSED');
  stage.beforeRequest = () => undefined;
  await pass(MINUTE_MS);
  expect(copy.status).toMatchObject([{ lag: 5, failure: undefined }]);
  expect(minutesOf(copy.status[0])).toBe(3);
  stage.log().endTransaction('commit');
  await pass(2_000);
  expect(copy.status).toStrictEqual([healthyAt(6n)]);
});
