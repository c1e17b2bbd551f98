/**
 * Tests single rules for the replication of one segment. Longer sequences of events are in the transcripts of
 * test/scenarios/replication.
 */
import { describe, expect, it } from 'vitest';
import {
  encodeMessage,
  parseEntry,
  SOURCE_POSITION_PROPERTY,
  type SourcePosition,
} from '../../../../src/modules/entry/index.js';
import { createLayout, mergeSegments } from '../../../../src/modules/layout/index.js';
import type { MemoryRemoteOptions } from '../../../../src/supervisor/adapters/memory/index.js';
import type { SegmentOptions } from '../../../../src/supervisor/core/replication/index.js';
import { positionText as position } from '../../../../src/supervisor/core/replication/trace/transcript.js';
import { type Process, SegmentStage, START_MS } from '../../../support/segment-stage.js';
import { encodeEntry } from '../../../support/stage-entries.js';
import { storedText } from '../../../support/stage-text.js';

interface Given {
  readonly remote?: MemoryRemoteOptions;
  readonly options?: Partial<SegmentOptions>;
  /** The source segment's hash range. Default: the lower half of the hash space, which one remote segment covers. */
  readonly range?: { readonly start: number; readonly end: number };
}

const LOWER = { start: 0, end: 0x7fff };
const WHOLE = { start: 0, end: 0xffff };

function stageOf({ remote = {}, options = {}, range = LOWER }: Given = {}): { stage: SegmentStage; process: Process } {
  const layout = createLayout({ segments: 2, buckets: 1, nowMs: START_MS });
  const stage = new SegmentStage({ source: { range }, layout, remote, options });
  return { stage, process: stage.process('one') };
}

const entry = (kind: string, ...words: string[]) => encodeEntry(kind, words, START_MS);

async function append(stage: SegmentStage, ...entries: readonly Uint8Array[]): Promise<void> {
  for (const bytes of entries) stage.source.append(bytes);
  await stage.sourceChanged();
}

/** The contents of a remote segment, as text. */
const stored = (stage: SegmentStage, segmentId = 0) =>
  storedText(stage.topic).find((line) => line.startsWith(`${segmentId} `));
const sends = (told: readonly string[]) => told.filter((line) => line.startsWith('send'));
const reads = (told: readonly string[]) => told.filter((line) => line.startsWith('read'));
const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });

describe('reading from the source', () => {
  it('if the replicator starts another read before the first one has returned, the result of the first one is ignored (B06 outdated read)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, entry('chunk', 'm', '1/2', '2.7'));
    const comes = process.takeRead();
    stage.held.add('reads');
    expect(reads(await stage.told(() => process.split()))).toEqual(['read ...']);
    await append(stage, entry('single', '2.8'), entry('chunk', 'm', '2/2', '2.7'));
    await comes();
    expect(process.machine.report()).toMatchObject({ unsettledEntries: 1, waitingFor: { for: 'entries' } });
    await process.letGo('reads');
    expect(stored(stage, 2)).toBe('2 0000-3fff: 7:0 (m 1/2), 7:1 (2.8), 7:2 (m 2/2)');
    expect(stage.source.acknowledged).toEqual(at(2));
  });

  it('a failed read is repeated with increasing delays (B18 leaked slot)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    stage.held.add('reads');
    const waits: number[] = [];
    for (let i = 0; i < 3; i++) {
      await process.endRead('the source is down');
      expect(process.machine.report().waitingFor).toEqual({ for: 'source', reason: 'the source is down' });
      waits.push((process.wakeAtMs ?? 0) - stage.nowMs);
      await stage.advance(waits.at(-1) ?? 0);
    }
    expect(waits).toEqual([100, 200, 400]);
    stage.held.delete('reads');
    await append(stage, entry('single', '2.7'));
    expect(stored(stage)).toBe('0 0000-7fff: 7:0 (2.7)');
  });

  it('the replicator does not retry a failed source read while a rejected entry blocks the segment (B18 leaked slot)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    stage.held.add('sends').add('reads');
    stage.source.append(entry('single', '2.7'));
    await process.endRead();
    await process.endRead('the source is down');
    await process.result(0, { type: 'rejected', reason: 'no' });
    const told = await stage.told(() => stage.advance(20_000));
    expect(told).toEqual(['wake at 30s']);
    await process.tell({ type: 'skip', position: at(0) });
    expect(process.outstanding).toContain('read');
  });

  it('when two sends complete at once, the replicator starts only one source read and respects its read-ahead limit (B19 limit checked too early)', async () => {
    const { stage, process } = stageOf({ options: { windowBytes: 4_500, maxReadEntries: 2 } });
    await process.start();
    stage.held.add('sends');
    await append(stage, ...Array.from({ length: 12 }, () => entry('single', '2.7')));
    const { machine } = process;
    expect(machine.report().unsettledEntries).toBe(4);
    for (let i = 0; i < 2; i++) machine.tell({ type: 'result', laneId: 1, result: { type: 'stored' } }, stage.nowMs);
    const asked = machine.flush().filter(({ type }) => type === 'read');
    expect(asked).toMatchObject([{ type: 'read', after: at(3), maxEntries: 2 }]);
    machine.tell({ type: 'result', laneId: 1, result: { type: 'stored' } }, stage.nowMs);
    expect(machine.flush().filter(({ type }) => type === 'read')).toEqual([]);
  });

  it('read-ahead is limited in bytes, but always reads at least one entry', async () => {
    const { stage, process } = stageOf({ options: { windowBytes: 300 } });
    await process.start();
    stage.held.add('sends');
    await append(stage, ...Array.from({ length: 3 }, () => entry('single', '2.7', 'size=500')));
    expect(process.machine.report().unsettledEntries).toBe(1);
    await process.arrives(0);
    expect(process.machine.report()).toMatchObject({ unsettledEntries: 1, settled: at(0) });
  });
});

describe('crashes and cursor writes', () => {
  const rows = (['window', 'readBack'] as const).flatMap((dedup) =>
    [0, 1, 3, 5].flatMap((answered) => [true, false].map((isWritten) => ({ dedup, answered, isWritten }))),
  );
  it.each(rows)(
    'a crash neither loses nor repeats an entry ($dedup, $answered of 5 sends answered, cursor written: $isWritten; B31 early cursor)',
    async ({ dedup, answered, isWritten }) => {
      const { stage, process } = stageOf({ remote: { dedup }, range: WHOLE });
      await process.start();
      stage.held.add('sends');
      if (!isWritten) stage.held.add('writes');
      await append(stage, ...Array.from({ length: 5 }, () => entry('entry', '2.7')));
      for (let i = 0; i < answered; i++) await process.arrives(0);
      expect(stage.record?.settled).toEqual(isWritten && answered > 0 ? at(answered - 1) : undefined);
      // The remote stores one more entry, but the acknowledgement is lost.
      if (answered < 5) await process.arrives(0, true);
      await process.crash();
      // Simulate a source broker that has lost the replicator's acknowledged position.
      stage.source.acknowledged = undefined;
      stage.held.clear();
      await process.start();
      expect(stored(stage)).toBe('0 0000-7fff: 7:0 (2.7), 7:1 (2.7), 7:2 (2.7), 7:3 (2.7), 7:4 (2.7)');
      expect(stage.source.acknowledged).toEqual(at(4));
    },
  );

  it('the replicator persists its cursor after an entry count or a delay is reached, and only then acknowledges the entries to the source', async () => {
    const { stage, process } = stageOf({ options: { cursorEntries: 3, cursorDelayMs: 1000 } });
    await process.start();
    await append(stage, entry('single', '2.7'), entry('single', '2.7'));
    expect(stage.record?.settled).toBeUndefined();
    await stage.advance(1000);
    expect(stage.record?.settled).toEqual(at(1));
    stage.held.add('writes');
    await append(stage, ...Array.from({ length: 3 }, () => entry('single', '2.7')));
    expect(process.outstanding).toContain('write');
    expect(stage.source.acknowledged).toEqual(at(1));
    await process.written('the disk is full');
    await stage.advance(100);
    await process.written();
    expect(stage.source.acknowledged).toEqual(at(4));
  });
});

describe('schema versions (B17 refused schema)', () => {
  const versions = (stage: SegmentStage) =>
    [0, 1].flatMap((id) =>
      stage.topic
        .entries(id)
        .map(({ bytes }) => Buffer.from(parseEntry(bytes).metadata.schemaVersion ?? []).toString()),
    );

  it.each([
    ['forwarded', LOWER, ['w1', 'w2', 'w1']],
    ['re-batched', WHOLE, ['w1', 'w2', 'w1', 'w1', 'w2', 'w1']],
  ])(
    'the schema version of a %s entry is translated, and a version that cannot be translated blocks all later entries',
    async (_how, range, expected) => {
      const { stage, process } = stageOf({ options: { translateSchemas: true }, range });
      const keys = range === WHOLE ? ['2.7', '9.1'] : ['2.7'];
      stage.schemas.set('v1', { type: 'translated', version: Buffer.from('w1') });
      await process.start();
      await append(stage, ...['v1', 'v2', 'v1'].map((version) => entry('entry', ...keys, `schema=${version}`)));
      expect(versions(stage)).toEqual(expected.filter((_, i) => i % 3 === 0));
      expect(process.machine.report().waitingFor).toEqual({ for: 'schema', reason: 'not registered yet' });
      stage.schemas.set('v2', { type: 'translated', version: Buffer.from('w2') });
      await stage.advance(100);
      expect(versions(stage)).toEqual(expected);
    },
  );

  it('if the translation of two schema versions fails, both translations are retried (B18 leaked slot)', async () => {
    const { stage, process } = stageOf({ options: { translateSchemas: true, ttlMs: 1_000 } });
    await process.start();
    stage.held.add('translations');
    await append(stage, entry('single', '2.7', 'schema=v1'));
    // Let the first entry's TTL expire, then append an entry with a different schema version.
    await stage.advance(2_000);
    const young = (version: string) => encodeEntry('single', ['2.7', `schema=${version}`], stage.nowMs);
    await append(stage, young('v2'));
    for (let i = 0; i < 2; i++) await process.letGo('translations');
    for (const version of ['v1', 'v2']) stage.schemas.set(version, { type: 'translated', version: Buffer.from('w') });
    await stage.advance(500);
    await append(stage, young('v1'));
    expect(process.machine.report().settled).toEqual(at(2));
  });

  it('an entry whose schema the remote cannot accept is not sent, and blocks later entries', async () => {
    const { stage, process } = stageOf({ options: { translateSchemas: true } });
    stage.schemas.set('v1', { type: 'translated', version: Buffer.from('w1') });
    stage.schemas.set('v2', { type: 'incompatible', reason: 'a field is missing' });
    await process.start();
    await append(
      stage,
      entry('single', '2.7', 'schema=v2'),
      entry('single', '2.7', 'schema=v1'),
      entry('single', '2.7'),
    );
    expect(process.machine.report()).toMatchObject({
      held: { reason: 'incompatibleSchema', message: 'a field is missing' },
    });
    expect(versions(stage)).toEqual([]);
    await process.tell({ type: 'skip', position: at(0) });
    expect(versions(stage)).toEqual(['w1', '']);
  });
});

describe('entries that the remote has already stored', () => {
  it('if the remote has stored only some messages of an entry, the replicator sends the missing ones and then resends the later entries (R11 parts)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    stage.held.add('sends');
    await append(stage, entry('entry', '2.1', '2.9', '2.d'), entry('single', '2.7'));
    const told = await stage.told(() => process.result(0, { type: 'partial', partial: 0x9fff }));
    expect(told).toEqual(['send 7:0:ffff (2.d) to 0 ...', 'send 7:1 (2.7) to 0 after 7:0:ffff ...']);
  });

  it('entries that a sealed remote segment has stored are not sent to the segments that replace it (R12 order, R13 inherited dedup)', async () => {
    const { stage, process } = stageOf({ range: WHOLE });
    await process.start();
    stage.held.add('writes');
    await append(stage, entry('entry', '2.7', '9.1'), entry('entry', '5.8', 'c.6'));
    await process.crash();
    stage.topic.change((layout) => mergeSegments(layout, 0, 1, { bucketPolicy: 'sum', nowMs: START_MS }));
    stage.held.clear();
    const told = await stage.told(() => process.start());
    expect(told.filter((line) => /^(ask|send)/.test(line))).toEqual([
      'ask sealed 0: has 7:1:ffff',
      'ask sealed 1: has 7:1:ffff',
    ]);
    expect(process.counters.foundStored).toBe(2);
  });

  it.each(['active', 'sealed'])(
    'if a remote %s segment has stored a higher position than the source has, replication stops (R12c rebuilt source, B04 rebuilt source)',
    async (state) => {
      const { stage, process } = stageOf();
      await process.start();
      await append(stage, entry('single', '2.7'), entry('single', '2.7'));
      await process.crash();
      stage.source.rebuild(3n);
      stage.replaceRecord(undefined);
      if (state === 'sealed')
        stage.topic.change((layout) => mergeSegments(layout, 0, 1, { bucketPolicy: 'sum', nowMs: START_MS }));
      stage.source.append(entry('single', '2.7'));
      await process.start();
      expect(process.machine.report()).toMatchObject({
        state: 'stopped',
        waitingFor: {
          reason: 'sourceWentBackwards',
          message: 'the remote has 7:1, but the source has written up to 3:0',
        },
      });
      expect(stage.source.acknowledged).toBeUndefined();
    },
  );

  it('a replicator that restarts without its cursor recognizes its copies on the remote, and does not conclude that the source segment was recreated (R12c rebuilt source)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, entry('single', '2.7'), entry('single', '2.7'));
    await process.crash();
    stage.replaceRecord(undefined);
    stage.source.acknowledged = undefined;
    await process.start();
    expect(stage.source.acknowledged).toEqual(at(1));
    expect(process.counters).toMatchObject({ foundStored: 2, verbatimEntries: 2 });
  });

  it('a process whose producer name is taken sends nothing, and tries again (R14 one producer)', async () => {
    const { stage, process } = stageOf();
    await process.start();
    await append(stage, entry('single', '2.7'));
    // Delay cursor writes, so that the old replicator process does not yet discover that it has been fenced.
    stage.held.add('writes');
    const second = stage.process('two');
    await second.start();
    expect(second.machine.report().lanes).toEqual([]);
    await append(stage, entry('single', '2.7'));
    expect(second.machine.report().lanes).toMatchObject([
      { state: 'failed', failure: expect.stringContaining('fenced') },
    ]);
    expect(stored(stage)).toBe('0 0000-7fff: 7:0 (2.7), 7:1 (2.7)');
  });

  it('a superseded replicator stops when it finds its producer name taken by its successor, even if it has no cursor write pending (R15 read-back)', async () => {
    const { stage, process } = stageOf({ remote: { dedup: 'readBack' } });
    await process.start();
    await append(stage, entry('single', '2.7'));
    stage.topic.disconnect();
    await stage.process('two').start();
    expect(process.machine.isAtRest).toBe(false);
    await append(stage, entry('single', '2.7'));
    await stage.advance(100);
    expect(process.machine.report().waitingFor).toMatchObject({ for: 'operator', reason: 'fenced' });
    expect(stored(stage)).toBe('0 0000-7fff: 7:0 (2.7), 7:1 (2.7)');
  });

  it('after a crash, the replicator recognizes an encrypted batch as already replicated, whether the source topic is scalable or classic (R15 read-back)', async () => {
    for (const legacy of [false, true]) {
      const layout = createLayout({ segments: 1, buckets: 1, nowMs: START_MS });
      const stage = new SegmentStage({ source: { range: WHOLE, legacy }, layout });
      const process = stage.process('one');
      await process.start();
      stage.held.add('writes');
      await append(stage, entry('encrypted', '2.7', '9.1'));
      await process.crash();
      stage.held.clear();
      await process.start();
      expect(process.machine.report(), `legacy ${legacy}`).toMatchObject({
        waitingFor: { for: 'entries' },
        settled: at(0),
      });
      expect(process.counters).toMatchObject({ foundStored: 1, held: {} });
    }
  });

  it("the replicator does not mistake another producer's message on the remote for its own copy, even if it carries the same source position property (R15 read-back, B28 copied property)", async () => {
    const { stage, process } = stageOf({ remote: { dedup: 'readBack' } });
    for (const replicatedFrom of [undefined, 'c']) {
      const properties = [[SOURCE_POSITION_PROPERTY, '7:0']] as const;
      const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: START_MS, properties, replicatedFrom };
      stage.topic.append(0, encodeMessage(Buffer.from('body'), { outer }));
    }
    await process.start();
    await append(stage, entry('single', '2.7'));
    expect(process.counters).toMatchObject({ foundStored: 0, verbatimEntries: 1 });
  });

  it('the replicator persists a checkpoint for a remote segment before it first sends to that segment (R15 read-back)', async () => {
    const { stage, process } = stageOf({ remote: { dedup: 'readBack' } });
    stage.held.add('writes');
    await process.start();
    await append(stage, entry('single', '2.7'));
    await process.written();
    expect(stored(stage)).toBe('0 0000-7fff: nothing');
    await process.written();
    expect(stored(stage)).toBe('0 0000-7fff: 7:0 (2.7)');
    expect([...(stage.record?.checkpoints ?? [])].map(([id, place]) => `${id} ${position(place)}`)).toEqual(['0 0:0']);
  });
});

describe('skipping an entry that cannot be sent', () => {
  it('when an operator skips a held entry, later entries wait until the skip is persisted, even across a layout change (R5 held entries)', async () => {
    const { stage, process } = stageOf({ range: WHOLE });
    await process.start();
    await append(stage, entry('encrypted', '2.7', '9.1'), entry('entry', '2.7'));
    stage.held.add('writes');
    await process.tell({ type: 'skip', position: at(0) });
    await process.tell({ type: 'layout', layout: { ...stage.remoteLayout, epoch: 1 } });
    expect(process.counters).toMatchObject({ skipped: {}, held: { encryptedBatch: 2 } });
    expect(stored(stage)).toBe('0 0000-7fff: nothing');
    const told = await stage.told(() => process.written());
    expect(told).toContain('notice skipped 7:0');
    expect(stored(stage)).toBe('0 0000-7fff: 7:1 (2.7)');
  });
});

describe('entries that expire or are given up', () => {
  it('the replicator stops waiting for the missing chunks of a message when too many entries follow the first chunk (R6 chunks)', async () => {
    const { stage, process } = stageOf({ options: { maxSpanEntries: 4 } });
    await process.start();
    await append(stage, entry('chunk', 'm', '1/2', '2.7'), ...Array.from({ length: 8 }, () => entry('single', '2.7')));
    expect(process.counters.chunksGivenUp).toBe(1);
    expect(stage.source.acknowledged).toEqual(at(8));
  });

  it("when the replicator times out waiting for a message's remaining chunks, it sends the following entries as if no chunked message were pending (R6 chunks)", async () => {
    const { stage, process } = stageOf({ remote: { failStop: false }, options: { chunkExpiryMs: 1_000 } });
    await process.start();
    await append(stage, entry('chunk', 'm', '1/2', '2.7'));
    stage.held.add('sends');
    const first = await stage.told(() => append(stage, entry('single', '2.7'), entry('single', '2.8')));
    expect(sends(first)).toEqual(['send 7:1 (2.7) to 0 after 7:0, whole up to nothing ...']);
    await stage.advance(1_000);
    expect(sends(await stage.told(() => process.letGo('sends')))).toEqual(['send 7:2 (2.8) to 0 after 7:1: stored']);
  });

  it('the replicator does not give a chunked message up while its other chunks wait after a held entry (R6 chunks)', async () => {
    const { stage, process } = stageOf({ range: WHOLE, options: { chunkExpiryMs: 1_000 } });
    await process.start();
    await append(stage, entry('chunk', 'm', '1/2', '2.7'), entry('encrypted', '2.7', '9.1'));
    await append(stage, entry('chunk', 'm', '2/2', '2.7'));
    await stage.advance(5_000);
    expect(stage.record?.settled).toBeUndefined();
    await process.tell({ type: 'skip', position: at(1) });
    await stage.advance(5_000);
    expect([process.counters.chunksGivenUp, stage.record?.settled]).toEqual([0, at(2)]);
  });

  it('an entry that cannot be sent is skipped when it exceeds the TTL (R5 held entries, B23 wrong expiry)', async () => {
    const { stage, process } = stageOf({ options: { ttlMs: 60_000 }, range: WHOLE });
    await process.start();
    await append(stage, entry('encrypted', '2.7', '9.1'), entry('entry', '2.7'));
    expect(process.wakeAtMs).toBe(START_MS + 60_001);
    await stage.advance(60_001);
    expect(process.counters).toMatchObject({ skipped: { expired: 2 }, held: { encryptedBatch: 1 } });
    expect(process.machine.report().waitingFor).toEqual({ for: 'entries' });
  });
});
