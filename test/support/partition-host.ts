/**
 * A source that is shaped like Kafka, and not like Pulsar: it has fixed partitions, an entry takes several offsets, and a transaction
 * ends with a marker that no read returns. The ledger id of a position is the partition plus one.
 */
import { createLayout, type EntrySource, entryChecksum, joinBuffers, type SourcePosition, writeEntry } from 'isthmus';
import { hasReached, isSameEntry, type MessageFields } from '../../src/modules/entry/index.js';
import { Notifier } from '../../src/platform/index.js';
import { firstEntries } from '../../src/supervisor/core/replication/index.js';

const OFFSETS_OF_ENTRY = 3n;

interface Stored {
  /** The last offset that the entry or the marker takes. */
  readonly position: SourcePosition;
  /** Undefined for a marker. */
  readonly bytes: Uint8Array | undefined;
}

export function partitionHost(partitions = 2) {
  const layout = createLayout({ partitions, nowMs: 1 });
  const logs = Array.from({ length: partitions }, (): Stored[] => []);
  const acknowledged = new Map<number, SourcePosition>();
  const changed = new Notifier();
  const after = (id: number, from: SourcePosition | undefined) =>
    (logs[id] ?? []).filter(({ position }) => !hasReached(from, position));
  const entriesAfter = (id: number, from: SourcePosition | undefined) =>
    after(id, from).flatMap(({ position, bytes }) => (bytes ? [{ position, bytes }] : []));
  const last = (id: number) => logs[id]?.at(-1)?.position;
  const store = (id: number, bytes: Uint8Array | undefined) => {
    const entryId = (last(id)?.entryId ?? -1n) + (bytes ? OFFSETS_OF_ENTRY : 1n);
    logs[id]?.push({ position: { ledgerId: BigInt(id + 1), entryId }, bytes });
    changed.wake();
  };
  const source: EntrySource = {
    cluster: 'east',
    layouts: (signal) => new Notifier().follow(() => layout, signal),
    lastPosition: async (id) => last(id),
    acknowledged: async (id) => acknowledged.get(id),
    acknowledge: async (id, position) => void acknowledged.set(id, position),
    backlog: async (id) => after(id, acknowledged.get(id)).length,
    release: async () => acknowledged.clear(),
    deletedUpTo: async () => undefined,
    async holds(id, { position, checksum }, emptyUpTo) {
      const { bytes } = logs[id]?.find((one) => isSameEntry(one.position, position)) ?? {};
      const isSame = bytes === undefined || checksum === undefined || entryChecksum(bytes) === checksum;
      const unread = entriesAfter(id, position).filter((one) => !hasReached(acknowledged.get(id), one.position));
      const isEmpty = hasReached(last(id), emptyUpTo) && !unread.some((one) => hasReached(emptyUpTo, one.position));
      return hasReached(last(id), position) && isSame && isEmpty;
    },
    async read(id, from, { signal, reportsGaps, ...limits }) {
      for (;;) {
        signal.throwIfAborted();
        const entries = firstEntries(entriesAfter(id, from).slice(0, limits.maxEntries), limits);
        const upTo = after(id, from).at(-1)?.position;
        if (entries.length > 0) return { entries, ended: false };
        if (reportsGaps && upTo) return { entries, ended: false, gap: { upTo, held: 'nothing' } };
        await changed.changed(signal);
      }
    },
  };
  let written = 0;
  const write = (id: number, messages: readonly MessageFields[]) =>
    store(id, joinBuffers(writeEntry(messages, { producerName: 'app', publishTimeMs: ++written })));
  return {
    source,
    write,
    append(id: number, count: number) {
      for (let i = 0; i < count; i++) write(id, [{ payload: Buffer.from(String(written)) }]);
    },
    appendMarker: (id: number) => store(id, undefined),
    patienceMs: 200,
  };
}

/** The same host with the optional members that no other host in memory has. */
export function fullPartitionHost() {
  const host = partitionHost();
  const [claimed, released] = [new Set<number>(), new Notifier()];
  const source: EntrySource = {
    ...host.source,
    identity: async () => 'partitions',
    discardRules: async () => [{ cause: 'the topic has a retention', beforeMs: 0 }],
    waitsAfter: async (id, position) => hasReached(position, await host.source.lastPosition(id)),
    async claim(id, signal) {
      while (claimed.has(id)) await released.changed(signal);
      claimed.add(id);
      const release = async () => {
        claimed.delete(id);
        released.wake();
      };
      return { ending: new Promise(() => undefined), release };
    },
  };
  return { ...host, source, reopen: () => source };
}
