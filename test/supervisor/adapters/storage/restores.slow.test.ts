/**
 * Simulates one restore of either cluster, between sends, splits, restarts and prunings, with default options.
 * It excuses no duplicate, and a loss only with a report and for a backup that is older than `maxReplicaLagMs`.
 * `RESTORE_SEEDS=FIRST,COUNT` chooses other seeds.
 */
import { expect, it } from 'vitest';
import { seededRandom } from '../../../../src/testing/index.js';
import { restoreStage, type Side } from './restore-stage.js';

const [first = 1, count = 12] = process.env.RESTORE_SEEDS?.split(',').map(Number) ?? [];
const LAG_SECONDS = 60;

async function simulate(seed: number) {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  // This is the default for a storage that has `watch`. The polls would otherwise take most of the time.
  const stage = await restoreStage({ segments: 1 + below(2), broker: { pollMs: 1_000 } });
  const side: Side = below(3) === 0 ? 'east' : 'west';
  const sent: number[] = [];
  let isRunning = true;
  let seconds = 0;
  const wait = async (time: number) => {
    seconds += time;
    await stage.advance(time);
  };
  const split = async (cluster: Side) => {
    const { active } = await stage[cluster].loadLayout();
    const segment = active[below(active.length)];
    if (segment !== undefined && active.length < 4) await stage[cluster].split(segment.segmentId);
  };
  const toggle = async () => {
    await (isRunning ? stage.stop() : stage.start());
    seconds += isRunning ? 2 : 0;
    isRunning = !isRunning;
  };
  const send = async () => void sent.push(...(await stage.send(1 + below(8))));
  const steps = [
    send,
    send,
    send,
    () => split('east'),
    () => split('west'),
    toggle,
    () => wait(below(15)),
    () => wait(below(120)),
  ];
  const live = async (stepCount: number) => {
    for (let i = 0; i < stepCount; i++) {
      await steps[below(steps.length)]?.();
      await wait(random());
      await stage.prune();
    }
  };

  await live(below(8));
  const [restore, backupSeconds, sentAtBackup] = [stage.backUp(side), seconds, sent.length];
  await live(1 + below(8));
  const isFailover = seconds - backupSeconds < LAG_SECONDS - 1;
  const forgotten = side === 'east' ? sent.slice(sentAtBackup) : [];
  await restore();
  await wait(1);
  await live(below(6));
  if (!isRunning) await toggle();
  await wait(150);

  const stored = await stage.stored('west');
  const lost = sent.filter((number) => !stored.includes(number) && !forgotten.includes(number));
  const twice = stored.filter((number, i) => stored[i - 1] === number);
  const isReported = stage.codes().some((code) => code.endsWith('Lost'));
  // The report of a restore is no reason to keep entries.
  await wait(150);
  await stage.prune();
  const kept = await stage.stored('east');
  await stage.stop();
  return { lost, twice, kept, isReported, mayLose: side === 'west' && !isFailover };
}

it.each(Array.from({ length: count }, (_, i) => first + i))(
  'one restore repeats nothing, and loses messages only with a report and beyond the lag: seed %i',
  async (seed) => {
    const { lost, twice, kept, isReported, mayLose } = await simulate(seed);
    expect({ twice, kept }).toEqual({ twice: [], kept: [] });
    if (!mayLose || !isReported) expect(lost).toEqual([]);
  },
);
