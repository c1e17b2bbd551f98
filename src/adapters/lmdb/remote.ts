/**
 * The topic as the destination of replication from one source cluster. The transaction that stores an entry also checks whether
 * it is a duplicate. After a failed send, all later ones fail too, because an entry is stored only if its predecessor is.
 */
import { producerKey, type SegmentIdentity } from '../../modules/dedup-keys/index.js';
import { IsthmusError, messageOf } from '../../modules/errors.js';
import {
  callHost,
  detached,
  hasOtherChecksum,
  unavailable,
  watermarkIn,
  withoutReadBack,
} from '../../platform/index.js';
import type { OpenResult, RemoteProducer, RemoteTopic, Send, SendResult, WatermarkResult } from '../../ports/index.js';
import { appendEntry, checkSize } from './append.js';
import { StoreStopped, type Tables } from './environment.js';
import { adoptOldProducer, hasOldProducer } from './old-producer-names.js';
import type { TopicState } from './topic-state.js';
import { producerWindow } from './windows.js';

interface Opening {
  readonly topic: TopicState;
  readonly segmentId: number;
  readonly producer: string;
  readonly lock: string;
  onResult(result: SendResult): void;
}

export function remoteTopic(topic: TopicState, sourceCluster: string): RemoteTopic {
  const adopted = new Set<string>();
  /** Runs `work` with the producer name of a source segment, after its dedup state is stored under that name. */
  const withName = async <T>(source: SegmentIdentity, work: (producer: string) => Promise<T>): Promise<T> => {
    const producer = producerKey(sourceCluster, source);
    if (!adopted.has(producer) && hasOldProducer(topic, sourceCluster, source)) {
      await topic.environment.transact(() => adoptOldProducer(topic, sourceCluster, source));
      adopted.add(producer);
    }
    return work(producer);
  };
  return {
    cluster: topic.cluster,
    identity: async () => topic.identity,
    maxEntryBytes: topic.maxEntryBytes,
    supports: { dedup: 'window', failStop: true },
    layouts: (signal) =>
      topic.layouts(signal, ({ epoch, active, segments }) => ({ cluster: topic.cluster, epoch, active, segments })),
    open: (source, segmentId, onResult) =>
      withName(source, (producer) =>
        open({ topic, segmentId, producer, lock: `${segmentId}/${producer}`, onResult }),
      ).catch(unavailable),
    watermark: (source, segmentId) =>
      withName(source, (producer) => watermark(topic, segmentId, producer)).catch(unavailable),
    // biome-ignore lint/correctness/useYield: this generator always throws.
    async *readBack() {
      withoutReadBack();
    },
  };
}

async function open(opening: Opening): Promise<OpenResult> {
  const { topic, segmentId, producer, lock } = opening;
  if (topic.environment.tables.segments.get([topic.id, segmentId])?.state !== 'open') return closed(segmentId);
  if (topic.producers.has(lock)) return { type: 'fenced', reason: `${producer} is open on segment ${segmentId}` };
  topic.producers.add(lock);
  // Read the watermark after all queued writes, because a previous producer with the same name may still have writes queued.
  const opened = await topic.environment
    .transact((tables): OpenResult => {
      if (tables.segments.get([topic.id, segmentId])?.state !== 'open') return closed(segmentId);
      const watermark = producerWindow(tables, topic.id, segmentId, producer).watermark(producer);
      return { type: 'opened', producer: producerOf(opening), ...(watermark === undefined ? {} : { watermark }) };
    })
    .catch(unavailable);
  if (opened.type !== 'opened') topic.producers.delete(lock);
  return opened;
}

function producerOf(opening: Opening): RemoteProducer {
  const { topic, segmentId, lock } = opening;
  const write = guardedStore(opening);
  let closed = false;
  const tell = (result: SendResult | undefined) => {
    if (result?.type === 'stored') topic.wakeSegments([segmentId]);
    if (result !== undefined && !closed) callHost('the callback of a write', () => opening.onResult(result));
  };

  return {
    send(given) {
      if (closed) return;
      const send = given.incomplete ? detached(given) : given;
      const storing = topic.environment.transact((tables) => (closed ? undefined : write(tables, send)));
      void storing.then(tell, (error: unknown) => tell(failureOf(error)));
    },
    barrier: async () => withoutReadBack(),
    async close() {
      if (closed) return;
      closed = true;
      topic.producers.delete(lock);
    },
  };
}

/**
 * Keeps the checksum of a clone until the sender has seen it, as `admit` does. One `gap` is enough, because each later
 * send in flight then lacks its predecessor.
 */
function guardedStore(opening: Opening): (tables: Tables, send: Send) => SendResult {
  const { topic, segmentId, producer } = opening;
  const windowIn = (tables: Tables) => producerWindow(tables, topic.id, segmentId, producer);
  let isDoubted = false;
  return (tables, send) => {
    const mustWait = isDoubted && windowIn(tables).offer(producer, send).type === 'accept';
    const result: SendResult = mustWait ? { type: 'gap' } : store(tables, opening, send);
    isDoubted = result.type === 'duplicate' && hasOtherChecksum(windowIn(tables), producer, send);
    return result;
  };
}

function store(tables: Tables, { topic, segmentId, producer }: Opening, send: Send): SendResult {
  const state = tables.segments.get([topic.id, segmentId])?.state;
  if (state !== 'open') return closed(segmentId);
  checkSize(topic, send.buffers);
  const result = appendEntry(tables, topic, segmentId, send.buffers, producer, send);
  return result.type === 'sealed' ? closed(segmentId) : result;
}

function watermark(topic: TopicState, segmentId: number, producer: string): Promise<WatermarkResult> {
  return topic.environment.transact((tables): WatermarkResult => {
    const state = tables.segments.get([topic.id, segmentId])?.state;
    if (state === undefined || state === 'deleted') return { type: 'pruned' };
    return watermarkIn(producerWindow(tables, topic.id, segmentId, producer), producer);
  });
}

function failureOf(error: unknown): SendResult {
  if (error instanceof IsthmusError) {
    return { type: error.code === 'tooLarge' ? 'tooLarge' : 'rejected', reason: error.message };
  }
  return { type: error instanceof StoreStopped ? 'unavailable' : 'ambiguous', reason: messageOf(error) };
}

function closed(segmentId: number) {
  return { type: 'sealed', reason: `segment ${segmentId} takes no more writes` } as const;
}
