/** Simulates the remote topic for a process that replicates to it. */
import { producerKey, type SegmentIdentity } from '../../../../src/modules/dedup-keys/index.js';
import { encodeMessage, joinBuffers, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { watermarkIn } from '../../../../src/supervisor/copies/index.js';
import type { OpenResult, RemoteTopic, StoredEntry } from '../../../../src/supervisor/ports/index.js';
import { Outage } from '../../../../src/testing/simulator/process.js';
import { followLayout, KnownTopic } from '../cluster/layout-stream.js';
import { MOVE_ENTRY_BYTES } from '../moves/rules.js';
import { Connection, type Sender } from './connection.js';
import type { Direction, ReplicatorProcess } from './direction.js';
import { createPin, pinPort } from './pin-port.js';

const BARRIER = joinBuffers(
  encodeMessage(new Uint8Array(0), {
    outer: { producerName: 'barrier', sequenceId: 0n, publishTimeMs: 0, markerType: 1000 },
    stamp: false,
  }),
);

const MAX_ENTRY_BYTES = 16_384;
/** Page size of a simulated read-back, in entries. */
const PIECE = 5;

export function remotePort(link: Direction, process: ReplicatorProcess): RemoteTopic {
  const { source, remote, supports } = link;
  const known = new KnownTopic(remote);
  const { pin, hold } = pinPort(link, process, known);
  const holds: RemoteTopic['holds'] = (segmentId, evidence) =>
    process.call('holds', () => remote.logs.get(segmentId)?.holds(evidence) ?? true);
  return {
    cluster: remote.cluster,
    maxEntryBytes: link.world.move === undefined ? MAX_ENTRY_BYTES : MOVE_ENTRY_BYTES,
    supports,
    layouts: (signal) => followLayout(process, remote, () => known.seen().remoteLayout(), signal),
    async open(from, segmentId, onResult) {
      const onClose = await hold();
      let result: OpenResult | undefined;
      try {
        result = await open(link, process, known, from, segmentId, { onResult, onClose });
        return result;
      } finally {
        if (result?.type !== 'opened') onClose();
      }
    },
    watermark: (from, segmentId) =>
      process.call('watermark', () => {
        if (link.fails('recoverFails')) return { type: 'unavailable', reason: 'no answer' } as const;
        const log = remote.logs.get(segmentId);
        if (log === undefined) return { type: 'pruned' } as const;
        return watermarkIn(log.window, producerKey(source.cluster, from));
      }),
    readBack: (segmentId, { after, through }, signal) => {
      const log = remote.logs.get(segmentId);
      if (log !== undefined && process.isAlive && !signal.aborted) link.checks.readingBack(process, log, after);
      return readBack(link, process, segmentId, after, through);
    },
    ...(supports.dedup === 'window' ? {} : { pin, holds }),
  };
}

async function open(
  link: Direction,
  process: ReplicatorProcess,
  known: KnownTopic,
  from: SegmentIdentity,
  segmentId: number,
  sender: Sender,
): Promise<OpenResult> {
  const { source, remote } = link;
  return process.call('open', (): OpenResult => {
    const log = remote.logs.get(segmentId);
    const name = producerKey(source.cluster, from);
    if (link.fails('openFails')) return { type: 'unavailable', reason: 'the remote cannot be reached' };
    if (log === undefined && remote.layout.segments.get(segmentId)?.state === 'active') {
      return { type: 'unavailable', reason: `segment ${segmentId} does not exist yet` };
    }
    if (!known.hasShape(segmentId)) {
      return { type: 'unavailable', reason: `segment ${segmentId} belongs to a new topic` };
    }
    if (log === undefined || log.sealed) return { type: 'sealed', reason: 'the segment takes no more writes' };
    createPin(link);
    if (link.quota.refuses(log)) return { type: 'throttled', reason: 'the backlog exceeds the quota' };
    if (log.names.has(name)) {
      link.count('fenced');
      return { type: 'fenced', reason: `a producer ${name} is open` };
    }
    link.checks.opened(log, from.segmentId);
    const connection = new Connection(link, process, log, from.segmentId, name, BARRIER, sender);
    if (!process.isAlive || link.fails('openAnswerLost')) {
      connection.abandon();
      throw new Outage('the remote did not answer');
    }
    const watermark = link.world.schedule.tellsWatermarks ? log.window.watermark(name) : undefined;
    return { type: 'opened', producer: connection, ...(watermark === undefined ? {} : { watermark }) };
  });
}

async function* readBack(
  link: Direction,
  process: ReplicatorProcess,
  segmentId: number,
  after: SourcePosition | undefined,
  through: SourcePosition | 'end',
): AsyncGenerator<readonly StoredEntry[], void, undefined> {
  link.count('readBack');
  for (let last = after; ;) {
    const { piece, isLast } = await process.call('readBack', () => {
      const log = link.remote.logs.get(segmentId);
      if (log === undefined || (through === 'end' && !log.sealed) || link.fails('recoverFails')) {
        throw new Outage('the remote cannot be reached');
      }
      const from = Math.max(log.indexAfter(last), log.trimmed);
      const to = through === 'end' ? log.entries.length : log.indexAfter(through);
      return { piece: log.entries.slice(from, Math.min(to, from + PIECE)), isLast: from + PIECE >= to };
    });
    if (piece.length > 0) yield piece;
    if (isLast) return;
    last = piece.at(-1)?.position;
  }
}
