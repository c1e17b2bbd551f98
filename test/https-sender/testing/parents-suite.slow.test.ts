/** Runs the `ParentTopics` acceptance suite on deliberately faulty implementations. It must fail and name the broken rule. */
import { type ParentRecord, testParentTopics } from 'isthmus/https-sender/testing';
import { expect, it } from 'vitest';
import type { Slab, SlabLimits, SourceRecord } from '../../../src/https-sender/machine/index.js';
import type { ParentTopics, PartitionBacklog } from '../../../src/https-sender/ports/index.js';
import { verdictOf } from '../../support/verdict.js';

type Partitions = SourceRecord[][];
type Read = ParentTopics['read'];

const STORED_MS = 1_700_000_000_000;

/** Builds a source record for tests. Offsets are multiples of 10, to expose code that confuses offsets with record counts. */
function stored({ key, payload }: ParentRecord, place: number): SourceRecord {
  const bytes = (text: string) => new TextEncoder().encode(text);
  return { offset: place * 10, key: bytes(key), payload: bytes(payload), storedAtMs: STORED_MS + place };
}

/** A correct in-memory implementation of `ParentTopics`, the interface for reading source topics. */
function parentsOf(partitions: Partitions): ParentTopics {
  const log = (partition: number) => partitions[partition] ?? [];
  const endOf = (partition: number) => log(partition).length * 10;
  const read: Read = async (place, limits, waitMs, signal) => {
    for (let waited = 0; waited < waitMs && endOf(place.partition) <= place.offset; waited++) {
      signal.throwIfAborted();
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    const records: SourceRecord[] = [];
    let bytes = 0;
    for (const record of log(place.partition).filter(({ offset }) => offset >= place.offset)) {
      bytes += record.key.length + record.payload.length;
      if (records.length > 0 && (bytes > limits.maxBytes || records.length === limits.maxRecords)) break;
      records.push(record);
    }
    return { records, nextOffset: records.length === 0 ? place.offset : (records.at(-1)?.offset ?? 0) + 10 };
  };
  return {
    describe: async (name) => {
      const none = { id: '', createdAt: 0, retentionMs: 0, children: 0, remoteChildren: 0, isChild: false };
      return name === 'orders' ? { name, ...none } : undefined;
    },
    startOffsets: async (_, from) => partitions.map((_, partition) => (from === 'latest' ? endOf(partition) : 0)),
    read,
    backlog: async (_, partition, from) => {
      const [first, ...more] = log(partition).filter(({ offset }) => offset >= from);
      return first === undefined ? { records: 0 } : { records: 1 + more.length, oldestStoredMs: first.storedAtMs };
    },
  };
}

type Change = (good: ParentTopics, partitions: Partitions) => Partial<ParentTopics>;

const verdict = (change: Change) =>
  verdictOf((test) => {
    testParentTopics((records) => {
      const partitions = records.map((each) => each.map(stored));
      const good = parentsOf(partitions);
      return {
        parents: { ...good, ...change(good, partitions) },
        parent: 'orders',
        append(partition, record) {
          const log = partitions[partition];
          log?.push(stored(record, log.length));
        },
        patienceMs: 100,
      };
    }, test);
  });

const reading =
  (change: (slab: Slab, ...call: Parameters<Read>) => Slab): Change =>
  ({ read }) => ({ read: async (...call) => change(await read(...call), ...call) });

const counting =
  (change: (backlog: PartitionBacklog) => PartitionBacklog): Change =>
  ({ backlog }) => ({ backlog: async (...call) => change(await backlog(...call)) });

const isInside = ({ offset }: { readonly offset: number }, { maxRecords }: SlabLimits) =>
  offset === 20 && maxRecords > 2;

it.each<[string, Change, RegExp]>([
  [
    'that reports another name',
    ({ describe }) => ({
      describe: async (name) => {
        const told = await describe(name);
        return told && { ...told, name: `persistent://${name}` };
      },
    }),
    /describe\(\) returns the name persistent:/,
  ],
  [
    'that describes every name',
    ({ describe }) => ({ describe: async () => describe('orders') }),
    /describe\(\) returns a topic that does not exist/,
  ],
  [
    'that reports the start of one partition only',
    ({ startOffsets }) => ({ startOffsets: async (...call) => (await startOffsets(...call)).slice(0, 1) }),
    /startOffsets\(\) does not return one offset for each partition/,
  ],
  [
    'that always starts at the end',
    ({ startOffsets }) => ({ startOffsets: (parent) => startOffsets(parent, 'latest') }),
    /the earliest offset is after a stored record/,
  ],
  [
    'that starts at the end instead of the first unconsumed record',
    ({ startOffsets }) => ({
      startOffsets: (parent, from) => startOffsets(parent, from === 'unconsumed' ? 'latest' : from),
    }),
    /the unconsumed offset is after an unconsumed record/,
  ],
  [
    'that always starts at the beginning',
    ({ startOffsets }) => ({ startOffsets: (parent) => startOffsets(parent, 'earliest') }),
    /the latest offset is not after the last record/,
  ],
  [
    'that loses keys',
    reading((slab) => ({
      ...slab,
      records: slab.records.map((record) => ({ ...record, key: new Uint8Array() })),
    })),
    /the records from number 0 on/,
  ],
  [
    'that stores payloads as ASCII',
    reading((slab) => ({
      ...slab,
      records: slab.records.map((record) => ({
        ...record,
        payload: Buffer.from(Buffer.from(record.payload).toString('ascii')),
      })),
    })),
    /the records from number 0 on/,
  ],
  [
    'that mixes partitions',
    ({ read }) => ({ read: (place, ...call) => read({ ...place, partition: 0 }, ...call) }),
    /the records from number 0 on/,
  ],
  [
    'that returns the same offset again',
    reading((slab, { offset }) => ({ ...slab, nextOffset: offset })),
    /do not ascend from the requested offset to the next one/,
  ],
  [
    'that starts after the requested offset',
    ({ read }) => ({
      read: (place, limits, ...call) =>
        read(isInside(place, limits) ? { ...place, offset: 30 } : place, limits, ...call),
    }),
    /the records from number 2 on/,
  ],
  [
    'that reports lost records without a loss',
    reading((slab) => ({ ...slab, lost: { from: 0, to: 0 } })),
    /a read reports lost records/,
  ],
  [
    'whose offsets decrease',
    reading((slab, place, limits) => ({
      ...slab,
      records: slab.records.map((record, i) => (isInside(place, limits) ? { ...record, offset: 50 - i } : record)),
    })),
    /the offsets of a slab do not ascend/,
  ],
  [
    'that returns to its last record',
    reading((slab, ...[place, limits]) => (isInside(place, limits) ? { ...slab, nextOffset: 50 } : slab)),
    /do not ascend from the requested offset to the next one/,
  ],
  [
    'that ignores the limit of records',
    ({ read }) => ({
      read: (place, limits, ...call) => read(place, { ...limits, maxRecords: Math.max(5, limits.maxRecords) }, ...call),
    }),
    /the records from number 0 on, with the limits {"maxRecords":1,/,
  ],
  [
    'that does not count keys in the limit of bytes',
    ({ read }) => ({
      read: (place, limits, ...call) => read(place, { ...limits, maxBytes: limits.maxBytes + 1 }, ...call),
    }),
    /the records from number 0 on, with the limits .*"maxBytes":\d+}: expected/,
  ],
  [
    'that returns no record if the first is above the limit',
    reading((slab, _, { maxBytes }) => (maxBytes === 1 ? { ...slab, records: [] } : slab)),
    /with the limits {"maxRecords":1000,"maxBytes":1}: expected .*, found \[\]/,
  ],
  [
    'that starts again from the first record at its end',
    ({ read }) => ({
      read: async (place, limits, waitMs, signal) => {
        const slab = await read(place, limits, waitMs, signal);
        return waitMs === 30 ? read({ ...place, offset: 0 }, limits, 0, signal) : slab;
      },
    }),
    /records are read after the end/,
  ],
  [
    'that returns offset 0 at its end',
    reading((slab, _, __, waitMs) => (slab.records.length === 0 && waitMs > 0 ? { ...slab, nextOffset: 0 } : slab)),
    /the next offset of an empty slab is not the requested one/,
  ],
  [
    'that does not wait',
    ({ read }) => ({ read: (place, limits, _, signal) => read(place, limits, 0, signal) }),
    /a read at the end does not wait/,
  ],
  [
    'that does not notice new records while it waits',
    ({ read }) => ({
      read: async (place, limits, waitMs, signal) => {
        const slab = await read(place, limits, 0, signal);
        if (slab.records.length > 0 || waitMs === 0) return slab;
        await new Promise((resolve, reject) => {
          setTimeout(resolve, Math.min(waitMs, 1_000));
          signal.addEventListener('abort', reject, { once: true });
        });
        return read(place, limits, 0, signal);
      },
    }),
    /a waiting read does not return a new record/,
  ],
  [
    'that returns the previous record again',
    ({ read }) => ({
      read: async (place, limits, waitMs, signal) => {
        const slab = await read(place, limits, waitMs, signal);
        return waitMs > 1_000 ? read({ ...place, offset: place.offset - 10 }, limits, 0, signal) : slab;
      },
    }),
    /returns another record than the new one/,
  ],
  [
    'that ignores its abort signal',
    ({ read }) => ({
      read: (...[place, limits, waitMs]) => read(place, limits, Math.min(waitMs, 400), new AbortController().signal),
    }),
    /a read does not end when its signal aborts/,
  ],
  [
    'that ignores a signal that has aborted already',
    ({ read }) => ({
      read: (place, limits, waitMs, signal) =>
        read(place, limits, Math.min(waitMs, 400), signal.aborted ? new AbortController().signal : signal),
    }),
    /a read does not end when its signal has aborted already/,
  ],
  [
    'that reports an abort as an empty result',
    ({ read }) => ({
      read: (place, ...call) => read(place, ...call).catch(() => ({ records: [], nextOffset: place.offset })),
    }),
    /a read does not reject when its signal aborts/,
  ],
  [
    'that omits the first record from a backlog',
    ({ backlog }) => ({
      backlog: async (...call) => {
        const told = await backlog(...call);
        return call[2] === 0 ? told : { ...told, records: Math.max(0, told.records - 1) };
      },
    }),
    /the backlog has 5 records, and backlog\(\) returns 4/,
  ],
  [
    'that reports the time of the last record of a backlog',
    counting((told) => ({ ...told, ...(told.records > 1 && { oldestStoredMs: STORED_MS + 5 }) })),
    /backlog\(\) does not return the time of the first record/,
  ],
  [
    'that reports a time for an empty backlog',
    counting((told) => ({ oldestStoredMs: STORED_MS, ...told })),
    /backlog\(\) returns records after the end/,
  ],
])('the acceptance suite for source topics rejects a source topic %s', async (_, change, rule) => {
  expect(await verdict(change)).toMatch(rule);
});

it('the acceptance suite for source topics accepts a correct one', async () => {
  expect(await verdict(() => ({}))).toBe('accepted');
});
