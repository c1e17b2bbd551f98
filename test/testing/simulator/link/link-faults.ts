/** Faults of the connections, the source and the remote while one topic is replicated to one remote. */
import { recordOf, resetChanges } from '../../../../src/supervisor/core/replication/index.js';
import type { StoredEntry } from '../../../../src/supervisor/ports/index.js';
import type { Truth } from '../checks/truth.js';
import type { SegmentLog } from '../cluster/log.js';
import type { SimulatedDirection } from './link.js';

/** Injects a temporary stall into the producer connection that carries the replicator's next send. */
export function stall(link: SimulatedDirection, pick: number): void {
  link.onSend.push((connection) => {
    link.count('stalled');
    connection.stall(pick % 4 === 0 ? 'there' : 'back', 20 + pick);
  });
}

/** Seals the remote segment that the next send goes to, while the send or its result is in flight. */
export function sealInFlight(link: SimulatedDirection, pick: number, seal: (segmentId: number) => void): void {
  link.onSend.push((connection) => {
    // Sometimes delay this connection, so that sends on other connections arrive earlier.
    if (pick % 3 !== 0) connection.stall(pick % 3 === 1 ? 'there' : 'back', 20 + pick);
    link.clock.schedule(pick % (pick % 3 === 0 ? 8 : 40), () => {
      if (!connection.isOpen || connection.inFlight === 0) return;
      link.count('sealedInFlight');
      seal(connection.log.segmentId);
    });
  });
}

/** Kills the process while a re-batched entry is sent, and changes the remote layout before another process starts. */
export function tear(link: SimulatedDirection, change: () => void): void {
  link.onPart.push(() => {
    link.count('torn');
    change();
    link.crash();
  });
}

/** Breaks the connection that carries the next send. The server notices the break immediately or after a delay. */
export function cut(link: SimulatedDirection, pick: number): void {
  link.onSend.push((connection) => {
    link.clock.schedule(Math.floor(link.random() * 2 * link.delayMs()), () => {
      if (!connection.isOpen) return;
      if (connection.inFlight > 0) link.disturb('ambiguous');
      connection.cut(pick % 3 === 0 ? 0 : pick);
    });
  });
}

/** Lets a remote segment exceed its quota: any one now, or that of the next send, while its result is on the way. */
export function exceedQuota(link: SimulatedDirection, pick: number): void {
  const logs = [...link.remote.logs.values()];
  const log = logs[pick % logs.length];
  if (pick % 3 === 0 && log !== undefined) return link.quota.exceed(log);
  link.onSend.push((connection) => {
    connection.stall('back', 100);
    link.clock.schedule(50, () => link.quota.exceed(connection.log));
  });
}

/** Lets the source delete entries that were not replicated yet, as it does because of a TTL or a quota. */
export function evict(link: SimulatedDirection, truth: Truth, pick: number): void {
  const { source, remote } = link;
  const logs = [...source.logs.values()];
  const log = logs[pick % logs.length];
  if (log === undefined || log.entries.length === 0) return;
  const from = log.indexAfter(source.toward(remote.cluster).acknowledged.get(log.segmentId));
  discard(link, truth, log, Math.min(log.entries.length, from + 1 + (pick % 3)));
}

/** Lets the source acknowledge the first `to` entries of a segment on behalf of the replicator. */
export function discard(link: SimulatedDirection, truth: Truth, log: SegmentLog, to: number): void {
  const { source, remote } = link;
  const { acknowledged, records } = source.toward(remote.cluster);
  const entries = truth
    .inSegment(source.cluster, log.segmentId)
    .slice(log.indexAfter(acknowledged.get(log.segmentId)), to);
  const hasBegun = [...source.layout.segments.values()].some((segment) => {
    const record = recordOf(segment, records);
    if (record === undefined || !source.descends(log.segmentId, segment.segmentId)) return false;
    const isKnown = (record.settled ?? record.emptyUpTo) !== undefined;
    return segment.segmentId === log.segmentId
      ? isKnown
      : log.segmentId >= (record.firstNewSegmentId ?? Number.POSITIVE_INFINITY);
  });
  link.losses.discard(entries, hasBegun);
  if (entries.length === 0) return;
  for (const entry of entries) {
    if (!link.isOwed(entry)) continue;
    entry.excused.set(remote.cluster, 'evicted');
    // A chunked message cannot be completed once the source has evicted one chunk, so stop expecting its chunks on the remote.
    for (const chunk of entry.chunk === undefined ? [] : (entry.messages[0]?.entries ?? [])) {
      chunk.excused.set(remote.cluster, 'evicted');
    }
    link.count('evicted');
  }
  acknowledged.set(log.segmentId, (log.entries[to - 1] as StoredEntry).position);
}

/** Lets the source crash and lose its latest acknowledgements. Entries that it has deleted stay deleted. */
export function forgetAcknowledgements(link: SimulatedDirection, pick: number): void {
  const { acknowledged } = link.source.toward(link.remote.cluster);
  for (const [segmentId, position] of acknowledged) {
    const log = link.source.logs.get(segmentId);
    if (log === undefined) continue;
    const to = Math.max(log.trimmed, log.indexAfter(position) - 1 - (pick % 5));
    const before = log.entries[to - 1];
    if (before === undefined) acknowledged.delete(segmentId);
    else acknowledged.set(segmentId, before.position);
    link.count('acksForgotten');
  }
}

/** Simulates an operator's reset that no process learns of in advance, because none has answered. */
export function missReset(link: SimulatedDirection): void {
  if (!link.isShared) return;
  const { records } = link.source.toward(link.remote.cluster);
  link.checks.resetting(records);
  link.losses.reset();
  for (const [segmentId, record] of resetChanges(records)) {
    if (record === undefined) records.delete(segmentId);
    else records.set(segmentId, record);
  }
  link.disturb('resetMissed');
}

/** Lets the remote move a pin to the end of its segment. Brokers do this because of a TTL or a quota. */
export function losePin(link: SimulatedDirection, pick: number): void {
  if (link.supports.dedup !== 'readBack') return;
  const logs = [...link.remote.logs.values()];
  const log = logs[pick % logs.length];
  if (log?.lastPosition === undefined) return;
  link.remote.pin(link.source.cluster).set(log.segmentId, log.lastPosition);
  link.incidents.hasLostPin = true;
  link.count('pinMovedByForce');
}
