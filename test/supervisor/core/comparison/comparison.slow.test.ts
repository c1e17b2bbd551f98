/** Replicates random entries while segments split, damages the copies, and compares both topics. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { formatSourcePosition, joinBuffers, parseEntry } from '../../../../src/modules/entry/index.js';
import { choosePath } from '../../../../src/modules/fit-checks/index.js';
import { createLayout, type Layout, type Segment, splitSegment } from '../../../../src/modules/layout/index.js';
import { Comparison, type Difference, MessageDifferences } from '../../../../src/supervisor/core/comparison/index.js';
import { planSends, type StoredEntry } from '../../../../src/supervisor/core/replication/index.js';
import { codecs } from '../../../support/codecs.js';
import { batchOf, FIVE_MIB, keysIn, OUTER, single } from '../../../support/rebatch.js';

const nowMs = OUTER.publishTimeMs;

/** A topic on one cluster. Each segment has one ledger. */
class Topic {
  readonly logs = new Map<number, StoredEntry[]>();
  layout: Layout;

  constructor(
    private readonly firstLedger: bigint,
    segments: number,
  ) {
    this.layout = createLayout({ segments, nowMs });
  }

  log(segmentId: number): StoredEntry[] {
    const log = this.logs.get(segmentId) ?? [];
    this.logs.set(segmentId, log);
    return log;
  }

  append(segmentId: number, bytes: Uint8Array): StoredEntry {
    const log = this.log(segmentId);
    const ledgerId = this.firstLedger + BigInt(segmentId);
    const stored = { position: { ledgerId, entryId: BigInt(log.length) }, bytes };
    log.push(stored);
    return stored;
  }

  split(pick: number): void {
    const { segmentId } = this.layout.active[pick % this.layout.active.length] as Segment;
    this.layout = splitSegment(this.layout, segmentId, { nowMs });
  }

  *read(): Generator<readonly [Segment, StoredEntry]> {
    for (const segment of this.layout.segments.values()) {
      for (const stored of this.log(segment.segmentId)) yield [segment, stored];
    }
  }
}

/** Copies an entry to the destination topic, as a replicator does. Omits the messages that `done` marks as already stored. */
function copy(segment: Segment, { position, bytes }: StoredEntry, to: Topic, done?: Difference['done']): void {
  const source = { segmentId: segment.segmentId, range: segment.range, legacy: false };
  const remote = { cluster: 'b', epoch: to.layout.epoch, active: to.layout.active };
  const entry = parseEntry(bytes);
  const path = choosePath(entry, source, remote, { done });
  if (path.kind === 'skip' || path.kind === 'hold') throw new Error(path.reason);
  const plan = planSends({
    ...{ entry, position, path, source, sourceCluster: 'a', remote, done, isSentAgain: done !== undefined },
    ...{ maxEntryBytes: FIVE_MIB, options: { codecs }, schemaVersion: undefined },
  });
  if (plan.kind === 'hold') throw new Error(plan.message);
  for (const { segmentId, buffers } of plan.sends) to.append(segmentId, joinBuffers(buffers));
}

type Step =
  | { readonly type: 'write'; readonly pick: number; readonly keys: readonly number[]; readonly isSingle: boolean }
  | { readonly type: 'splitSource' | 'splitDestination'; readonly pick: number };

const arbPick = fc.nat(1_000);
const arbStep = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant('write' as const),
      pick: arbPick,
      keys: fc.array(arbPick, { minLength: 1, maxLength: 5 }),
      isSingle: fc.boolean(),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ type: fc.constantFrom('splitSource' as const, 'splitDestination' as const), pick: arbPick }),
  },
);

interface World {
  readonly source: Topic;
  readonly destination: Topic;
}

/** Writes entries to the source, and copies each one to the destination. */
function replicated([segments, others]: readonly [number, number], steps: readonly Step[]): World {
  const [source, destination] = [new Topic(100n, segments), new Topic(200n, others)];
  for (const step of steps) {
    if (step.type !== 'write') (step.type === 'splitSource' ? source : destination).split(step.pick);
    else {
      const segment = source.layout.active[step.pick % source.layout.active.length] as Segment;
      const known = keysIn(segment.range);
      const keys = step.keys.map((pick) => (pick % 7 === 0 ? undefined : known[pick % known.length]));
      const entry = step.isSingle ? single({ partitionKey: keys[0] }) : batchOf(keys);
      copy(segment, source.append(segment.segmentId, entry.bytes), destination);
    }
  }
  return { source, destination };
}

const arbWorld = fc
  .tuple(fc.tuple(fc.integer({ min: 1, max: 2 }), fc.integer({ min: 1, max: 4 })), fc.array(arbStep, { maxLength: 16 }))
  .map(([segments, steps]) => replicated(segments, steps));

function compare({ source, destination }: World, skipped: ReadonlySet<string> = new Set(), isLayoutKnown = false) {
  const options = { from: 'a', to: 'b', layout: source.layout, codecs, ttlMs: 0, nowMs, skipped };
  const comparison = new Comparison(options);
  for (const [segment, stored] of source.read()) comparison.addEntry(segment, stored);
  for (const [segment, stored] of destination.read()) comparison.addCopy(segment, stored);
  // Like a Pulsar broker, the destination does not say whether it had entries before its oldest one.
  const kept = Array.from(destination.layout.segments.values(), (segment) => {
    const { ledgerId, entryId } = destination.log(segment.segmentId)[0]?.position ?? { ledgerId: 999n, entryId: 0n };
    return { segment, deletedUpTo: { ledgerId, entryId: entryId - 1n } };
  });
  if (isLayoutKnown) comparison.absences.learn({ nowMs, cursors: new Map(), destination: kept, needsRecord: false });
  const spans = comparison.differences();
  const examination = new MessageDifferences(comparison);
  for (const [segment, stored] of destination.read()) examination.addCopy(segment, stored);
  const differences: Difference[] = [];
  for (const [segment, stored] of source.read()) {
    const span = spans.find((one) => one.segment === segment);
    const isRead =
      span !== undefined &&
      stored.position.entryId >= span.first.entryId &&
      stored.position.entryId <= span.last.entryId;
    if (!isRead) continue;
    const difference = examination.judge(segment, stored);
    if (difference !== undefined) differences.push(difference);
  }
  return { moved: comparison.moved, counts: comparison.counts, deleted: comparison.counts.deleted, differences };
}

it('the comparison finds no difference between a topic and its copy, whatever segments were split and batches re-batched', async () => {
  await fc.assert(
    fc.property(arbWorld, (world) => {
      expect(compare(world)).toMatchObject({ moved: [], deleted: 0, differences: [] });
    }),
  );
});

const countOf = ({ bytes }: StoredEntry) => parseEntry(bytes).metadata.numMessagesInBatch ?? 1;
const sourceOf = ({ bytes }: StoredEntry) => parseEntry(bytes).metadata.sourcePosition?.split(':') ?? [];
const total = (numbers: readonly number[]) => numbers.reduce((sum, number) => sum + number, 0);

/** Generates a replicated topic, and picks a random entry of a random destination segment. */
const arbCopy = fc
  .tuple(arbWorld, arbPick, arbPick)
  .filter(([{ destination }]) => destination.logs.size > 0)
  .map(([world, pick, at]) => {
    const logs = [...world.destination.logs.values()].filter((log) => log.length > 0);
    const log = logs[pick % logs.length] as StoredEntry[];
    return { world, log, index: at % log.length };
  });

it('an absent copy is missing if its segment has an older copy and is active or has a later one, and otherwise may be deleted', async () => {
  await fc.assert(
    fc.property(arbCopy, ({ world, log, index }) => {
      const [removed] = log.splice(index, 1) as [StoredEntry];
      const [ledger, entry] = sourceOf(removed);
      const isOther = (other: StoredEntry) => sourceOf(other)[0] === ledger && sourceOf(other)[1] !== entry;
      const isActive = world.destination.layout.active.some(
        ({ segmentId }) => world.destination.log(segmentId) === log,
      );
      const isKept = log.slice(0, index).some(isOther) && (isActive || log.slice(index).some(isOther));
      const { differences, deleted, moved } = compare(world, new Set(), true);
      const missing = total(differences.map((difference) => difference.missing));
      expect({ missing: missing + deleted, moved }).toEqual({ missing: countOf(removed), moved: [] });
      if (isKept)
        expect(differences).toMatchObject([
          { position: { ledgerId: BigInt(ledger ?? ''), entryId: BigInt(entry ?? '') } },
        ]);
      if (isKept) expect(deleted).toBe(0);
    }),
  );
});

it('the oldest messages, which the destination has already deleted, are not reported as missing', async () => {
  await fc.assert(
    fc.property(arbWorld, arbPick, (world, pick) => {
      const entries = [...world.destination.read()];
      const gone = entries.slice(0, pick % (entries.length + 1));
      for (const [{ segmentId }] of gone) world.destination.log(segmentId).shift();
      const { differences, deleted, moved } = compare(world);
      expect({ differences, moved }).toEqual({ differences: [], moved: [] });
      expect(deleted).toBe(total(gone.map(([, stored]) => countOf(stored))));
    }),
  );
});

it('a copy that is stored twice is reported with both positions', async () => {
  await fc.assert(
    fc.property(arbCopy, fc.boolean(), ({ world, log, index }, isLast) => {
      const doubled = log[index] as StoredEntry;
      const again = { bytes: doubled.bytes, position: { ledgerId: 999n, entryId: 0n } };
      log.splice(isLast ? log.length : index, 0, again);
      const { differences, moved } = compare(world);
      expect(differences).toMatchObject([{ missing: 0, extra: countOf(doubled) }]);
      // A late duplicate of one part of a batch may also be reported as out of order.
      expect(moved.filter(({ at, position }) => at !== again.position || position.part === undefined)).toEqual([]);
      const positions = differences.flatMap(({ copies }) => copies.map(({ at }) => at));
      expect(positions).toEqual(expect.arrayContaining([doubled.position, again.position]));
    }),
  );
});

const arbOneKey = fc
  .array(
    arbStep.filter(({ type }) => type !== 'splitSource'),
    { minLength: 2, maxLength: 12 },
  )
  .map((steps) =>
    replicated(
      [1, 1],
      steps.map((step) => (step.type === 'write' ? { ...step, keys: [1] } : step)),
    ),
  );

it('the comparison reports two copies with the same key that are stored in the wrong order', async () => {
  await fc.assert(
    fc.property(arbOneKey, arbPick, (world, pick) => {
      const log = [...world.destination.logs.values()].find(({ length }) => length > 1);
      fc.pre(log !== undefined);
      const at = pick % (log.length - 1);
      const [one, other] = log.slice(at, at + 2) as [StoredEntry, StoredEntry];
      log.splice(at, 2, { ...one, bytes: other.bytes }, { ...other, bytes: one.bytes });
      const { moved, differences } = compare(world);
      expect({ moved, differences }).toMatchObject({ moved: [{ at: other.position }], differences: [] });
    }),
  );
});

it('after the missing messages of an entry were sent again, nothing is missing, doubled or out of order', async () => {
  await fc.assert(
    fc.property(arbCopy, ({ world, log, index }) => {
      const [removed] = log.splice(index, 1) as [StoredEntry];
      const { differences } = compare(world);
      fc.pre(differences.length > 0);
      for (const { segmentId, position, done } of differences) {
        const segment = world.source.layout.segments.get(segmentId) as Segment;
        const lost = world.source.log(segmentId)[Number(position.entryId)] as StoredEntry;
        copy(segment, lost, world.destination, done);
      }
      const counts = { sentAgain: countOf(removed) };
      expect(compare(world)).toMatchObject({ moved: [], differences: [], deleted: 0, counts });
    }),
  );
});

it('an entry that an operator has skipped is not reported as missing', () => {
  const world = replicated([1, 1], []);
  const [segment] = world.source.layout.active as [Segment];
  const [first, skipped] = [single(), single()].map(({ bytes }) => world.source.append(0, bytes)) as [
    StoredEntry,
    StoredEntry,
  ];
  copy(segment, first, world.destination);
  expect(compare(world).differences).toMatchObject([{ position: skipped.position, missing: 1 }]);
  const known = compare(world, new Set([formatSourcePosition(skipped.position)]));
  expect(known).toMatchObject({ differences: [], deleted: 0, counts: { skipped: 1 } });
});

it('copies of messages that the source has deleted are counted separately, and are not reported as differences', () => {
  const world = replicated([2, 2], []);
  for (const segment of world.source.layout.active) {
    const [partitionKey] = keysIn(segment.range);
    copy(segment, world.source.append(segment.segmentId, single({ partitionKey }).bytes), world.destination);
  }
  world.source.logs.delete(0);
  expect(compare(world)).toMatchObject({ differences: [], moved: [], counts: { compared: 1, gone: 1 } });
});

it('if more than 10,000 entries are stored twice, the comparison lists 10,000 of them and counts the others, so that its memory is limited', () => {
  const world = replicated([1, 1], []);
  const [segment] = world.source.layout.active as [Segment];
  const { bytes } = single();
  for (let i = 0; i < 10_003; i++) {
    const stored = world.source.append(0, bytes);
    for (const _ of ['copy', 'duplicate']) copy(segment, stored, world.destination);
  }
  const { differences, counts } = compare(world);
  expect({ examined: differences.length, ...counts }).toMatchObject({ examined: 10_000, extra: 10_000, unexamined: 3 });
});

it('if chunks of a message are sent again because their segment was sealed, they are not reported as stored twice', () => {
  const world = replicated([1, 1], []);
  const { source, destination } = world;
  const chunks = [0, 1].map((chunkId) => {
    const chunk = { uuid: 'large', numChunks: 2, totalSize: 12, chunkId };
    return source.append(0, single({ partitionKey: 'key', chunk }, { body: `part ${chunkId}` }).bytes);
  });
  const [segment] = source.layout.active as [Segment];
  copy(segment, chunks[0] as StoredEntry, destination);
  destination.split(0);
  for (const chunk of chunks) copy(segment, chunk, destination);
  expect(compare(world)).toMatchObject({ moved: [], differences: [] });
});

it.each([
  [[0, 1, 2], 0],
  [[0, 2, 1], 1],
])(
  'a chunked message in a sealed segment has its place at its last chunk: copies %j, %i out of order',
  (order, moved) => {
    const world = replicated([1, 1], []);
    const { source, destination } = world;
    const entries = [0, undefined, 1].map((chunkId) => {
      const chunked = chunkId === undefined ? {} : { chunk: { uuid: 'large', numChunks: 2, totalSize: 12, chunkId } };
      return source.append(0, single({ partitionKey: 'key', ...chunked }, { body: `part ${chunkId}` }).bytes);
    });
    for (const index of order) copy(source.layout.active[0] as Segment, entries[index] as StoredEntry, destination);
    destination.split(0);
    expect(compare(world).moved).toHaveLength(moved);
  },
);
