/** Kafka returns from a backup with 300 records, and has grown past its old end before the copy reads again. */
import { describe, expect, it } from 'vitest';
import { FakeLog } from './fake-log.js';
import { fail, MINUTE_MS, pass, Stage } from './stage.js';

/** The records after the backup have the leader epoch 2. */
function logWith(count: number, epoch: number, timeMs: number): FakeLog {
  const log = new FakeLog();
  log.append(300);
  log.epoch = epoch;
  log.append(count, 'plain', timeMs);
  return log;
}

async function copyOriginal() {
  const stage = new Stage();
  stage.logs = [logWith(200, 2, 1_000)];
  const copy = stage.copy();
  await pass(10_000);
  expect(stage.records).toHaveLength(500);
  return { stage, copy };
}

async function outage(stage: Stage, change: () => void): Promise<void> {
  stage.beforeRequest = () => fail('connect ECONNREFUSED');
  await pass(MINUTE_MS);
  change();
  stage.beforeRequest = () => undefined;
  await pass(2 * MINUTE_MS);
}

describe('a restored cluster that has grown back', () => {
  it.each([
    ['a lower epoch stops', 1, 'ahead', 500],
    ['the same epoch stops', 2, 'ahead', 500],
    ['a higher epoch is copied whole by', 3, undefined, 900],
  ])('with %s a running process', async (_, epoch, code, count) => {
    const { stage, copy } = await copyOriginal();
    await outage(stage, () => {
      stage.logs = [logWith(400, epoch, 2_000)];
    });
    expect([copy.status[0]?.stop?.code, stage.records.length]).toEqual([code, count]);
  });

  // Known: a new process misses a restore that reuses the epoch, because a window has nothing of its last record but the position.
  it.each([
    ['a lower epoch stops', 1, 'ahead', 500],
    ['a higher epoch is copied whole by', 3, undefined, 900],
  ])('with %s a new process', async (_, epoch, code, count) => {
    const { stage, copy } = await copyOriginal();
    await Promise.all([copy.close(), pass(2_000)]);
    stage.logs = [logWith(400, epoch, 2_000)];
    const next = stage.copy();
    await pass(MINUTE_MS);
    expect([next.status[0]?.stop?.code, stage.records.length]).toEqual([code, count]);
  });
});

it.each<[string, (log: FakeLog) => void]>([
  ['is unchanged', () => undefined],
  ['has expired', (log) => log.expire(500)],
  ['was removed by compaction', (log) => log.remove(499)],
  ['was replaced after an unclean election', (log) => log.elect(499)],
])('after an outage, the copy goes on if its last record %s', async (_, change) => {
  const { stage, copy } = await copyOriginal();
  await outage(stage, () => {
    change(stage.log());
    stage.log().append(100, 'plain', 2_000);
  });
  expect([copy.status[0]?.state, stage.records.length]).toEqual(['copying', 600]);
});

it('after an outage, the copy goes on if a timestamp in nanoseconds is rounded in another way', async () => {
  const stage = new Stage();
  stage.logs = [logWith(200, 2, 2 ** 60)];
  const copy = stage.copy();
  await pass(10_000);
  await outage(stage, () => {
    stage.logs = [logWith(300, 2, 2 ** 60 + 256)];
  });
  expect([copy.status[0]?.state, stage.records.length]).toEqual(['copying', 600]);
});
