import { pruneSegment, rolloverSegments } from '../../../../src/modules/layout/index.js';
import { isClassic } from '../cluster/classic-layouts.js';
import { endLedger } from '../cluster/ledgers.js';
import type { ReplicationWorld } from '../worlds/replication-world.js';
import type { SimulatedDirection } from './link.js';
import { discard } from './link-faults.js';

/**
 * Lets the source drop the whole backlog of a segment, as after a time to live, or after the subscription was deleted. Then the
 * source deletes the ledger or, if nothing else needs it, the sealed segment.
 */
export function dropBacklog(world: ReplicationWorld, link: SimulatedDirection, pick: number): void {
  const { source } = link;
  const logs = [...source.logs.values()];
  const log = logs[pick % logs.length];
  if (log === undefined) return;
  if (pick % 2 === 0) link.replaceAll();
  discard(link, world.truth, log, log.entries.length);
  const { segmentId } = log;
  const at = world.topics.indexOf(source);
  const isNeeded = world.links.some((other) => other !== link && (other.source === source || other.remote === source));
  if (!isNeeded && pick % 5 < 2 && !isClassic(source.layout)) {
    world.change(at, 'rollover', (layout, nowMs) => rolloverSegments(layout, [segmentId], { nowMs }));
  }
  const segment = source.layout.segments.get(segmentId);
  if (segment?.state !== 'sealed') return log.sealed ? undefined : endLedger(world, link, log);
  if (isNeeded || segment.parentIds.some((id) => source.layout.segments.has(id))) return;
  world.change(at, 'prunedUndrained', (layout) => pruneSegment(layout, segmentId));
}
