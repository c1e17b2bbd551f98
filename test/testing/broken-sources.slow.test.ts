/** Runs the acceptance suite for sources on faulty sources. The suite must fail and name the broken rule. */
import { randomUUID } from 'node:crypto';
import type { Layout, SourcePosition } from 'isthmus';
import { type EntrySourceSetup, testEntrySource } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import type { EntrySource, StoredEntry } from '../../src/supervisor/ports/index.js';
import { newTopic, sourceSetup } from '../support/memory-suites.js';
import { fullPartitionHost } from '../support/partition-host.js';
import { verdictOf } from '../support/verdict.js';

type Read = EntrySource['read'];

const verdict = (broken: (source: EntrySource, setup: EntrySourceSetup) => Partial<EntrySource>) =>
  verdictOf((test) => {
    testEntrySource(() => {
      const setup = sourceSetup();
      return { ...setup, source: { ...setup.source, ...broken(setup.source, setup) } };
    }, test);
  });

/** Returns a faulty source that changes entries before it returns them. */
const changed =
  (change: (entries: readonly StoredEntry[], after: SourcePosition | undefined) => readonly StoredEntry[]) =>
  ({ read }: EntrySource): Partial<EntrySource> => ({
    read: async (segmentId, after, options) => {
      const { entries, ended } = await read(segmentId, after, options);
      return { entries: change(entries, after), ended };
    },
  });

const forever = <T>() => new Promise<T>(() => undefined);
const ATOP: SourcePosition = { ledgerId: 1n << 40n, entryId: 0n };

it.each<[string, (source: EntrySource, setup: EntrySourceSetup) => Partial<EntrySource>, RegExp]>([
  ['without a cluster name', () => ({ cluster: '' }), /the cluster has no name/],
  [
    'whose `holds` confirms everything',
    () => ({ holds: async () => true }),
    /another entry at a position is confirmed/,
  ],
  [
    'whose `holds` compares only positions',
    ({ holds }) => ({ holds: async (segmentId, { position }) => (await holds?.(segmentId, { position })) === true }),
    /another entry at a position is confirmed/,
  ],
  [
    'that reports no gap',
    ({ read }) => ({ read: (segmentId, after, options) => read(segmentId, after, { ...options, reportsGaps: false }) }),
    /a read passes deleted entries without a gap/,
  ],
  ['that yields no layout', () => ({ async *layouts() {} }), /the watch does not start with the current layout/],
  [
    'that yields no layout change',
    ({ layouts }) => ({
      async *layouts(signal) {
        for await (const layout of layouts(signal)) {
          yield layout;
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
          return;
        }
      },
    }),
    /the watch does not yield a changed layout/,
  ],
  [
    'that yields each layout twice',
    ({ layouts }) => ({
      async *layouts(signal) {
        for await (const layout of layouts(signal)) yield* [layout, layout];
      },
    }),
    /repeats or reorders epochs/,
  ],
  [
    'whose watch continues after its signal aborts',
    ({ layouts }) => ({ layouts: () => layouts(new AbortController().signal) }),
    /the watch does not end when its signal aborts/,
  ],
  [
    'whose layouts lack sealed segments',
    ({ layouts }) => ({
      async *layouts(signal) {
        for await (const { epoch, active, ...rest } of layouts(signal)) {
          const segments = new Map(active.map((segment) => [segment.segmentId, segment]));
          yield { ...rest, epoch, active, segments } as Layout;
        }
      },
    }),
    /a layout lacks the sealed segments/,
  ],
  [
    'that returns every entry only once',
    ({ read }) => {
      const known = new Map<number, SourcePosition | undefined>();
      return {
        read: async (segmentId, after, options) => {
          const result = await read(segmentId, known.get(segmentId) ?? after, options);
          known.set(segmentId, result.entries.at(-1)?.position ?? after);
          return result;
        },
      };
    },
    /a read waits although there are entries/,
  ],
  [
    'that skips the first entry after a position',
    changed((entries, after) => (after ? entries.slice(1) : entries)),
    /a read does not start with the first entry after its position/,
  ],
  [
    'that changes bytes',
    ({ read }) => {
      let reads = 0;
      return {
        read: async (segmentId, after, options) => {
          reads++;
          const { entries, ended } = await read(segmentId, after, options);
          const other = entries.map(({ position, bytes }) => ({
            position,
            bytes: Uint8Array.from(bytes).fill(reads, -1),
          }));
          return { entries: other, ended };
        },
      };
    },
    /a second read from the start returns other entries/,
  ],
  [
    'that returns the entry at `after` again',
    ({ read }) => ({
      read: (segmentId, after, options) =>
        read(segmentId, after && after.entryId > 0n ? { ...after, entryId: after.entryId - 1n } : after, options),
    }),
    /a read does not start with the first entry after its position/,
  ],
  ['that returns entries in reverse order', changed((entries) => entries.toReversed()), /do not ascend/],
  [
    'whose positions have parts',
    changed((entries) => entries.map(({ position, bytes }) => ({ position: { ...position, part: 1 }, bytes }))),
    /has a part/,
  ],
  [
    'that returns the entries of all segments',
    ({ read }, { source }) => ({
      read: async (segmentId, after, options) => {
        const { entries, ended } = await read(segmentId, after, options);
        const hasOthers = segmentId === 0 && (await source.lastPosition(1)) !== undefined;
        const others = hasOthers ? (await read(1, undefined, options)).entries : [];
        return { entries: [...entries, ...others], ended };
      },
    }),
    /not written to this segment/,
  ],
  [
    'that ignores the limit on entries',
    ({ read }) => ({ read: (segmentId, after, options) => read(segmentId, after, { ...options, maxEntries: 1_000 }) }),
    /more entries than its limit/,
  ],
  [
    'that ignores the limit on bytes',
    ({ read }) => ({
      read: (segmentId, after, options) => read(segmentId, after, { ...options, maxBytes: 1_000_000 }),
    }),
    /more bytes than its limit/,
  ],
  [
    'that returns nothing if an entry exceeds the limit on bytes',
    ({ read }) => ({
      read: async (segmentId, after, options) =>
        options.maxBytes === 1 ? { entries: [], ended: false } : read(segmentId, after, options),
    }),
    /a read returns no entries although the segment has not ended/,
  ],
  [
    'that returns to the start of the segment if a read has a low limit on entries',
    ({ read }) => ({
      read: (segmentId, after, options) => read(segmentId, options.maxEntries < 6 ? undefined : after, options),
    }),
    /reads with a limit on entries do not return all entries/,
  ],
  [
    'that returns to the start of the segment if a read has a low limit on bytes',
    ({ read }) => ({
      read: (segmentId, after, options) => read(segmentId, options.maxBytes < 1_000 ? undefined : after, options),
    }),
    /reads with a limit on bytes do not return all entries/,
  ],
  [
    'that does not wait at the end',
    ({ read }, { source }) => ({
      read: async (segmentId, after, options) => {
        const last = await source.lastPosition(segmentId);
        const isAtEnd = after !== undefined && last?.entryId === after.entryId;
        return isAtEnd ? { entries: [], ended: false } : read(segmentId, after, options);
      },
    }),
    /does not wait/,
  ],
  [
    'whose waiting reads miss the first entry',
    ({ read }, { source }) => ({
      read: async (segmentId, after, options) =>
        (await source.lastPosition(segmentId)) === undefined ? forever() : read(segmentId, after, options),
    }),
    /a waiting read does not return the first entry of a segment/,
  ],
  [
    'whose waiting reads miss new entries',
    ({ read }, { source }) => ({
      read: async (segmentId, after, options) => {
        const last = await source.lastPosition(segmentId);
        return after !== undefined && last?.entryId === after.entryId ? forever() : read(segmentId, after, options);
      },
    }),
    /a waiting read does not return a new entry/,
  ],
  [
    'that returns an old entry together with a new one',
    ({ read }, { source }) => ({
      read: async (segmentId, after, options) => {
        const last = await source.lastPosition(segmentId);
        const hasWaited = after !== undefined && last?.entryId === after.entryId;
        const result = await read(segmentId, after, options);
        return hasWaited && result.entries.length > 0 ? read(segmentId, undefined, options) : result;
      },
    }),
    /a waiting read does not return exactly the new entry/,
  ],
  [
    'whose reads continue after their signal aborts',
    ({ read }) => ({
      read: (segmentId, after, options) => read(segmentId, after, { ...options, signal: new AbortController().signal }),
    }),
    /a waiting read does not end when its signal aborts/,
  ],
  [
    'that reports an aborted read as the end of the segment',
    ({ read }) => ({
      read: (segmentId, after, options) => read(segmentId, after, options).catch(() => ({ entries: [], ended: true })),
    }),
    /does not reject when its signal aborts/,
  ],
  [
    'whose waiting reads miss a seal',
    ({ read }) => ({
      read: async (segmentId, after, options) => {
        const result = await read(segmentId, after, options);
        return result.ended && result.entries.length === 0 && after !== undefined ? forever() : result;
      },
    }),
    /a waiting read does not end when the segment is sealed/,
  ],
  [
    'that does not report a seal to a waiting read',
    ({ read }) => ({
      read: async (segmentId, after, options) => {
        const { entries, ended } = await read(segmentId, after, options);
        return { entries, ended: ended && (entries.length > 0 || after === undefined) };
      },
    }),
    /a read that waited until the seal does not report the end of the segment/,
  ],
  [
    'that returns entries of an empty segment',
    ({ read }) => ({
      read: async (segmentId, after, options) => {
        const result = await read(segmentId, after, options);
        const isEmpty = after === undefined && result.ended && result.entries.length === 0;
        return isEmpty ? read(0, undefined, options) : result;
      },
    }),
    /an empty sealed segment has entries/,
  ],
  [
    'that reports the end of active segments',
    ({ read }) => ({ read: async (...call: Parameters<Read>) => ({ ...(await read(...call)), ended: true }) }),
    /a read reports the end of an active segment/,
  ],
  [
    'that ends repeated reads of a sealed segment too early',
    (source) => {
      const sealed = new Set<number>();
      return {
        read: async (segmentId, after, options) => {
          const result = await source.read(segmentId, after, options);
          if (result.ended) sealed.add(segmentId);
          return { ...result, ended: result.ended || sealed.has(segmentId) };
        },
      };
    },
    /^a read says `ended` before the last entry/,
  ],
  [
    'that never reports the end of an empty segment',
    ({ read }) => ({
      read: async (segmentId, after, options) => {
        const result = await read(segmentId, after, options);
        return result.ended && after === undefined && result.entries.length === 0 ? forever() : result;
      },
    }),
    /a read waits although there are entries, or the segment has ended/,
  ],
  [
    'that reports a last position for an empty segment',
    ({ lastPosition }, { source }) => ({
      lastPosition: async (segmentId) =>
        (await lastPosition(segmentId)) ?? { ledgerId: BigInt(source.cluster.length), entryId: 0n },
    }),
    /an empty segment has a last position/,
  ],
  [
    'whose last position lags',
    ({ lastPosition }) => ({
      lastPosition: async (segmentId) => {
        const last = await lastPosition(segmentId);
        return last === undefined || last.entryId === 0n ? undefined : { ...last, entryId: last.entryId - 1n };
      },
    }),
    /not that of the last entry/,
  ],
  [
    'whose last position changes with an acknowledgement',
    ({ lastPosition, acknowledged }) => ({
      lastPosition: async (segmentId) => ((await acknowledged(segmentId)) ? undefined : lastPosition(segmentId)),
    }),
    /the last position changes when the entry is acknowledged/,
  ],
  [
    'whose last position changes with a seal',
    ({ lastPosition, read }) => ({
      lastPosition: async (segmentId) => {
        const last = await lastPosition(segmentId);
        if (last === undefined) return undefined;
        const stop = new AbortController();
        const end = read(segmentId, last, { maxEntries: 1, maxBytes: 1, signal: stop.signal }).catch(() => undefined);
        setTimeout(() => stop.abort());
        return (await end)?.ended ? undefined : last;
      },
    }),
    /the last position changes when the segment is sealed/,
  ],
  [
    'that acknowledges entries when they are read',
    ({ read, acknowledge }) => ({
      read: async (segmentId, after, options) => {
        const result = await read(segmentId, after, options);
        const last = result.entries.at(-1);
        if (last !== undefined) await acknowledge(segmentId, last.position);
        return result;
      },
    }),
    /a segment has an acknowledged position before the first acknowledgement/,
  ],
  [
    'that acknowledges all entries at once',
    ({ acknowledge }) => ({ acknowledge: (segmentId) => acknowledge(segmentId, ATOP) }),
    /the acknowledged position is higher than the one that was acknowledged/,
  ],
  ['that ignores acknowledgements', () => ({ acknowledge: async () => undefined }), /never counted/],
  [
    'that acknowledges in all segments',
    ({ acknowledge }) => ({
      acknowledge: async (segmentId, position) => {
        await acknowledge(segmentId, position);
        await acknowledge(1 - segmentId, { ledgerId: BigInt(1 - segmentId), entryId: 0n });
      },
    }),
    /on one segment counts on another/,
  ],
  [
    'that loses the entry after an acknowledged one',
    ({ acknowledge, read }) => {
      const gone = new Map<number, SourcePosition>();
      return {
        acknowledge: async (segmentId, position) => {
          gone.set(segmentId, { ...position, entryId: position.entryId + 1n });
          await acknowledge(segmentId, position);
        },
        read: (segmentId, after, options) => read(segmentId, gone.get(segmentId) ?? after, options),
      };
    },
    /entries after the acknowledged position cannot be read/,
  ],
  [
    'that keeps a released subscription',
    () => ({ release: async () => undefined }),
    /a released subscription still has an acknowledged position/,
  ],
])('the acceptance suite for EntrySource rejects a faulty source, one %s', async (_, broken, rule) => {
  expect(await verdict(broken)).toMatch(rule);
});

it('the acceptance suite for EntrySource allows a source to throw when asked for the position of its deleted subscription', async () => {
  const topic = newTopic();
  expect(topic.source('b').cluster).toBe('a');
  const released = ({ acknowledged, release }: EntrySource): Partial<EntrySource> => {
    let isReleased = false;
    return {
      release: async () => {
        isReleased = true;
        await release();
      },
      acknowledged: async (segmentId) => {
        if (isReleased) throw new Error('no such subscription');
        return acknowledged(segmentId);
      },
    };
  };
  expect(await verdict(released)).toBe('accepted');
});

describe('a source with partitions, wide entries and markers', () => {
  type Change = (source: EntrySource) => Partial<EntrySource>;
  const verdictWith = (change: Change) =>
    verdictOf((test) => {
      testEntrySource(() => {
        const setup = fullPartitionHost();
        const source = { ...setup.source, ...change(setup.source) };
        return { ...setup, source, reopen: () => source };
      }, test);
    });
  const inOwnLedger = (id: number, position: SourcePosition) => ({ ...position, ledgerId: BigInt(id + 1) });

  it.each<[string, Change, RegExp]>([
    ['is accepted', () => ({}), /^accepted$/],
    [
      'is refused if a read ignores the ledger id',
      ({ read }) => ({ read: (id, after, options) => read(id, after && inOwnLedger(id, after), options) }),
      /a read after a position that is no entry waits/,
    ],
    [
      'is refused if a read from within an entry returns only its rest',
      ({ read }) => ({
        async read(id, after, options) {
          const result = await read(id, after, options);
          const cut = ({ position, bytes }: StoredEntry) => ({
            position,
            bytes: after?.entryId === position.entryId - 1n ? bytes.subarray(1) : bytes,
          });
          return { ...result, entries: result.entries.map(cut) };
        },
      }),
      /does not begin with the next whole entry/,
    ],
    [
      'is refused if an acknowledgement ignores the ledger id',
      ({ acknowledge }) => ({ acknowledge: (id, position) => acknowledge(id, inOwnLedger(id, position)) }),
      /an acknowledgement of a position before an entry covers that entry/,
    ],
    [
      'is refused if its backlog is always 0',
      () => ({ backlog: async () => 0 }),
      /unacknowledged entry has no backlog/,
    ],
    [
      'is refused if a read waits after a marker',
      ({ read }) => ({ read: (id, after, options) => read(id, after, { ...options, reportsGaps: false }) }),
      /a marker stays in the backlog/,
    ],
    [
      'is refused if `holds` ignores the empty range',
      ({ holds }) => ({ holds: async (id, evidence) => (await holds?.(id, evidence)) === true }),
      /takes a range with an unacknowledged entry for empty/,
    ],
    [
      'is refused if it takes entries for markers',
      () => ({ hasOnlyMarkers: async () => true }),
      /`hasOnlyMarkers` is true/,
    ],
    ['is refused if its identity changes', () => ({ identity: async () => randomUUID() }), /another identity/],
    [
      'is refused if two processes get a claim',
      () => ({ claim: async () => ({ ending: forever(), release: async () => undefined }) }),
      /another process has does not wait/,
    ],
  ])('%s', async (_, change, rule) => {
    expect(await verdictWith(change)).toMatch(rule);
  });
});
