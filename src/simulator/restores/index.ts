/** The scenario `restore`: clusters go back in time, and the remote must end with every message of the source. */
import type { MemoryTopic } from '../../adapters/memory/index.js';
import { BrokenInvariant } from '../broken-invariant.js';
import type { Kind } from '../worlds/replication-happenings.js';
import type { SimulationSchedule, SimulationSettings } from '../worlds/schedule.js';
import { APART_MS } from './judge.js';
import { RestoreWorld } from './world.js';

interface Event {
  readonly world: RestoreWorld;
  readonly topic: MemoryTopic;
  readonly pick: number;
}

const kind = (weight: number, act: Kind<Event>['act']): Kind<Event> => ({ weight, act });

export const RESTORE_HAPPENINGS: Readonly<Record<string, Kind<Event>>> = {
  single: kind(20, ({ world, pick }) => world.write(pick, false)),
  batch: kind(8, ({ world, pick }) => world.write(pick, true)),
  reshape: kind(3, ({ world, topic, pick }) => world.reshape(topic, pick)),
  trim: kind(1, ({ world }) => world.trim()),
  rest: kind(6, ({ world, pick }) => world.timeline.advance(pick % 10 === 0 ? APART_MS : 1_000)),
  crash: kind(2, ({ world }) => world.crash()),
  start: kind(4, ({ world }) => world.begin()),
  backUp: kind(5, ({ world, topic }) => world.backUp(topic)),
  // New entries may fill the lost positions at once, before any process can look.
  restore: kind(3, async ({ world, topic, pick }) => {
    if (pick % 3 === 0) world.crash();
    await world.restore(topic);
    for (let i = 0; pick % 2 === 0 && i < pick / 2; i++) world.write(i, false);
  }),
};

/** The events of a second part, which some schedules have. They wait for replication, so that several restores can meet. */
export const SLOW_RESTORE_HAPPENINGS: Readonly<Record<string, Kind<Event>>> = {
  moveOn: kind(4, ({ world, pick }) => moveOn(world, pick)),
  reshapeRemote: kind(1, ({ world, pick }) => world.reshape(world.topics[1], pick)),
  prune: kind(2, ({ world }) => world.prune()),
  crashOne: kind(1, ({ world, pick }) => {
    world.crash(pick);
    world.begin();
  }),
  /** The source forgets a seal. The remote may then go back to before or after the source's restore. */
  undoSeal: kind(3, async ({ world, pick }) => {
    const [source, remote] = world.topics;
    world.write(pick, true);
    if (pick % 5 === 0) world.reshape(source, pick);
    await world.backUp(source);
    await moveOn(world, pick);
    if (pick % 4 < 2) world.prune();
    await world.backUp(remote);
    await restoreApart(world, source, pick);
    if (pick % 7 === 0) await world.backUp(remote);
    await moveOn(world, pick);
    if (pick % 2 === 0) await restoreApart(world, remote, pick >> 1);
  }),
};

/** The events of a third part. The remote prunes its sealed segments, after a restore before any process can look. */
export const PRUNING_HAPPENINGS: Readonly<Record<string, Kind<Event>>> = {
  pruneRemote: kind(1, async ({ world, pick }) => {
    if (pick % 3 === 0) world.crash();
    await reshapeAndPrune(world, pick);
    world.begin();
  }),
  pruneRestored: kind(2, async ({ world, pick }) => {
    const [, remote] = world.topics;
    // Segments of different ages need different creation times.
    await world.timeline.advance(1);
    await world.backUp(remote);
    world.write(pick, pick % 2 === 0);
    if (pick % 4 === 0) await moveOn(world, pick);
    if (pick % 5 < 2) await reshapeAndPrune(world, pick >> 1);
    await restoreApart(world, remote, pick);
    if (pick % 7 > 0) await reshapeAndPrune(world, pick);
    world.begin();
    await world.timeline.advance(STEP_MS);
    world.replaceStopped();
  }),
};

async function reshapeAndPrune(world: RestoreWorld, pick: number): Promise<void> {
  for (let i = 0; i <= pick % 3; i++) world.reshape(world.topics[1], (pick >> 2) + i);
  await world.pruneRemote();
}

/** Writes to all segments, seals some, and gives the replicator time to drain them. */
async function moveOn(world: RestoreWorld, pick: number): Promise<void> {
  world.writeAll();
  world.reshape(world.topics[0], pick);
  world.writeAll();
  world.begin();
  await world.timeline.advance(DRAIN_MS);
}

async function restoreApart(world: RestoreWorld, topic: MemoryTopic, pick: number): Promise<void> {
  do await world.timeline.advance(DRAIN_MS);
  while (!world.judge.isSeparate());
  if (pick % 3 === 0) world.crash();
  await world.restore(topic);
}

const HAPPENINGS = { ...RESTORE_HAPPENINGS, ...SLOW_RESTORE_HAPPENINGS, ...PRUNING_HAPPENINGS };
const DRAIN_MS = 3_000;
const STEP_MS = 1_000;
const SETTLE_LIMIT_MS = 300_000;

export async function simulateRestores(schedule: SimulationSchedule, settings: SimulationSettings) {
  const world = new RestoreWorld(schedule, settings);
  const { timeline, judge } = world;
  await timeline.advance(schedule.begunMs);
  for (const { type, at, pick, afterMs } of schedule.happenings) {
    await timeline.advance(afterMs);
    await HAPPENINGS[type]?.act({ world, topic: world.topics[at % 2] as MemoryTopic, pick });
  }
  world.begin();
  for (let ms = 0; ; ms += STEP_MS) {
    await timeline.advance(STEP_MS);
    const missing = judge.missing(await world.cursors.load());
    if (missing === undefined) break;
    if (ms > SETTLE_LIMIT_MS) throw new BrokenInvariant(missing);
  }
  await timeline.advance(2 * STEP_MS);
  const misplaced = judge.misplaced();
  if (misplaced !== undefined) throw new BrokenInvariant(misplaced);
  return { counts: world.counts, steps: world.clock.steps };
}
