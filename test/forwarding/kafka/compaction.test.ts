/** A compacted topic forgets its tombstones. The copy reports that if it may have missed some. */
import { describe, expect, it, vi } from 'vitest';
import { type Copy, fail, MINUTE_MS, pass, Stage } from './stage.js';

const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

const skip = (ms: number) => vi.setSystemTime(Date.now() + ms);
const append = (stage: Stage, count: number) => stage.log().append(count, 'plain', Date.now());
const risksOf = ({ reports }: Copy) => reports.filter(({ code }) => code === 'compacted');

async function run(stage: Stage): Promise<Copy> {
  const copy = stage.copy({ untilEnd: true });
  await pass(10_000);
  expect(copy.outcome).toBe('resolved');
  return copy;
}

/** A copy that is a month old has stored the offsets 0 to 109, the last ten of them just now. */
async function oldCopy(): Promise<Stage> {
  const stage = new Stage();
  append(stage, 100);
  await run(stage);
  skip(30 * DAY_MS);
  append(stage, 10);
  await run(stage);
  return stage;
}

/** The offsets 110 to 309 come, and compaction removes two of them. */
function missRecords(stage: Stage, forMs: number): void {
  append(stage, 200);
  skip(forMs);
  stage.log().remove(120, 250);
}

describe('a copy whose unread records were compacted', () => {
  it.each<[string, number, () => number, number]>([
    ['longer than delete.retention.ms', 2 * HOUR_MS, () => HOUR_MS, 1],
    ['shorter than delete.retention.ms', 2 * DAY_MS, () => 7 * DAY_MS, 0],
    ['while delete.retention.ms has no limit', 2 * DAY_MS, () => 2 ** 63, 0],
    ['longer than a day, and may not read that setting', 25 * HOUR_MS, () => fail('not authorized'), 1],
    ['shorter than a day, and may not read that setting', 23 * HOUR_MS, () => fail('not authorized'), 0],
  ])('after it was stopped %s, goes on with the right number of reports', async (_, stopMs, retention, count) => {
    const stage = await oldCopy();
    stage.deleteRetentionMs = retention;
    missRecords(stage, stopMs);
    const { reports } = await run(stage);
    expect(reports).toMatchObject(Array(count).fill({ code: 'compacted', partition: 0, firstOffset: 120n }));
    expect([stage.records.length, (await run(stage)).reports]).toEqual([308, []]);
  });

  it('reports a removed last record, of which only an empty batch is left', async () => {
    const stage = await oldCopy();
    append(stage, 1);
    skip(2 * DAY_MS);
    stage.log().compact(110);
    expect(risksOf(await run(stage))).toHaveLength(1);
  });

  it('reports the restore of an old backup under a running process', async () => {
    const stage = await oldCopy();
    const backups = stage.segments.map((segment) => new Map(segment));
    const copy = stage.copy();
    append(stage, 200);
    await pass(10_000);
    skip(2 * DAY_MS);
    stage.log().remove(120);
    await pass(MINUTE_MS);
    expect(risksOf(copy)).toEqual([]);
    stage.segments.splice(0, 2, ...backups);
    await pass(MINUTE_MS);
    expect(risksOf(copy)).toHaveLength(1);
  });

  it('reports nothing after a short outage of a running process, although no recent record is left before the gap', async () => {
    const stage = await oldCopy();
    const copy = stage.copy();
    append(stage, 1);
    await pass(10_000);
    stage.beforeRequest = () => fail('connect ECONNREFUSED');
    await pass(MINUTE_MS);
    append(stage, 10);
    stage.log().remove(...Array.from({ length: 15 }, (_, index) => 100 + index));
    stage.beforeRequest = () => undefined;
    await pass(MINUTE_MS);
    expect([risksOf(copy), stage.records.length]).toEqual([[], 117]);
  });

  it('reports an old gap after a restore, although the running process has read a recent record after that gap', async () => {
    const stage = await oldCopy();
    const backups = stage.segments.map((segment) => new Map(segment));
    const copy = stage.copy();
    append(stage, 20);
    await pass(10_000);
    skip(2 * DAY_MS);
    append(stage, 1);
    await pass(10_000);
    stage.log().remove(110);
    stage.segments.splice(0, 2, ...backups);
    await pass(MINUTE_MS);
    expect(risksOf(copy)).toHaveLength(1);
  });

  it('reports them if an earlier release has begun the copy, and has left no time', async () => {
    const stage = await oldCopy();
    for (const segment of stage.segments) segment.delete(`kafka:/began/${stage.topicId}`);
    missRecords(stage, 2 * DAY_MS);
    expect(risksOf(await run(stage))).toHaveLength(1);
  });

  it('reports them at its first start, if it takes over from another consumer', async () => {
    const stage = new Stage();
    append(stage, 110);
    missRecords(stage, 2 * DAY_MS);
    const copy = stage.copy({ untilEnd: true }, stage.open({ from: { 0: 110 } }));
    await pass(10_000);
    expect(risksOf(copy)).toHaveLength(1);
  });

  it('reports nothing in its first pass over an old topic, also across a restart', async () => {
    const stage = new Stage();
    append(stage, 500);
    stage.log().remove(20, 400);
    skip(30 * DAY_MS);
    stage.blockWrites((records) => records.some(({ offset }) => offset > 100n));
    const first = stage.copy({ maxBytesInFlight: 10_000, maxJoinedBytes: 1 });
    await pass(10_000);
    await Promise.all([first.close(), pass(2_000)]);
    expect(stage.records.length).toBeGreaterThan(0);
    stage.beforeWrite = () => undefined;
    expect([first.reports, (await run(stage)).reports, stage.records.length]).toEqual([[], [], 498]);
  });
});

it('a long stop is not reported if compaction has removed only records that were stored', async () => {
  const stage = await oldCopy();
  stage.deleteRetentionMs = vi.fn();
  append(stage, 5);
  stage.log().append(5, 'transactional', Date.now());
  stage.log().endTransaction('abort');
  skip(2 * DAY_MS);
  stage.log().remove(50, 109);
  expect((await run(stage)).reports).toEqual([]);
  expect(stage.deleteRetentionMs).not.toHaveBeenCalled();
});

it('the refill that the report advises stores each remaining record, and is not reported', async () => {
  const stage = await oldCopy();
  missRecords(stage, 2 * DAY_MS);
  expect(risksOf(await run(stage))).toHaveLength(1);
  for (const segment of stage.segments) segment.clear();
  stage.records.length = 0;
  expect([(await run(stage)).reports, stage.records.length]).toEqual([[], 308]);
});
