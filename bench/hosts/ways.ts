/** Four ways to copy a topic of a host to one with other partitions. Each source partition has `batches` batches. */

import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import {
  type CopyStore,
  createExchangeHandler,
  createLayout,
  createSupervisor,
  type EntrySource,
  joinBuffers,
  readEntry,
  type StoredEntry,
  type SupervisedCluster,
  writeEntry,
} from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic } from 'isthmus/adapters/http';
import { MemoryTopic } from 'isthmus/adapters/memory';
import {
  admitOffer,
  admitSpan,
  type BatchAnswer,
  createForwarder,
  type Destination,
  forwardLog,
  hashKey,
  type SpanDestination,
} from 'isthmus/forwarding';
import type { HostRecord, HostTopic } from './host.js';

export type Way = (from: HostTopic, to: HostTopic, batches: number) => Promise<unknown>;

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
const hashOf = ({ key }: HostRecord) => hashKey(key);

function eachBatch(
  from: HostTopic,
  batches: number,
  copy: (records: readonly HostRecord[], partition: number, index: number) => Promise<unknown>,
) {
  const copyAll = async (partition: number) => {
    for (let index = 0; index < batches; index++) await copy(await from.read(partition, index), partition, index);
  };
  return Promise.all(upTo(from.partitions).map(copyAll));
}

/** It has no transaction, and stores a repeated batch twice. */
export const naiveLoop: Way = (from, to, batches) =>
  eachBatch(from, batches, (records) => {
    const parts = upTo(to.partitions).map((): HostRecord[] => []);
    for (const record of records) parts[hashOf(record) % to.partitions]?.push(record);
    return Promise.all(parts.map((part, partition) => part.length > 0 && to.append(partition, part)));
  });

export function destinationOf(to: HostTopic): Destination<HostRecord> {
  return {
    hashOf,
    layout: async () => ({ partitions: to.partitions }),
    async store(offer) {
      let answer: BatchAnswer = 'stored';
      await to.update(offer.segmentId, offer.source, (state) => {
        const admission = admitOffer(offer, state && JSON.parse(state), { hashOf, nowMs: Date.now() });
        answer = admission.answer;
        return { records: admission.records ?? [], state: JSON.stringify(admission.window) };
      });
      return answer;
    },
  };
}

export const forwarding: Way = (from, to, batches) => {
  const forward = createForwarder(destinationOf(to));
  return eachBatch(from, batches, async (records, partition, position) => {
    const result = await forward({ source: `east ${partition}`, position, records });
    if (result.type === 'interrupted') throw result.cause;
  });
};

/** The position of a record is the index of its batch times this, plus its index in the batch. */
const STRIDE = 4_096;
const positionOf = ({ offset = -1 }: HostRecord) => offset;

export const spans: Way = (from, to, batches) => {
  /** A pool runs transactions in any order. So those of one partition wait for each other here, as the manual advises. */
  const turns: Promise<unknown>[] = [];
  const destination: SpanDestination<HostRecord> = {
    hashOf,
    positionOf,
    layout: async () => ({ partitions: to.partitions }),
    async storeSpan(offer) {
      let answer: ReturnType<typeof admitSpan>['answer'] = 'unknownSource';
      const write = () =>
        to.update(offer.segmentId, offer.source, (state) => {
          const admission = admitSpan(offer, state && JSON.parse(state), { hashOf, positionOf, nowMs: Date.now() });
          answer = admission.answer;
          return { records: admission.records ?? [], state: JSON.stringify(admission.window) };
        });
      turns[offer.segmentId] = turns[offer.segmentId]?.then(write, write) ?? write();
      await turns[offer.segmentId];
      return answer;
    },
  };
  const copy = (partition: number) => {
    const read = async (after: bigint) => {
      const index = Math.floor(Number(after) / STRIDE) + 1;
      const records = await from.read(partition, index);
      let offset = index * STRIDE;
      for (const record of records) record.offset = offset++;
      return { records, bytes: 120 * records.length, ended: index === batches - 1 };
    };
    const log = { source: `east ${partition}`, cursor: { startAfter: -1 }, read, saveCursor: () => undefined };
    return forwardLog(log, destination, { wait, onError: console.error });
  };
  return Promise.all(upTo(from.partitions).map(copy));
};

/** The cursors stay in memory, as those of the loops do. */
export const ports: Way = async (from, to, batches) => {
  const peer = { url: 'http://in-process.invalid', token: 'token-of-this-process' };
  const copies = copyStore(to);
  const handler = createExchangeHandler(() => undefined);
  const answer = createHttpExchangeHandler({
    cluster: 'west',
    credentials: { east: peer.token },
    handler,
    copies: () => copies,
  });
  const fetch = async (url: string | URL | Request, call?: RequestInit) => answer(new Request(url, call));
  const memory = new MemoryTopic({ cluster: 'east', layout: createLayout({ nowMs: 1 }) });
  const clusterOf = (name: string): SupervisedCluster => ({
    name,
    openTopic: () => ({
      source: () => entrySource(from, batches, to.partitions),
      cursors: (remote) => memory.cursors(remote),
      remote: () => createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer, fetch }),
    }),
  });
  const supervisor = createSupervisor(
    { clusters: ['east', 'west'].map(clusterOf) },
    { topics: { orders: { convergeLayouts: false, directions: [['east', 'west']] } } },
  );
  supervisor.start();
  await supervisor.untilReplicated('orders');
  await supervisor.stop();
};

const layoutsOf = ({ partitions }: HostTopic) =>
  async function* (signal: AbortSignal) {
    yield createLayout({ partitions, nowMs: 1 });
    if (!signal.aborted) await once(signal, 'abort');
  };

function entrySource(topic: HostTopic, batches: number, theirPartitions: number): EntrySource {
  const acknowledged = new Map<number, number>();
  const at = (partition: number, index = -1) =>
    index < 0 ? undefined : { ledgerId: BigInt(partition), entryId: BigInt(index) };
  return {
    cluster: 'east',
    layouts: layoutsOf(topic),
    segmentHash: (key) => hashKey(key) % theirPartitions,
    lastPosition: async (partition) => at(partition, batches - 1),
    acknowledged: async (partition) => at(partition, acknowledged.get(partition)),
    acknowledge: async (partition, { entryId }) => void acknowledged.set(partition, Number(entryId)),
    backlog: async (partition) => batches - 1 - (acknowledged.get(partition) ?? -1),
    release: async () => acknowledged.clear(),
    async read(partition, after, { maxEntries, maxBytes, signal }) {
      const entries: StoredEntry[] = [];
      let index = after === undefined || after.ledgerId < partition ? 0 : Number(after.entryId) + 1;
      if (index >= batches && !signal.aborted) await once(signal, 'abort');
      signal.throwIfAborted();
      for (let size = 0; index < batches && entries.length < maxEntries && size < maxBytes; index++) {
        const bytes = toEntry(await topic.read(partition, index));
        entries.push({ position: { ledgerId: BigInt(partition), entryId: BigInt(index) }, bytes });
        size += bytes.length;
      }
      return { entries, ended: false };
    },
  };
}

function copyStore(topic: HostTopic): CopyStore {
  const windowOf = (state = '{"producers":{}}') => JSON.parse(state);
  const update: CopyStore['update'] = async (partition, decide) => {
    await topic.update(partition, 'window', (state) => {
      const { entries, window } = decide(windowOf(state));
      return { records: entries.flatMap(toRecords), state: JSON.stringify(window) };
    });
    return 'stored';
  };
  return {
    maxEntryBytes: 5_000_000,
    layouts: layoutsOf(topic),
    segment: async (partition) => ({ sealed: false, window: windowOf(await topic.state(partition, 'window')) }),
    update,
  };
}

function toEntry(records: readonly HostRecord[]): Uint8Array {
  const messages = records.map(({ key, value, timeMs }) => {
    return { partitionKey: key, payload: value, eventTimeMs: timeMs };
  });
  return joinBuffers(writeEntry(messages, { producerName: 'host', publishTimeMs: 1 }));
}

function toRecords(entry: Uint8Array): HostRecord[] {
  return readEntry(entry, {}).map(({ partitionKey = '', payload, eventTimeMs = 0 }) => ({
    key: partitionKey,
    value: Buffer.from(payload.buffer, payload.byteOffset, payload.length),
    timeMs: eventTimeMs,
  }));
}
