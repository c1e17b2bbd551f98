/** A topic as the destination of a replicator that can open its storage, so that no HTTP is needed. */
import { DedupWindow, producerKey } from '../../core/dedup/index.js';
import { joinBuffers } from '../../core/entry/index.js';
import { IsthmusError, messageOf } from '../../core/errors.js';
import type { Layout } from '../../core/layout/index.js';
import type { RemoteProducer, RemoteTopic, Send, SendResult } from '../../ports/index.js';
import { withoutOldSources } from './old-sources.js';
import type { TopicStore } from './topic-store.js';

const SEALED = { type: 'sealed', reason: 'the segment takes no more writes' } as const;
const RECREATED = { type: 'unavailable', reason: 'the topic was deleted and created again' } as const;

/** The producers that are open, by broker. Between processes, the dedup window keeps an entry from being stored twice. */
const OPEN = new WeakMap<object, Set<string>>();

const withoutReadBack = (): never => {
  throw new IsthmusError('invalidOperation', 'this remote keeps dedup windows, and is not read back');
};

/** One producer's place: a segment as the replicator knows it, and the name in its dedup window. */
interface Lane {
  readonly segmentId: number;
  readonly generation: number;
  readonly createdAtMs: number | undefined;
  readonly name: string;
}

export function remoteTopic(topic: TopicStore, from: string): RemoteTopic {
  const { keys, records, settings } = topic;
  const { cluster, maxEntryBytes } = settings;
  const open = OPEN.get(records) ?? new Set();
  OPEN.set(records, open);
  let known: Layout | undefined;

  /** Returns undefined if the segment was pruned. */
  const look = async (segmentId: number) => {
    const values = await records.read([keys.topic, keys.segment(segmentId)]);
    const createdAtMs = topic.stateIn(values).layout.segments.get(segmentId)?.createdAtMs;
    const segment = values.get(keys.segment(segmentId));
    if (segment === undefined) return undefined;
    if ((known?.segments.get(segmentId)?.createdAtMs ?? createdAtMs) !== createdAtMs) return RECREATED;
    return { type: 'found', ...segment, window: DedupWindow.restore(segment.window) } as const;
  };
  const unavailable = (error: unknown) => ({ type: 'unavailable', reason: messageOf(error) }) as const;

  return {
    cluster,
    maxEntryBytes,
    entryLimitName: '`maxEntryBytes` of the broker on the destination',
    supports: { dedup: 'window', failStop: true },
    async *layouts(signal) {
      for await (const layout of topic.layouts(signal)) {
        known = layout;
        yield { cluster, epoch: layout.epoch, active: layout.active, segments: layout.segments };
      }
    },
    async open(source, segmentId, onResult) {
      const found = await look(segmentId).catch(unavailable);
      if (found?.type === 'unavailable') return found;
      if (found === undefined || found.sealed) return SEALED;
      const name = producerKey(from, source);
      const place = `${keys.segment(segmentId)} ${name}`;
      if (open.has(place)) return { type: 'fenced', reason: `a producer ${name} is open` };
      open.add(place);
      const lane = { segmentId, generation: found.generation, createdAtMs: found.createdAtMs, name };
      const producer = producerOf(topic, lane, onResult, () => open.delete(place));
      const watermark = found.window.watermark(name);
      return { type: 'opened', producer, ...(watermark && { watermark }) };
    },
    async watermark(source, segmentId) {
      const found = await look(segmentId).catch(unavailable);
      if (found?.type !== 'found') return found ?? { type: 'pruned' };
      const name = producerKey(from, source);
      const [watermark, checksum] = [found.window.handedOn(name), found.window.checksum(name)];
      return { type: 'known', ...(watermark && { watermark }), ...(checksum !== undefined && { checksum }) };
    },
    readBack: withoutReadBack,
  };
}

function producerOf(
  topic: TopicStore,
  lane: Lane,
  onResult: (result: SendResult) => void,
  onClose: () => void,
): RemoteProducer {
  const waiting: Send[] = [];
  let isOpen = true;
  let isSending = false;
  const sendAll = async () => {
    isSending = true;
    // Let the sends of this turn share a transaction.
    await undefined;
    while (isOpen && waiting.length > 0) {
      const results = await store(topic, lane, firstSends(topic, waiting)).catch((error: unknown) =>
        // The transaction may be stored or not. The later sends fail too, so that none overtakes it.
        waiting.map((): SendResult => ({ type: 'ambiguous', reason: messageOf(error) })),
      );
      waiting.splice(0, results.length);
      for (const result of results) if (isOpen) onResult(result);
    }
    isSending = false;
  };
  return {
    send(send) {
      waiting.push(send);
      if (!isSending) void sendAll();
    },
    barrier: async () => withoutReadBack(),
    async close() {
      if (isOpen) onClose();
      isOpen = false;
    },
  };
}

const sizeOf = ({ buffers }: Send): number => buffers.head.length + buffers.payload.length;

/** As many sends as one transaction takes, and at least one. */
function firstSends({ records }: TopicStore, waiting: readonly Send[]): readonly Send[] {
  const { maxEntries, maxBytes } = records.limits.write;
  const sends = waiting.slice(0, maxEntries);
  let bytes = 0;
  const end = sends.findIndex((send) => {
    bytes += sizeOf(send);
    return bytes > maxBytes;
  });
  return end < 0 ? sends : sends.slice(0, Math.max(1, end));
}

/** Stores the entries that the segment does not have yet, together with its dedup window. */
function store(topic: TopicStore, lane: Lane, sends: readonly Send[]): Promise<readonly SendResult[]> {
  const key = topic.keys.segment(lane.segmentId);
  const { maxEntryBytes } = topic.settings;
  return topic.records.update([key], (transaction) => {
    const segment = transaction.get(key);
    if (segment === undefined) return sends.map(() => SEALED);
    const isSame = segment.generation === lane.generation && segment.createdAtMs === lane.createdAtMs;
    if (!isSame || segment.sealed) return sends.map(() => (isSame ? SEALED : RECREATED));
    const window = DedupWindow.restore(segment.window);
    const entries: Uint8Array[] = [];
    const results = sends.map((send): SendResult => {
      const size = sizeOf(send);
      if (size > maxEntryBytes) {
        return { type: 'tooLarge', reason: `an entry of ${size} bytes; the limit is ${maxEntryBytes}` };
      }
      const answer = window.offer(lane.name, send);
      if (answer.type !== 'accept') return answer;
      answer.commit();
      entries.push(joinBuffers(send.buffers));
      return { type: 'stored' };
    });
    const kept = withoutOldSources(window.snapshot(), segment.window);
    topic.append(transaction, lane.segmentId, { ...segment, window: kept }, entries);
    return results;
  });
}
