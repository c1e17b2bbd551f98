/** Simulates the source topic for a process that replicates it. */

import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import type { Layout } from '../../../../src/modules/layout/index.js';
import { firstEntries } from '../../../../src/supervisor/core/replication/index.js';
import type { EntryRead, EntrySource, SegmentClaim } from '../../../../src/supervisor/ports/index.js';
import { never, Outage } from '../../../../src/testing/simulator/process.js';
import { followLayout, KnownTopic } from '../cluster/layout-stream.js';
import { gapAfter, hasLedgers, shownPosition } from '../cluster/ledgers.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Direction, ReplicatorProcess } from './direction.js';

const DISCARDING = { cause: 'the source discards backlogs', beforeMs: Number.POSITIVE_INFINITY };

const LATE_LAYOUT_MS = 1_000;

/** Delays an update if the fault `layoutLate` is pending. Meanwhile, the process reads the cursors of segments that it does not know. */
async function* sometimesLate(
  link: Direction,
  process: ReplicatorProcess,
  layouts: AsyncIterable<Layout>,
  signal: AbortSignal,
): AsyncGenerator<Layout> {
  for await (const layout of layouts) {
    if (!process.isOutdated && link.fails('layoutLate')) await process.clock.sleep(LATE_LAYOUT_MS, signal);
    yield layout;
  }
}

export function sourcePort(link: Direction, process: ReplicatorProcess): EntrySource {
  const { source, remote } = link;
  const { acknowledged } = source.toward(remote.cluster);
  const known = new KnownTopic(source);
  const logOf = (segmentId: number): SegmentLog => {
    const log = source.logs.get(segmentId);
    if (log === undefined) throw new Outage(`segment ${segmentId} does not exist`);
    return log;
  };
  return {
    cluster: source.cluster,
    layouts: (signal) =>
      sometimesLate(
        link,
        process,
        followLayout(process, source, () => known.seen().layout, signal),
        signal,
      ),
    ...(link.isShared ? { claim: (segmentId, signal) => claim(link, process, segmentId, signal) } : {}),
    lastPosition: (segmentId) => process.call('lastPosition', () => logOf(segmentId).lastPosition),
    acknowledged: (segmentId) =>
      process.call('acknowledged', () => shownPosition(acknowledged.get(logOf(segmentId).segmentId))),
    ...(hasLedgers(link.world.schedule) && {
      discardRules: () => process.call('discardRules', () => (link.losses.hasDiscarded ? [DISCARDING] : [])),
    }),
    holds: (segmentId, evidence) => {
      const isSameTopic = known.request();
      return process.call('holds', () => {
        if (!isSameTopic()) throw new Outage('the topic was deleted');
        return logOf(segmentId).holds(evidence);
      });
    },
    backlog: (segmentId) =>
      process.call('backlog', () => {
        const log = logOf(segmentId);
        return log.entries.length - Math.max(log.trimmed, log.indexAfter(acknowledged.get(segmentId)));
      }),
    read: (segmentId, after, limits) => read(link, process, known, segmentId, after, limits),
    acknowledge: (segmentId, position) => {
      if (!process.begins('acknowledge')) return never();
      const isSameTopic = known.request();
      if (isSameTopic()) link.checks.acknowledging(segmentId, position);
      return process.call('acknowledge', () => {
        if (link.fails('acknowledgementLost')) throw new Outage('the acknowledgement is lost');
        if (!isSameTopic()) throw new Outage('the topic was deleted');
        const log = logOf(segmentId);
        if (log.indexAfter(acknowledged.get(segmentId)) < log.indexAfter(position)) {
          acknowledged.set(segmentId, position);
        }
      });
    },
    release: () => process.call('releaseSubscription', () => acknowledged.clear()),
  };
}

async function claim(
  link: Direction,
  process: ReplicatorProcess,
  segmentId: number,
  signal: AbortSignal,
): Promise<SegmentClaim> {
  const claimed = await link.claims.claim(process, segmentId, signal);
  process.sentOf(segmentId).messages.clear();
  process.sentOf(segmentId).sends.clear();
  return claimed;
}

function read(
  link: Direction,
  process: ReplicatorProcess,
  known: KnownTopic,
  segmentId: number,
  after: SourcePosition | undefined,
  { signal, reportsGaps, ...limits }: Parameters<EntrySource['read']>[2],
): Promise<EntryRead> {
  if (!process.begins('read')) return never();
  const isSameTopic = known.request();
  return new Promise((resolve, reject) => {
    const fail = () => process.later(() => reject(new Outage('the source cannot be reached')));
    const serve = () => {
      if (!process.isAlive || signal.aborted) return reject(signal.reason);
      const log = link.source.logs.get(segmentId);
      if (log === undefined || !isSameTopic() || link.fails('readFails')) return fail();
      const gap = reportsGaps && hasLedgers(link.world.schedule) ? gapAfter(log, after) : undefined;
      if (gap !== undefined) return process.later(() => resolve({ entries: [], ended: false, gap }));
      const from = Math.max(log.indexAfter(after), log.trimmed);
      if (from >= log.entries.length && !log.sealed) return log.waiting.add(() => process.later(serve));
      const entries = firstEntries(log.entries.slice(from, from + limits.maxEntries), limits);
      const ended = log.sealed && from + entries.length >= log.entries.length;
      return process.later(() => resolve({ entries, ended }));
    };
    process.later(serve);
  });
}
