/** A topic in memory as the destination of replication from one source cluster. */
import { producerKey } from '../../../modules/dedup-keys/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import { watermarkIn } from '../../copies/index.js';
import type { RemotePin, RemoteSupport, RemoteTopic, StoredEntry } from '../../ports/index.js';
import { MemoryProducer } from './producer.js';
import type { SegmentLog } from './segment-log.js';
import type { MemoryTopicStore } from './store.js';

/** Which guarantees a `MemoryTopic` gives as the destination of replication. */
export interface MemoryRemoteOptions {
  /** Who detects duplicates: the topic itself (`window`, the default), or the replicator, by reading the topic (`readBack`). */
  readonly dedup?: RemoteSupport['dedup'];
  /** If true, a failed send also fails all sends after it; default true. */
  readonly failStop?: boolean;
}

/** Page size, in entries, when the replicator reads stored entries back. */
const READ_BACK_ENTRIES = 100;

export function memoryRemote(
  store: MemoryTopicStore,
  sourceCluster: string,
  { dedup = 'window', failStop = true }: MemoryRemoteOptions,
): RemoteTopic {
  const supports: RemoteSupport = { dedup, failStop };
  const remote: RemoteTopic = {
    cluster: store.cluster,
    identity: async () => store.identity,
    maxEntryBytes: store.maxEntryBytes,
    supports,
    async *layouts(signal) {
      for await (const { epoch, active, segments } of store.watch(signal)) {
        yield { cluster: store.cluster, epoch, active, segments };
      }
    },
    open: async (source, segmentId, onResult) => {
      const name = producerKey(sourceCluster, source);
      const log = store.logs.get(segmentId);
      if (log === undefined || log.sealed)
        return { type: 'sealed', reason: `segment ${segmentId} takes no more writes` };
      if (log.producers.has(name)) return { type: 'fenced', reason: `a producer ${name} is open` };
      const { maxEntryBytes } = store;
      const producer = new MemoryProducer({ log, name, sourceCluster, supports, maxEntryBytes }, onResult);
      log.producers.set(name, producer);
      const known = dedup === 'window' ? log.window.watermark(name) : undefined;
      return { type: 'opened', producer, ...(known === undefined ? {} : { watermark: known }) };
    },
    watermark: async (source, segmentId) => {
      if (dedup !== 'window') return { type: 'unsupported', reason: 'this remote is read back' };
      const log = store.logs.get(segmentId);
      if (log === undefined) return { type: 'pruned' };
      return watermarkIn(log.window, producerKey(sourceCluster, source));
    },
    async *readBack(segmentId, range, signal) {
      if (dedup !== 'readBack') throw new IsthmusError('invalidOperation', 'this remote keeps dedup windows');
      yield* readBack(store.log(segmentId), range, signal);
    },
  };
  if (dedup === 'window') return remote;
  const holds: RemoteTopic['holds'] = async (segmentId, evidence) => store.log(segmentId).holds(evidence);
  return { ...remote, holds, pin: pin(store, sourceCluster) };
}

/**
 * Yields a range of stored entries in pages. Throws if entries are deleted during the read: skipping them would make the
 * replicator think that they were never stored, and resend them.
 */
async function* readBack(
  log: SegmentLog,
  { after, through }: Parameters<RemoteTopic['readBack']>[1],
  signal: AbortSignal,
): AsyncGenerator<readonly StoredEntry[], void, undefined> {
  signal.throwIfAborted();
  if (through === 'end' && !log.sealed) throw new Error('the segment is not sealed, so it has no final end');
  const to = through === 'end' ? log.end : log.placeAfter(through);
  if (to > log.end) throw new Error('the segment does not reach that far');
  for (let place = Math.max(log.placeAfter(after), log.start); place < to; place += READ_BACK_ENTRIES) {
    signal.throwIfAborted();
    if (log.isUndone) throw new Error('the topic was restored');
    if (log.pruned || place < log.start) throw new Error('the entries were trimmed before they were read back');
    yield log.slice(place, Math.min(to, place + READ_BACK_ENTRIES));
  }
}

/** Returns the pin, which retains entries for read-back. All replicators of one source cluster share it. */
function pin(store: MemoryTopicStore, sourceCluster: string): RemotePin {
  const name = `isthmus.${sourceCluster}`;
  store.subscribe(name, 'pin');
  return {
    position: async (segmentId) => store.log(segmentId).acknowledged(name),
    end: async (segmentId) => store.log(segmentId).last,
    move: async (segmentId, position) => {
      const log = store.log(segmentId);
      log.acknowledge(name, log.placeAfter(position));
    },
    retains: async (segmentId, position) => store.log(segmentId).start <= store.log(segmentId).placeAfter(position),
    remove: async () => store.unsubscribe(name),
  };
}
