/**
 * Draws a short schedule with few kinds of happenings, which meet on one topic. One kind is its frame: it lasts, as an outage does,
 * or the time between a backup and its restore. The others happen before it and within it.
 */
import { STEPS } from '../broker/broker.js';
import { Dice } from '../machine/dice.js';
import { lossesOf } from './fault-model.js';
import { FAULTS } from './faults.js';
import type { Happening, Kind } from './happening.js';
import { LOSSES } from './losses.js';
import type { Mix } from './mix.js';
import { WORK } from './work.js';

type Named = readonly [name: string, kind: Kind];

export function drawStory(seed: number, mix: Mix): Happening[] {
  const dice = new Dice(seed, 'story');
  const { produce, ...work } = WORK;
  const groups = [work, FAULTS, lossesOf(seed, mix)]
    .map((group) => Object.entries<Kind>(group).filter(([, { fits }]) => fits?.(mix) !== false))
    .filter((group) => group.length > 0);
  const frame = winner(seed, 'frame', groups.flat(), ({ asFrame = 0 }) => asFrame);
  const drawn = groups.map((group) =>
    winner(seed, 'step', group, (kind) => (kind === frame[1] ? 0 : (kind.asStep ?? kind.share))),
  );
  const some = drawn.filter(() => dice.chance(0.65));
  const steps = some.length > 0 ? some : drawn.slice(0, 1);
  const [topic, process, sendShare] = [dice.pick(mix.topics), dice.pick(mix.processes), dice.pick([0.1, 0.8])];

  const happenings: Happening[] = [];
  let atMs = 0;
  const add = ([name, kind]: Named, homeShare: number, more: Partial<Happening> = {}) => {
    const clusters = kind.clusters?.(mix) ?? mix.clusters;
    const others = clusters.filter((one) => one !== 'a');
    const cluster = dice.chance(homeShare) || others.length === 0 ? (clusters[0] ?? 'a') : dice.pick(others);
    const ms = kind.ms === undefined ? 0 : dice.span(kind.ms[0], Math.min(kind.ms[1], 4 * kind.ms[0] + 5_000));
    happenings.push({ atMs, kind: name, cluster, topic, process, ms, choice: dice.int(0, 99_999), ...more });
  };
  // The longest pauses let a broker run its periodic checks.
  const pause = () => {
    atMs += dice.pick([dice.span(5, 1_000), dice.span(1_000, 15_000), mix.broker.checkMs + dice.int(0, 10_000)]);
  };
  const send = (share: number) => {
    if (!dice.chance(share)) return;
    add(['produce', produce], 0.8);
    atMs += dice.span(20, 5_000);
  };
  const takeSteps = () => {
    for (const step of dice.shuffled([...steps, ...steps.filter(() => dice.chance(0.35))])) {
      add(step, 0.8, step[1].isSudden && dice.chance(0.15) ? { trigger: dice.pick(STEPS) } : {});
      pause();
      send(sendShare);
    }
  };
  const begin = (homeShare: number) => {
    send(0.7);
    const [index, fromMs] = [happenings.length, atMs];
    add(frame, homeShare);
    pause();
    return () => {
      happenings[index] = { ...(happenings[index] as Happening), ms: atMs - fromMs };
    };
  };

  // A limit that is set from the start needs no place among the steps.
  const limit = groups.flat().find(([, kind]) => kind === LOSSES.lastingTimeToLive);
  if (limit !== undefined && dice.chance(0.4)) add(limit, 1);
  if (dice.chance(0.5)) takeSteps();
  let end = begin(0.75);
  for (;;) {
    send(0.8);
    takeSteps();
    if (happenings.length > 20 || dice.chance(0.55)) break;
    // The next frame begins after this one, or before its end and mostly on another cluster.
    const overlaps = dice.chance(0.6);
    const next = overlaps ? begin(0.15) : undefined;
    end();
    if (!overlaps) pause();
    end = next ?? begin(0.5);
  }
  end();
  return happenings;
}

/** Picks a kind with a chance in proportion to its weight. Each has its own dice, so a new kind changes only the seeds that it wins. */
function winner(seed: number, role: string, kinds: readonly Named[], weightOf: (kind: Kind) => number): Named {
  const lot = ([name, kind]: Named) => new Dice(seed, `${role} ${name}`).next() ** (1 / weightOf(kind));
  return kinds.reduce((best, one) => (lot(one) > lot(best) ? one : best));
}
