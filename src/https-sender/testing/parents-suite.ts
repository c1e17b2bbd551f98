/**
 * Acceptance suite for `ParentTopics`. Pass the test function of your runner, `it` or `test`, and a `setup` that creates a new
 * source topic with the given records for each test.
 */

import {
  check,
  checkEqual,
  needed,
  type RegisterTest,
  rejects,
  type SuiteSetup,
  testsOf,
  watched,
} from '../../testing/suite/index.js';
import type { Slab, SlabLimits, SourceRecord } from '../machine/index.js';
import type { ParentTopics, RecordPlace } from '../ports/index.js';

/** A record that `testParentTopics` asks its setup to store. */
export interface ParentRecord {
  readonly key: string;
  /** The payload: a JSON object on one line. If the record has a key, the object contains it as `key`. */
  readonly payload: string;
}

/** A source topic with the given records. None of them is expired, delayed or consumed. */
export interface ParentTopicsSetup extends SuiteSetup {
  readonly parents: ParentTopics;
  readonly parent: string;
  /** Stores one more record in a partition; absent if the source topic cannot get new records. */
  append?(partition: number, record: ParentRecord): Promise<void> | void;
}

/** Creates a source topic with these records in each partition, for one test of `testParentTopics`. */
export type ParentTopicsFactory = (
  partitions: readonly (readonly ParentRecord[])[],
) => Promise<ParentTopicsSetup> | ParentTopicsSetup;

const PLENTY: SlabLimits = { maxRecords: 1_000, maxBytes: 1_000_000 };
/** A time in milliseconds that is longer than any test. */
const FOR_EVER = 600_000;

/** Three partitions: one with several records, with and without keys, one with a single record, and an empty one. */
const RECORDS: readonly (readonly ParentRecord[])[] = [
  ['a', 'b', '', 'größe', 'a', ''].map(recordOf),
  [recordOf('c', 100)],
  [],
];

/** Registers the acceptance tests of `ParentTopics`. */
export function testParentTopics(setup: ParentTopicsFactory, test: RegisterTest): void {
  const it = testsOf('ParentTopics', () => setup(RECORDS), test);

  it('describe() returns an existing topic, and undefined for an unknown name', async ({ parents, parent }) => {
    const described = await parents.describe(parent);
    check(described?.name === parent, `describe() returns the name ${described?.name}`);
    check((await parents.describe(`${parent}-2`)) === undefined, 'describe() returns a topic that does not exist');
  });

  it('startOffsets() returns the start of the stored records, of the unconsumed ones, or of future ones', async ({
    parents,
    parent,
  }) => {
    const [earliest, unconsumed, latest] = await Promise.all(
      (['earliest', 'unconsumed', 'latest'] as const).map((from) => parents.startOffsets(parent, from)),
    );
    for (const offsets of [earliest, unconsumed, latest]) {
      check(offsets?.length === RECORDS.length, 'startOffsets() does not return one offset for each partition');
    }
    for (const [partition, records] of RECORDS.entries()) {
      const left = async (offsets = latest) =>
        (await parents.backlog(parent, partition, offsets?.[partition] ?? 0)).records;
      check((await left(earliest)) === records.length, 'the earliest offset is after a stored record');
      check((await left(unconsumed)) === records.length, 'the unconsumed offset is after an unconsumed record');
      check((await left()) === 0, 'the latest offset is not after the last record');
    }
  });

  it('a read returns the records from the requested offset on, unchanged, in order and within its limits', async ({
    parents,
    parent,
  }) => {
    const starts = await parents.startOffsets(parent, 'earliest');
    for (const [partition, stored] of RECORDS.entries()) {
      let offset = starts[partition] ?? 0;
      for (let rest = stored; rest.length > 0; rest = rest.slice(1)) {
        let next = offset;
        for (const [count, limits] of limitsFor(rest)) {
          const slab = await slabAt(parents, { parent, partition, offset }, limits);
          const wanted = rest.slice(0, count).map(({ key, payload }) => `${key}=${payload}`);
          const place = `the records from number ${stored.length - rest.length} on`;
          checkEqual(slab.records.map(textOf), wanted, `${place}, with the limits ${JSON.stringify(limits)}`);
          check(slab.lost === undefined, 'a read reports lost records, although none is lost');
          const offsets = [...slab.records.map((record) => record.offset), slab.nextOffset];
          const ascends = offsets.every((each, i) => each > (offsets[i - 1] ?? offset - 1));
          check(ascends, 'the offsets of a slab do not ascend from the requested offset to the next one');
          if (count === 1) next = slab.nextOffset;
        }
        offset = next;
      }
    }
  });

  it('a read at the end of a partition waits, and then returns no records and the same next offset', async ({
    parents,
    parent,
  }) => {
    const ends = await parents.startOffsets(parent, 'latest');
    for (const [partition, offset] of ends.entries()) {
      for (const waitMs of [0, 30]) {
        const { signal } = new AbortController();
        const slab = await parents.read({ parent, partition, offset }, PLENTY, waitMs, signal);
        check(slab.records.length === 0, 'records are read after the end');
        check(slab.nextOffset === offset, 'the next offset of an empty slab is not the requested one');
      }
    }
    const [end = 0] = ends;
    const stop = new AbortController();
    const reading = watched(parents.read({ parent, partition: 0, offset: end }, PLENTY, FOR_EVER, stop.signal));
    await new Promise((resolve) => setTimeout(resolve, 30));
    const isOver = reading.isSettled();
    stop.abort();
    await rejects(reading.promise);
    check(!isOver, 'a read at the end does not wait, so the sender would repeat it without a pause');
  });

  it('a waiting read returns a new record immediately', async ({ parents, parent, append, eventually }) => {
    const ends = await parents.startOffsets(parent, 'latest');
    const stop = new AbortController();
    const read = (partition: number) =>
      watched(parents.read({ parent, partition, offset: ends[partition] ?? 0 }, PLENTY, FOR_EVER, stop.signal));
    const [reading, other] = [read(0), read(1)];
    try {
      await needed(append, 'append')(0, recordOf('late', 7));
      await eventually(reading.isSettled, 'a waiting read does not return a new record');
      const { records } = await reading.promise;
      const { key, payload } = recordOf('late', 7);
      check(
        records.map(textOf).join() === `${key}=${payload}`,
        'a waiting read returns another record than the new one',
      );
    } finally {
      stop.abort();
      await rejects(other.promise);
    }
  });

  it('a waiting read rejects when its signal aborts, or immediately if the signal has aborted before', async ({
    parents,
    parent,
    eventually,
  }) => {
    const [offset = 0] = await parents.startOffsets(parent, 'latest');
    for (const isEarly of [false, true]) {
      const stop = new AbortController();
      if (isEarly) stop.abort();
      const place = { parent, partition: 0, offset };
      const reading = watched(rejects(parents.read(place, PLENTY, FOR_EVER, stop.signal)));
      stop.abort();
      const when = isEarly ? 'has aborted already' : 'aborts';
      await eventually(reading.isSettled, `a read does not end when its signal ${when}`);
      check(await reading.promise, `a read does not reject when its signal ${when}`);
    }
  });

  it('backlog() counts the records from an offset on, and returns when the first of them was stored', async ({
    parents,
    parent,
  }) => {
    const [offset = 0] = await parents.startOffsets(parent, 'earliest');
    const { records: all } = await slabAt(parents, { parent, partition: 0, offset }, PLENTY);
    for (const [place, record] of all.entries()) {
      const { records, oldestStoredMs } = await parents.backlog(parent, 0, record.offset);
      check(
        records === all.length - place,
        `the backlog has ${all.length - place} records, and backlog() returns ${records}`,
      );
      check(oldestStoredMs === record.storedAtMs, 'backlog() does not return the time of the first record');
    }
    const [end = 0] = await parents.startOffsets(parent, 'latest');
    const none = await parents.backlog(parent, 0, end);
    check(none.records === 0 && none.oldestStoredMs === undefined, 'backlog() returns records after the end');
  });
}

function recordOf(key: string, number: number): ParentRecord {
  return { key, payload: JSON.stringify(key === '' ? { number } : { key, number }) };
}

function slabAt(parents: ParentTopics, place: RecordPlace, limits: SlabLimits): Promise<Slab> {
  return parents.read(place, limits, 0, new AbortController().signal);
}

function textOf({ key, payload }: SourceRecord): string {
  const decoder = new TextDecoder();
  return `${decoder.decode(key)}=${decoder.decode(payload)}`;
}

/** Builds test cases for read limits. Each case has the expected record count and the limits to read with. */
function limitsFor(records: readonly ParentRecord[]): readonly (readonly [count: number, limits: SlabLimits])[] {
  const bytes = (count: number) =>
    new TextEncoder().encode(records.slice(0, count).flatMap(Object.values).join('')).length;
  const [two, all] = [Math.min(2, records.length), records.length];
  return [
    ...[1, two, all].map((count) => [count, { ...PLENTY, maxRecords: count }] as const),
    ...[1, two, all].map((count) => [count, { ...PLENTY, maxBytes: bytes(count) }] as const),
    [1, { ...PLENTY, maxBytes: bytes(two) - 1 }],
    // A read returns at least one record, even if that exceeds the limit.
    [1, { ...PLENTY, maxBytes: 1 }],
  ];
}
