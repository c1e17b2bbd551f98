/** A shard that has ended costs next to no call of its source, and a restore that shortens it is still reported. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { EXACT, shardOf, stageOf } from './stage.js';

/** The shard `s0` has ended with 30 records, and its children `s1` and `s2` are open. */
async function afterSplit() {
  const stage = stageOf([], []);
  const { topic, start, pass } = stage;
  topic.produce(30);
  topic.change([0x8000]);
  topic.produce(30);
  const listed = topic.logs.map((log) => shardOf(log, { lastPosition: vi.fn(async () => log.rows.length - 1) }));
  const sender = start(() => [...listed]);
  await pass(75_000);
  expect(sender.states()).toEqual(['ended', 'copying', 'copying']);
  const calls = listed.map(({ lastPosition }) => vi.mocked(lastPosition).mockClear().mock);
  return { ...stage, listed, sender, calls: () => calls.map((one) => one.calls.length) };
}

it('an idle minute asks only the open shards for their last position, and the status keeps the end of the others', async () => {
  const { pass, calls, sender, heard, faults } = await afterSplit();
  await pass(60_000);
  expect(calls()).toEqual([0, 6, 6]);
  expect(sender.status[0]).toMatchObject({ state: 'ended', confirmed: 29n, last: 29n });
  expect([heard(), faults()]).toEqual([[], EXACT]);
});

it('an ended shard stops as ahead if a restore shortens it, and removes its children from the list', async () => {
  const { pass, listed, log, heard } = await afterSplit();
  log(0).rows.length = 20;
  listed.length = 1;
  await pass(25_000);
  expect(heard()).toEqual(['ahead s0']);
});

it('an ended shard stops as ahead if a restore shortens it, and empties its children', async () => {
  const { pass, log, heard } = await afterSplit();
  for (const [index, length] of [20, 0, 0].entries()) log(index).rows.length = length;
  await pass(25_000);
  expect(heard().sort()).toEqual(['ahead s0', 'ahead s1', 'ahead s2']);
});

it.each([
  [20, 'ahead s0'],
  [31, 'stalled s0'],
])('an ended shard that alone changes to %i records is reported after an hour as %s', async (length, report) => {
  const { time, topic, log, heard } = await afterSplit();
  topic.produce(1, log(0));
  log(0).rows.length = length;
  // `pass` gives up after an hour.
  for (const endMs = time.nowMs + 3_700_000; time.nowMs < endMs; await turn()) time.runNext();
  expect(heard()).toEqual([report]);
});

it.each([
  [20, 'ahead s0'],
  [31, 'stalled s0'],
])(
  'an ended shard whose children have left the list, and that later has %i records, is reported as %s',
  async (length, report) => {
    const { pass, listed, topic, log, heard } = await afterSplit();
    listed.length = 1;
    await pass(30_000);
    topic.produce(1, log(0));
    log(0).rows.length = length;
    await pass(90_000);
    expect(heard()).toEqual([report]);
  },
);

it('an ended shard is asked only once more after an open shard has left the list', async () => {
  const { pass, listed, calls, heard } = await afterSplit();
  listed.pop();
  await pass(60_000);
  expect([calls()[0], heard()]).toEqual([1, []]);
});

it('an ended shard that has lost records stops as ahead when the layout of the destination changes', async () => {
  const { pass, log, store, heard } = await afterSplit();
  log(0).rows.length = 20;
  store.change([0x8000]);
  await pass(25_000);
  expect(heard()).toContain('ahead s0');
});
