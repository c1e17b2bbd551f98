/** The short timers with which the loop times its calls, and starts its requests a little apart. */
import { expect, it } from 'vitest';
import { LoopRun } from '../../../../src/replication/send-queue/loop/loop-run.js';
import { Spacing } from '../../../../src/replication/send-queue/loop/spacing.js';
import { Stopwatch } from '../../../../src/replication/send-queue/loop/stopwatch.js';
import { never, newStage, Time } from './stage.js';

it('a call that hangs soon costs no more timers than an idle loop', async () => {
  const stage = newStage();
  const timers: number[] = [];
  stage.faults.describe = never;
  stage.east.produce(['anna'], 'a');
  stage.start({
    wait(ms) {
      timers.push(ms);
      return stage.time.wait(ms);
    },
  });
  await stage.pass(1_000);
  expect(timers.splice(0).some((ms) => ms < 100)).toBe(true);
  await stage.pass(3_000);
  expect(new Set(timers)).toEqual(new Set([100]));
});

it('a request that waits for its turn is not sent after the end of the loop', async () => {
  const stage = newStage();
  let stores = 0;
  stage.faults.store = async (request) => {
    // By the fifth request, the loop has several in flight.
    if (++stores === 5) void stage.time.wait(1).then(loop.stop);
    await stage.time.wait(50);
    return stage.real.store(request);
  };
  for (let i = 0; i < 1_000; i++) stage.east.produce(['anna'], `${i}`, 100_000);
  const loop = stage.start();
  await stage.pass(2_000);
  expect([stores, stage.time.nextAtMs]).toEqual([5, undefined]);
});

it('a small request gives a large one a longer head start, because it needs less time on the link', async () => {
  const fullBytes = 1_000;
  async function gapBefore(bytes: number): Promise<number> {
    const time = new Time();
    const run = new LoopRun({ wait: time.wait, onError: () => undefined });
    const spacing = new Spacing(run, new Stopwatch(run), { ms: 50 }, fullBytes);
    const firstMs = time.nowMs;
    void spacing.send('east', fullBytes, never);
    const second = spacing.send('east', bytes, async () => time.nowMs - firstMs);
    await time.pass(1_000);
    return second;
  }
  expect(await gapBefore(fullBytes / 10)).toBeGreaterThan(await gapBefore(fullBytes));
});
