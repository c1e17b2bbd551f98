/** The scenario `restore`: clusters go back in time, and the remote must end with every message of the source. */

import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { Kind } from '../worlds/replication-happenings.js';
import type { SimulationSchedule, SimulationSettings } from '../worlds/schedule.js';
import { CHUNK_EXPIRY_MS } from './chunks.js';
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

/** With chunks, these events are mixed into the first part. The chunks of two producers interleave. */
export const CHUNK_HAPPENINGS: Readonly<Record<string, Kind<Event>>> = {
  chunk: kind(10, ({ world, pick }) => world.writeChunk(pick % 2, pick >> 1)),
  abandonChunks: kind(1, ({ world, pick }) => world.judge.chunked.abandon(pick % 2)),
};

/** With chunks, a schedule begins with these events. Any report of a restore is false until the first `restoreAmidChunks`. */
export const AMID_CHUNKS_HAPPENINGS: Readonly<Record<string, Kind<Event>>> = {
  reshapeAmidChunks: kind(1, async ({ world, pick }) => {
    await beginChunks(world, pick);
    await endChunks(world, pick, true);
  }),
  restoreAmidChunks: kind(2, async ({ world, pick }) => {
    const [, remote] = world.topics;
    await world.timeline.advance(STEP_MS);
    while (!world.judge.isSeparate()) await world.timeline.advance(DRAIN_MS);
    if (pick % 2 === 0) world.writeChunk(0, pick);
    await world.timeline.advance(STEP_MS);
    await world.backUp(remote);
    await beginChunks(world, pick);
    if (world.random() < 0.3) await giveUpChunks(world);
    if (world.random() < 0.2) world.crash();
    await world.restore(remote);
    // The manual forbids an early pruning, and only floors make up for it.
    await endChunks(world, pick, world.hasWindows);
  }),
};

/** Leaves a chunked message incomplete, and lets the remote get other messages after its first chunk. */
async function beginChunks(world: RestoreWorld, pick: number): Promise<void> {
  world.writeChunk(1, pick);
  world.writeAll();
  await world.timeline.advance(STEP_MS);
  if (world.random() < 0.3) world.reshape(world.topics[1], pick);
  await world.timeline.advance(STEP_MS);
}

/** The remote changes its layout and prunes, while the incomplete messages get their next chunk or are given up. */
async function endChunks(world: RestoreWorld, pick: number, mayPrune: boolean): Promise<void> {
  const sometimes = (share: number) => world.random() < share;
  for (let i = 0; i < 2; i++) if (sometimes(0.5)) world.reshape(world.topics[1], (pick >> 1) + i);
  if (mayPrune && sometimes(0.4)) await world.pruneRemote();
  world.begin();
  await world.timeline.advance(STEP_MS);
  if (sometimes(0.5)) world.write(pick >> 2, false);
  if (sometimes(0.4)) await giveUpChunks(world);
  else for (const producer of [0, 1]) world.writeChunk(producer, pick);
  await world.timeline.advance(STEP_MS);
  if (mayPrune && sometimes(0.5)) await world.pruneRemote();
  await world.timeline.advance(CHECK_MS);
  world.replaceStopped();
}

async function giveUpChunks(world: RestoreWorld): Promise<void> {
  for (const producer of [0, 1]) world.judge.chunked.abandon(producer);
  await world.timeline.advance(CHUNK_EXPIRY_MS + STEP_MS);
}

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

const HAPPENINGS = {
  ...RESTORE_HAPPENINGS,
  ...SLOW_RESTORE_HAPPENINGS,
  ...PRUNING_HAPPENINGS,
  ...CHUNK_HAPPENINGS,
  ...AMID_CHUNKS_HAPPENINGS,
};
const DRAIN_MS = 3_000;
const STEP_MS = 1_000;
/** Within this time, a replicator polls a remote with dedup windows. */
const CHECK_MS = 13_000;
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
  // A message that may stay missing can still arrive or be reported, so it counts as lost only after a further round of checks.
  const silentLosses = async () => judge.silentLosses(await world.cursors.load());
  if ((await silentLosses()).length > 0) await timeline.advance(APART_MS);
  for (const fault of await silentLosses()) world.met(fault);
  const misplaced = judge.misplaced();
  if (misplaced !== undefined) throw new BrokenInvariant(misplaced);
  return { counts: world.counts, steps: world.clock.steps };
}
