/** Ends a simulation of replicators: waits until everything is replicated, and checks the final state. */
import { equalShapes, shapeOf } from '../../../../src/modules/join-lattice/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { isRecordOf, type Topic } from '../cluster/topic.js';
import type { SimulatedDirection } from '../link/link.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';

/** Interval at which the simulated operator reads the status, in milliseconds. */
const OPERATOR_MS = 300;

/** How many times the simulator tries to prune all sealed segments. Pruning waits for pins, which advance slowly when idle. */
const COLLECTIONS = 40;

const RETRY_MS = 1_200;
const SETTLE_LIMIT_MS = 60_000;

/** Runs until the stored cursors of all remotes include all entries. Throws `BrokenInvariant` if this takes too long. */
export async function settle(world: ReplicationWorld): Promise<void> {
  const { clock, timeline, links } = world;
  const untilMs = clock.nowMs + SETTLE_LIMIT_MS;
  for (let operateAtMs = clock.nowMs + OPERATOR_MS, i = 0; ; i++) {
    const nextAtMs = clock.nextAtMs ?? operateAtMs;
    if ((i % 8 === 0 || nextAtMs >= operateAtMs) && links.every((link) => isSettled(link))) return;
    if (nextAtMs < operateAtMs) await timeline.step();
    else {
      await timeline.advance(operateAtMs - clock.nowMs);
      operateAtMs += OPERATOR_MS;
      for (const link of links) link.operate();
    }
    if (clock.nowMs <= untilMs) continue;
    const waiting = links.filter((link) => !isSettled(link)).map(describe);
    throw new BrokenInvariant(`progress: replication does not come to an end: ${waiting.join('; ')}`);
  }
}

export function checkComplete(world: ReplicationWorld): void {
  for (const link of world.links) {
    for (const { segmentId } of link.source.layout.segments.values()) world.checkDelivered(link, segmentId);
  }
}

/** Checks that each message which the source has discarded, and which the remote lacks, was reported as lost. */
export function checkReported({ links }: ReplicationWorld): void {
  for (const link of links) {
    const lost = link.losses.unreported((entry) => link.checks.lacks(entry));
    if (lost !== undefined) throw new BrokenInvariant(`reports: ${link.name} has lost ${lost} without a report`);
  }
}

/**
 * Writes entries that each fit into one bucket, and checks that they are replicated verbatim. Skips this check if the clusters
 * have different shapes, which happens when a host cannot create every boundary.
 */
export async function checkVerbatim(world: ReplicationWorld): Promise<void> {
  const [first, ...others] = world.topics.map(({ layout }) => shapeOf(layout));
  const areEqual = others.every((shape) => first !== undefined && equalShapes(first, shape));
  world.count(areEqual ? 'shapesMet' : 'shapesApart');
  if (!areEqual) return;
  // If a replicator has failed, wait for its retry, because until then it may use a stale layout.
  const workers = world.links.flatMap((link) => link.workers);
  if (workers.some(({ replicator }) => replicator.status().failure !== undefined))
    await world.timeline.advance(RETRY_MS);
  const before = world.counts.get('opened') ?? 0;
  for (const [i, topic] of world.topics.entries()) {
    if (!world.links.some(({ source }) => source === topic)) continue;
    for (let pick = 0; pick < 3 * topic.layout.active.length; pick++) {
      world.write(i, pick % 3 === 0 ? 'single' : 'batch', pick * 7);
    }
  }
  await settle(world);
  checkComplete(world);
  const opened = (world.counts.get('opened') ?? 0) - before;
  if (opened > 0) throw new BrokenInvariant(`verbatim: ${opened} payloads were opened, although all entries fit`);
}

/**
 * Checks that a move reports its losses while the source is idle. Then writes to every partition, because a pin stays before the
 * copies of entries that the source has discarded until the cursor has passed a later entry.
 */
export async function checkIdleMove(world: ReplicationWorld): Promise<void> {
  // A segment that waits for an operator reports nothing.
  for (const link of world.links) link.operate();
  await world.timeline.advance(2 * RETRY_MS);
  await world.settle();
  checkReported(world);
  if (!world.links.some(({ losses }) => losses.hasDiscarded)) return;
  for (const segment of world.topicAt(0).layout.active) world.writeTo(0, segment);
  await world.settle();
}

/** Prunes all sealed segments. Throws `BrokenInvariant` if a replicator still needs one of them after many attempts. */
export async function collectGarbage(world: ReplicationWorld): Promise<void> {
  let kept: string | undefined;
  for (let round = 0; round < COLLECTIONS; round++) {
    await world.timeline.advance(OPERATOR_MS);
    for (const link of world.links) link.operate();
    for (const [i, topic] of world.topics.entries()) for (const _ of topic.layout.segments) world.prune(i);
    kept = [...world.topics.map(firstSealed), ...world.links.map(firstPinned)].find((found) => found !== undefined);
    if (kept === undefined) return;
  }
  throw new BrokenInvariant(`garbage: ${kept} is still kept`);
}

/**
 * True if the remote has caught up with the source. The optional map `lengths` limits the check to the first n entries of each
 * segment; sealed segments then need not be drained.
 */
export function isSettled({ source, remote }: SimulatedDirection, lengths?: ReadonlyMap<number, number>): boolean {
  const { records } = source.toward(remote.cluster);
  for (const segment of source.layout.segments.values()) {
    const { segmentId, state } = segment;
    const stored = records.get(segmentId);
    const record = stored !== undefined && isRecordOf(segment, stored) ? stored : undefined;
    const log = source.logs.get(segmentId);
    if (log === undefined) continue;
    // Entries that the source has already deleted count as settled.
    const to = Math.max(log.trimmed, log.indexAfter(record?.settled));
    if (record?.drained === true) continue;
    const length = lengths === undefined ? log.entries.length : (lengths.get(segmentId) ?? 0);
    if (to < length || (state === 'sealed' && lengths === undefined)) return false;
  }
  return true;
}

function describe({ name, workers }: SimulatedDirection): string {
  const waits = workers.flatMap((worker) => {
    const { failure = '', segments } = worker.replicator.status();
    const open = segments.filter(({ state }) => state !== 'drained');
    return open.map(({ segmentId, waitingFor, lanes }) => {
      return `${worker.name}/${segmentId} ${failure} ${JSON.stringify(waitingFor)} ${JSON.stringify(lanes)}`;
    });
  });
  return `${name} ${waits.join(', ')}`;
}

function firstSealed({ cluster, layout }: Topic): string | undefined {
  const sealed = [...layout.segments.values()].find(({ state }) => state === 'sealed');
  return sealed === undefined ? undefined : `sealed segment ${sealed.segmentId} of ${cluster}`;
}

function firstPinned({ source, remote, supports }: SimulatedDirection): string | undefined {
  if (supports.dedup === 'window' || remote.released.has(source.cluster)) return undefined;
  const pins = remote.pin(source.cluster);
  const log = [...remote.logs.values()].find((one) => one.indexAfter(pins.get(one.segmentId)) < one.entries.length);
  return log && `the last entry of segment ${log.segmentId} of ${remote.cluster}, pinned by ${source.cluster},`;
}
