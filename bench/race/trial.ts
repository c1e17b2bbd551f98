/** Runs one row once for one contender, on new servers. Each contender gets the same warm-up and the same load. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../harness.js';
import type { Pair, StartPair } from './pair.js';
import { type Heat, type Row, SMALL_UNITS, topicsOf, warmUpOf } from './rows.js';
import { Stage } from './stage.js';
import { unitBytesOf, unitOf } from './units.js';
import { until } from './until.js';

export interface Result {
  /** The time for a backlog, or the median delay at a steady rate. */
  readonly ms: number;
  /** Of both servers. */
  readonly cpuMs: number;
}

export async function runTrial(row: Row, start: StartPair, warmUp: number): Promise<Result> {
  const stage = new Stage(row.roundTripMs);
  try {
    const pair = await start(stage);
    const run = (heat: Heat) =>
      row.unitsPerSecond === undefined
        ? runBacklog(stage, pair, heat)
        : runSteady(stage, pair, heat, row.unitsPerSecond);
    await runBacklog(stage, pair, { ...SMALL_UNITS, name: 'small' });
    await run({ ...warmUpOf(row.load, warmUp), name: 'warm' });
    const heat = { ...row.load, name: 'orders' };
    const result = await run(heat);
    await pair.check(heat);
    return result;
  } finally {
    await stage.close();
  }
}

async function runBacklog(stage: Stage, pair: Pair, heat: Heat): Promise<Result> {
  await pair.fill(heat);
  stage.touchFreeMemory(2 * heat.topics * heat.units * unitBytesOf(heat));
  const cpuMsBefore = await stage.cpuMs();
  const startMs = performance.now();
  await pair.copy(heat);
  return { ms: performance.now() - startMs, cpuMs: (await stage.cpuMs()) - cpuMsBefore };
}

/** The delay of a unit lasts from the call of its producer until a subscriber of the destination has it. */
async function runSteady(stage: Stage, pair: Pair, heat: Heat, unitsPerSecond: number): Promise<Result> {
  // The first unit is a backlog, so the copying runs before the producer starts.
  await runBacklog(stage, pair, { ...heat, units: 1 });
  const [topic = ''] = topicsOf(heat);
  const arrivedAtMs: number[] = [];
  await pair.subscribe(topic, () => arrivedAtMs.push(performance.now()));

  const cpuMsBefore = await stage.cpuMs();
  const startMs = performance.now();
  const sentAtMs: number[] = [];
  const writes: Promise<void>[] = [];
  for (let index = 1; index < heat.units; index++) {
    await sleep(Math.max(0, startMs + (1_000 * index) / unitsPerSecond - performance.now()));
    sentAtMs.push(performance.now());
    writes.push(pair.produce(topic, unitOf(index, heat)));
  }
  await Promise.all(writes);
  await until('the subscriber has all units', () => arrivedAtMs.length >= heat.units);
  const delays = sentAtMs.map((ms, i) => (arrivedAtMs[i + 1] ?? Number.NaN) - ms);
  return { ms: median(delays), cpuMs: (await stage.cpuMs()) - cpuMsBefore };
}
