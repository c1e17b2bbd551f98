/** The checks beside the loop, while their calls wait among the writes of a destination. */
import { expect, it } from 'vitest';
import { fail, MINUTE_MS, pass, Stage, wait } from './stage.js';

it('a slow destination that stores each record causes no callFailed', async () => {
  const stage = new Stage();
  const copy = stage.copy();
  await pass(1_000);
  stage.beforeWrite = () => wait(1.5 * MINUTE_MS);
  stage.log().append(3);
  await pass(10 * MINUTE_MS);
  expect(stage.records).toHaveLength(3);
  expect(copy.reports.filter(({ code }) => code === 'callFailed')).toEqual([]);
});

/** Starts a copy, and then runs `fault` in each call of the destination that renews a mark of the topic. */
async function copyWithRenewals(fault: () => Promise<unknown>) {
  const stage = new Stage();
  const copy = stage.copy();
  await pass(1_000);
  const { storeSpans } = stage.destination;
  stage.destination.storeSpans = async (segmentId, offers, sources) => {
    if (sources.includes('kafka:orders')) await fault();
    return storeSpans(segmentId, offers, sources);
  };
  return () => [...new Set(copy.reports.map(({ code, message }) => `${code}: ${message}`))];
}

it('a check that hangs again and again is reported as overdue', async () => {
  const reports = await copyWithRenewals(() => new Promise(() => undefined));
  await pass(3 * MINUTE_MS);
  expect(reports()).toEqual([]);
  await pass(MINUTE_MS);
  expect(reports()).toEqual(['callOverdue: topic orders: a background check has not answered for 60 s']);
});

it('a wait does not count as a failure of a check, and does not hide its failures', async () => {
  let calls = 0;
  // Each check calls both segments. The checks hang and fail in turns.
  const reports = await copyWithRenewals(async () => (calls++ % 4 < 2 ? wait(2 * MINUTE_MS) : fail('no space')));
  await pass(3 * MINUTE_MS);
  expect(reports()).toEqual([]);
  await pass(2 * MINUTE_MS);
  expect(reports()).toContain('callFailed: topic orders: retrying after a failure: no space');
});
