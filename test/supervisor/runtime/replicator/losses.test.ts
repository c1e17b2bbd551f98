/** Tests what a replicator does when the source deletes a segment or a schema, or knows the remote by another name. */
import {
  createLayout,
  createReplicator,
  type EntrySource,
  type ReplicatorOptions,
  type ReplicatorPorts,
} from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { formatCursor, parseCursor, parseEntry, pruneSegment, splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { systemClock, systemRandom } from '../../../../src/platform/index.js';
import {
  type SourceLoss,
  sessionRecord,
  TOPIC_ID,
  withLoss,
} from '../../../../src/supervisor/core/replication/index.js';
import { closeVanished } from '../../../../src/supervisor/runtime/replicator/deleted-segments.js';
import { withCapabilities } from '../../../../src/supervisor/runtime/source.js';
import { until } from '../../../support/until.js';

function stage() {
  const topic = (cluster: string) => new MemoryTopic({ cluster, layout: createLayout({ segments: 1, nowMs: 1 }) });
  const a = topic('a');
  const b = topic('b');
  const cursors = a.cursors('b');
  const start = (ports: Partial<ReplicatorPorts> = {}, options: Partial<ReplicatorOptions> = {}) => {
    const all = { source: a.source('b'), remote: b.remote('a'), cursors, ...ports };
    const replicator = createReplicator(all, { codecs: {}, cursorDelayMs: 1, ...options });
    replicator.start();
    return replicator;
  };
  const write = (
    producerName: string,
    sequenceId: bigint,
    more: { schemaVersion?: Uint8Array; replicateTo?: string[] } = {},
  ) => a.append(0, encodeMessage(Uint8Array.of(1), { outer: { producerName, sequenceId, publishTimeMs: 1, ...more } }));
  const copies = () => b.entries(0).map(({ bytes }) => parseEntry(bytes).metadata);
  return { a, cursors, start, write, copies };
}

describe('a segment that the source deletes before it is drained', () => {
  it.each([
    [
      'with its cause, and stays in the status after a restart',
      [{ cause: 'a quota', beforeMs: Number.POSITIVE_INFINITY }],
      ['a quota'],
    ],
    ['without a cause, if no limit explains it', [], [undefined]],
  ])('the segment is reported once %s', async (_, rules, causes) => {
    const { a, cursors, start, write, copies } = stage();
    const first = start();
    write('p', 0n);
    await until(() => copies().length === 1);
    await first.stop();
    const pruned = pruneSegment(splitSegment(a.layout, 0, { nowMs: 2 }), 0);
    const source: EntrySource = {
      ...a.source('b'),
      discardRules: async () => rules,
      acknowledged: async () => undefined,
      read: () => new Promise(() => undefined),
      async *layouts() {
        yield pruned;
      },
    };
    for (const counted of [1, undefined]) {
      const next = start({ source });
      await until(() => next.status().segments.some(({ state }) => state === 'running'));
      await until(async () => (await cursors.load()).get(0)?.drained === true);
      await until(() => (next.status().losses ?? []).length === causes.length);
      const { counters, losses = [] } = next.status();
      expect([counters.possiblyLostAtSource, losses.map(({ cause }) => cause)]).toEqual([counted, causes]);
      await next.stop();
    }
  });
});

it.each([
  ['a later process has taken the topic over', false, [TOPIC_ID, 6], undefined],
  ['a later process has removed the cursor', true, [1, 6], undefined],
  ['no cursor was ever written', false, [1, 6], 'possible'],
  ['the cursors have gone back in time', true, [TOPIC_ID, 5], 'possible'],
] as const)('a deleted segment has no cursor, because %s', async (_, wasStored, [otherId, session], certainty) => {
  const { a, cursors } = stage();
  await cursors.write(new Map([[otherId, sessionRecord(session)]]));
  const record = { ...sessionRecord(5), drained: false };
  const own = { record, lastStored: wasStored ? record : undefined, lastRead: undefined, wasIdle: false };
  const ports = {
    source: withCapabilities(a.source('b')),
    cursors,
    clock: systemClock,
    random: systemRandom,
    signal: new AbortController().signal,
  };
  const { loss } = await closeVanished(ports, { segments: new Map() }, 0, own);
  const stored = (await cursors.load()).get(0)?.losses?.[0];
  expect([loss, stored?.certainty]).toEqual([stored, certainty]);
});

it.each([
  ['it has only started at its end', undefined, 'passed'],
  ['it has replicated entries', { ledgerId: 1n, entryId: 0n }, expect.objectContaining({ certainty: 'possible' })],
])('a deleted segment has a note and no cursor, and %s', async (_, first, expected) => {
  const { a, cursors } = stage();
  const last = { ledgerId: 1n, entryId: 5n };
  const notes = { load: async () => [{ segmentId: 0, createdAtMs: 1, first, last }], write: async () => undefined };
  const record = { ...sessionRecord(5), createdAtMs: 1, settled: last };
  const own = { record, lastStored: undefined, lastRead: undefined, wasIdle: false };
  const { signal } = new AbortController();
  const source = withCapabilities({ ...a.source('b'), notes });
  const ports = { source, cursors, clock: systemClock, random: systemRandom, signal };
  expect((await closeVanished(ports, { segments: new Map() }, 0, own)).loss).toEqual(expected);
});

describe('stored losses', () => {
  const position = { ledgerId: 3n, entryId: 2n ** 63n - 1n };
  const certain: SourceLoss = { certainty: 'certain', atMs: 0, from: position, to: position };

  it('a cursor record keeps its losses and its empty range in its stored form', () => {
    const losses = [certain, { certainty: 'possible', atMs: 1, cause: 'a quota' } as const];
    const record = {
      session: 1,
      drained: false,
      skipped: [],
      checkpoints: new Map(),
      emptyUpTo: position,
      caughtUpAtMs: 7,
      losses,
    };
    expect(parseCursor(JSON.parse(JSON.stringify(formatCursor(record))))).toEqual(record);
  });

  it('harmless reports do not displace a certain loss from a full list', () => {
    let losses: readonly SourceLoss[] = [certain];
    for (let atMs = 1; atMs <= 20; atMs++) losses = withLoss(losses, { certainty: 'possible', atMs });
    expect(losses.map(({ atMs }) => atMs)).toEqual([0, 12, 13, 14, 15, 16, 17, 18, 19, 20]);
  });
});

describe('a schema that is deleted, and whose version a new schema gets', () => {
  it.each([
    ['a new producer', 'q', 9n, 2],
    ['a producer that starts its sequence again', 'p', 0n, 2],
    ['the same producer', 'p', 6n, 1],
  ])('the version is translated as often as needed for an entry of %s', async (_, producer, sequenceId, version) => {
    const { start, write, copies } = stage();
    let asked = 0;
    const replicator = start({
      schemas: { translate: async () => ({ type: 'translated', version: Uint8Array.of(++asked) }) },
    });
    const schemaVersion = Uint8Array.of(0);
    write('p', 5n, { schemaVersion });
    await until(() => copies().length === 1);
    write(producer, sequenceId, { schemaVersion });
    await until(() => copies().length === 2);
    expect(copies().map((copy) => copy.schemaVersion?.[0])).toEqual([1, version]);
    await replicator.stop();
  });
});

it('a message is replicated if its producer lists the remote by one of the names in `remoteNames`', async () => {
  const { start, write, copies } = stage();
  const replicator = start({}, { remoteNames: ['us-west', 'west'] });
  for (const name of ['us-west', 'b', 'us-east', 'west']) write(name, 0n, { replicateTo: ['a', name] });
  await until(() => copies().at(-1)?.producerName === 'west');
  expect(copies().map(({ producerName }) => producerName)).toEqual(['us-west', 'west']);
  await replicator.stop();
});
