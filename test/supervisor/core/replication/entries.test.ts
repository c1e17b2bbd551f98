/**
 * How the replicator of a segment handles each kind of entry: it skips the entry, sends it, or holds it. A held entry blocks the
 * later ones.
 */
import { describe, expect, it } from 'vitest';
import { parseEntry } from '../../../../src/modules/entry/index.js';
import { IsthmusError } from '../../../../src/modules/errors.js';
import { createLayout } from '../../../../src/modules/layout/index.js';
import type { SegmentOptions } from '../../../../src/supervisor/core/replication/index.js';
import { holdOf } from '../../../../src/supervisor/core/replication/planning/plan-sends.js';
import { batchOf, single } from '../../../support/rebatch.js';
import { type Process, SegmentStage, START_MS } from '../../../support/segment-stage.js';
import { encodeEntry } from '../../../support/stage-entries.js';
import { contentText, keyAt, storedText, waitText } from '../../../support/stage-text.js';

interface Given {
  readonly segments?: number;
  readonly buckets?: number;
  readonly maxEntryBytes?: number;
  readonly options?: Partial<SegmentOptions>;
  /** If true, the re-batching rate limiter grants no permits until the test allows it. */
  readonly isBudgetHeld?: boolean;
}

interface Outcome {
  readonly stage: SegmentStage;
  readonly process: Process;
  /** The contents of the remote segments that are not empty. */
  readonly stored: readonly string[];
  readonly counted: Record<string, unknown>;
  readonly waitsFor: string;
}

/** Replicates these entries, and returns what was stored, skipped and held. */
async function replicate(entries: readonly Uint8Array[], given: Given = {}): Promise<Outcome> {
  const { segments = 2, buckets = 1, maxEntryBytes, options = {}, isBudgetHeld = false } = given;
  const layout = createLayout({ segments, buckets, nowMs: START_MS });
  const stage = new SegmentStage({ layout, options, ...(maxEntryBytes === undefined ? {} : { maxEntryBytes }) });
  if (isBudgetHeld) stage.held.add('grants');
  for (const bytes of entries) stage.source.append(bytes);
  const process = stage.process('one');
  await process.start();
  return outcome(stage, process);
}

function outcome(stage: SegmentStage, process: Process): Outcome {
  const { verbatimEntries, parts, rebatchedEntries, inspected, skipped, held } = process.counters;
  return {
    stage,
    process,
    stored: storedText(stage.topic)
      .map((line) => line.split(': ')[1] ?? '')
      .filter((text) => text !== 'nothing'),
    counted: { verbatimEntries, parts, rebatchedEntries, inspected, skipped, held },
    waitsFor: waitText(process.machine.report().waitingFor),
  };
}

const counts = (more: Record<string, unknown>) => ({
  verbatimEntries: 0,
  parts: 0,
  rebatchedEntries: 0,
  inspected: 0,
  skipped: {},
  held: {},
  ...more,
});

const entry = (kind: string, ...words: string[]) => encodeEntry(kind, words, START_MS);
/** A valid entry that tests append last, to detect whether an earlier entry blocks replication. */
const AFTER = entry('single', '2.7');

describe('skipped entries', () => {
  const ROWS: readonly (readonly [what: string, bytes: Uint8Array, reason: string])[] = [
    ['a transaction marker (B30 markers as data)', single({ markerType: 20 }).bytes, 'marker'],
    ['a marker of replicated subscriptions (B30 markers as data)', single({ markerType: 13 }).bytes, 'marker'],
    ['a marker of an unknown type (B30 markers as data)', single({ markerType: 99 }).bytes, 'marker'],
    ['an entry that was replicated from a third cluster', single({ replicatedFrom: 'c' }).bytes, 'replicated'],
    ['an entry that was replicated from the remote', single({ replicatedFrom: 'b' }).bytes, 'replicated'],
    [
      'an entry for the local cluster only (B26 ignored target list)',
      single({ replicateTo: ['__local__'] }).bytes,
      'notListed',
    ],
    ['an entry for other clusters only (B26 ignored target list)', entry('entry', '2.7', '9.1', 'to=c,d'), 'notListed'],
    ['an entry older than the TTL (B23 wrong expiry)', entry('entry', '2.7', '9.1', 'age=61s'), 'expired'],
  ];

  it.each(ROWS)(
    '%s is acknowledged and counted as skipped, and no producer is opened for it',
    async (_what, bytes, reason) => {
      const options = { ttlMs: 60_000 };
      const { process, stage, counted } = await replicate([bytes], { options, isBudgetHeld: true });
      expect(counted).toEqual(counts({ skipped: { [reason]: 1 } }));
      expect(stage.source.acknowledged).toEqual({ ledgerId: 7n, entryId: 0n });
      expect(process.outstanding).toEqual(['read']);
      expect(process.machine.report().lanes).toEqual([]);
    },
  );

  it('an entry is sent if its list of target clusters is absent, empty or contains the remote (B26 ignored target list)', async () => {
    const lists = [undefined, [], ['b'], ['b', 'b'], ['c', 'b']];
    const { counted } = await replicate(lists.map((replicateTo) => single({ replicateTo }).bytes));
    expect(counted).toEqual(counts({ verbatimEntries: lists.length }));
  });

  it('with a TTL of 60 s, an entry is skipped if it is 61 s old, but not at 60 s; without a TTL, it is always sent (B23 wrong expiry)', async () => {
    const ages = ['age=0s', 'age=60s', 'age=61s'].map((age) => entry('single', '2.7', age));
    const { counted } = await replicate(ages, { options: { ttlMs: 60_000 } });
    expect(counted).toEqual(counts({ verbatimEntries: 2, skipped: { expired: 1 } }));
    for (const options of [{}, { ttlMs: 0 }]) {
      expect((await replicate(ages, { options })).counted).toEqual(counts({ verbatimEntries: 3 }));
    }
  });

  it('a sealed segment that contains only markers counts as fully replicated (B30 markers as data, B32 child before parent)', async () => {
    const { stage, process } = await replicate([10, 11, 12, 99].map((markerType) => single({ markerType }).bytes));
    stage.source.isSealed = true;
    await stage.sourceChanged();
    expect(process.machine.isDrained).toBe(true);
  });
});

describe('sent entries', () => {
  it('single messages are routed by the key in their metadata, even if encrypted (R2 single messages, B43 encrypted payload)', async () => {
    const encryptionKeys = [{ key: 'k', value: Uint8Array.of(1) }];
    const bytes = ['2.7', '9.1', '-'].flatMap((place) => {
      const partitionKey = keyAt(place);
      return [single({ partitionKey }).bytes, single({ partitionKey, encryptionKeys }).bytes];
    });
    const { stored, counted } = await replicate(bytes, { isBudgetHeld: true });
    expect(counted).toEqual(counts({ verbatimEntries: 6 }));
    expect(stored).toEqual(['7:0 (2.7), 7:1 (encrypted), 7:4 (-), 7:5 (encrypted)', '7:2 (9.1), 7:3 (encrypted)']);
  });

  it('the copy of a committed message has no transaction id (B22 transaction ids)', async () => {
    const txn = { mostBits: 1n, leastBits: 1n };
    const { stage } = await replicate([single({ partitionKey: keyAt('2.7'), txn }).bytes]);
    const [stored] = stage.topic.entries(0);
    const { metadata } = parseEntry(stored?.bytes ?? new Uint8Array());
    expect({ txn: metadata.txn, from: metadata.replicatedFrom }).toEqual({ txn: undefined, from: 'a' });
  });

  it('entries of two producers with the same sequence ids are all stored (B21 mixed sequence ids)', async () => {
    const sends = ['p1', 'p2'].flatMap((producerName) =>
      [0n, 1n].map((sequenceId) => single({ producerName, sequenceId, partitionKey: keyAt('2.7') }).bytes),
    );
    const { stage, process } = await replicate([]);
    stage.held.add('sends');
    for (const bytes of sends) stage.source.append(bytes);
    await stage.sourceChanged();
    await process.arrives(0);
    await process.arrives(0, true);
    stage.held.delete('sends');
    await stage.advance(100);
    const stored = stage.topic.entries(0).map(({ bytes }) => {
      const { producerName, sequenceId } = parseEntry(bytes).metadata;
      return `${producerName} ${sequenceId}`;
    });
    expect(stored).toEqual(['p1 0', 'p1 1', 'p2 0', 'p2 1']);
    expect(process.counters.duplicates).toEqual({ ambiguous: 1 });
  });

  it('the interleaved chunks of two messages are all copied, each message to one segment (B49 chunks dropped)', async () => {
    const chunks = ['m 1/3 2.7', 'n 1/2 9.1', 'm 2/3 2.7', 'm 3/3 2.7', 'n 2/2 9.1'];
    const { stored, counted, stage } = await replicate(chunks.map((text) => entry('chunk', ...text.split(' '))));
    expect(stored).toEqual(['7:0 (m 1/3), 7:2 (m 2/3), 7:3 (m 3/3)', '7:1 (n 1/2), 7:4 (n 2/2)']);
    expect(counted).toEqual(counts({ verbatimEntries: 5 }));
    expect(stage.source.acknowledged).toEqual({ ledgerId: 7n, entryId: 4n });
  });

  it('if a producer sends a chunk twice, both are copied, and the cursor moves on (R6 chunks, B49 chunks dropped)', async () => {
    const chunks = ['m 1/3', 'm 2/3', 'm 2/3', 'm 3/3'].map((text) => entry('chunk', ...text.split(' '), '2.7'));
    const { stage, stored } = await replicate(chunks);
    expect(stored).toEqual(['7:0 (m 1/3), 7:1 (m 2/3), 7:2 (m 2/3), 7:3 (m 3/3)']);
    expect(stage.source.acknowledged).toEqual({ ledgerId: 7n, entryId: 3n });
  });

  it('a batch whose metadata suggests keyless messages (bucket hash 0) is opened to check for keys, unless the option `unkeyedBatches` is `trust` (R4 unkeyed batches)', async () => {
    const bytes = batchOf([undefined, undefined]).bytes;
    const { stage, process, waitsFor } = await replicate([bytes], { isBudgetHeld: true });
    expect(waitsFor).toBe('budget');
    await process.granted();
    expect(outcome(stage, process).counted).toEqual(counts({ verbatimEntries: 1, inspected: 1 }));
    const trusted = await replicate([bytes], { isBudgetHeld: true, options: { unkeyedBatches: 'trust' } });
    expect(trusted.counted).toEqual(counts({ verbatimEntries: 1 }));
  });

  it('a batch with a damaged payload is copied verbatim if it needs no re-batching (B24 undecodable entry)', async () => {
    const { stored, counted } = await replicate([entry('damaged', '2.7', '9.1')], { segments: 1 });
    expect(counted).toEqual(counts({ verbatimEntries: 1 }));
    expect(stored).toEqual(['7:0 (damaged)']);
  });
});

describe('held entries (R5 held entries)', () => {
  const HUGE = { compression: 'lz4' as const };
  interface Row {
    readonly what: string;
    readonly bytes: Uint8Array;
    readonly reason: string;
    readonly given?: Given;
  }
  const ROWS: readonly Row[] = [
    {
      what: 'an entry with unreadable metadata (B24 undecodable entry)',
      bytes: Uint8Array.of(0x0e, 0x01, 0, 0, 0, 0, 0),
      reason: 'malformedEntry',
    },
    {
      what: 'a damaged batch for several segments (B24 undecodable entry)',
      bytes: entry('damaged', '2.7', '9.1'),
      reason: 'checksumMismatch',
    },
    {
      what: 'an encrypted batch for several segments (B43 encrypted payload)',
      bytes: entry('encrypted', '2.7', '9.1'),
      reason: 'encryptedBatch',
    },
    {
      what: 'a batch with a missing codec (B24 undecodable entry)',
      bytes: batchOf(['a', 'b'], HUGE).bytes,
      reason: 'codecUnavailable',
      given: { options: { codecs: {} } },
    },
    {
      what: 'a batch above the size limit for decompression (B48 decompression bomb)',
      bytes: batchOf(['a', 'b'], HUGE).bytes,
      reason: 'undecodableBatch',
      given: { options: { limits: { maxUncompressedBytes: 10 } } },
    },
    {
      what: 'a single message that is too large with the added metadata (B51 entry grew too large)',
      bytes: entry('single', '2.7', 'size=900'),
      reason: 'tooLarge',
      given: { maxEntryBytes: 1000 },
    },
    {
      what: 'a too large batch whose messages all have the same key (R8b part size, B51 entry grew too large)',
      bytes: entry('entry', '2.7', 'size=900'),
      reason: 'tooLarge',
      given: { maxEntryBytes: 1000 },
    },
  ];

  it.each(ROWS)('$what cannot be sent, is counted once, and blocks later entries', async (row) => {
    const { bytes, reason, given } = row;
    const { stage, process, stored, counted } = await replicate([bytes, AFTER], given);
    expect(stored).toEqual([]);
    expect(counted).toEqual(counts({ held: { [reason]: 1 } }));
    expect(process.machine.report()).toMatchObject({
      waitingFor: { for: 'operator', reason: 'held' },
      held: { position: { ledgerId: 7n, entryId: 0n }, reason },
    });
    expect(stage.source.acknowledged).toBeUndefined();
    await stage.advance(3_600_000);
    expect(process.counters.held).toEqual({ [reason]: 1 });
  });

  it.each(ROWS)('$what can be skipped by an operator, and later entries are then sent', async ({ bytes, given }) => {
    const { stage, process } = await replicate([bytes, AFTER], given);
    await process.tell({ type: 'skip', position: { ledgerId: 7n, entryId: 0n } });
    const { stored, counted } = outcome(stage, process);
    expect(stored).toEqual(['7:1 (2.7)']);
    expect(counted).toMatchObject({ skipped: { operator: 1 } });
    expect(stage.source.acknowledged).toEqual({ ledgerId: 7n, entryId: 1n });
  });

  it('if another process takes over before the skip of a held entry is persisted, the replicator stops without sending anything (B24 undecodable entry)', async () => {
    const { stage, process } = await replicate([entry('encrypted', '2.7', '9.1'), AFTER]);
    stage.held.add('writes');
    await process.tell({ type: 'skip', position: { ledgerId: 7n, entryId: 0n } });
    await process.tell({ type: 'writeFenced', session: 2 });
    expect(process.machine.isAtRest).toBe(true);
    expect(outcome(stage, process).stored).toEqual([]);
  });

  it('a batch that exceeds the decompression limit is not opened, and is not charged to the re-batching rate limit (B48 decompression bomb)', async () => {
    const given = { isBudgetHeld: true, options: { limits: { maxUncompressedBytes: 10 } } };
    const { counted } = await replicate([batchOf(['a', 'b'], HUGE).bytes], given);
    expect(counted).toEqual(counts({ held: { undecodableBatch: 1 } }));
  });

  it('an entry that could not be sent is tried again when the layout of the remote changes, but not when the same layout arrives again', async () => {
    const { stage, process } = await replicate([entry('encrypted', '2.7', '9.1')]);
    await process.tell({ type: 'layout', layout: stage.remoteLayout });
    expect(process.counters.held).toEqual({ encryptedBatch: 1 });
    await process.tell({ type: 'layout', layout: { ...stage.remoteLayout, epoch: stage.remoteLayout.epoch + 1 } });
    expect(process.counters.held).toEqual({ encryptedBatch: 2 });
  });
});

describe('entries near the size limit (R8b part size, B51 entry grew too large)', () => {
  it('a batch that exceeds the size limit only because of replication metadata is sent in parts, and is charged to the re-batching rate limit', async () => {
    const bytes = entry('entry', '2.1', '2.9', 'size=200');
    const maxEntryBytes = bytes.length + 10;
    const { stage, stored, counted, process } = await replicate([bytes], { segments: 1, maxEntryBytes });
    expect(stored).toEqual(['7:0 (2.1), 7:0 (2.9)']);
    expect(counted).toEqual(counts({ parts: 2, rebatchedEntries: 1 }));
    for (const stored of stage.topic.entries(0)) {
      expect(stored.bytes.length).toBeLessThanOrEqual(maxEntryBytes);
      expect(contentText(parseEntry(stored.bytes))).toMatch(/^2\.[19]$/);
    }
    expect(process.machine.report().waitingFor).toEqual({ for: 'entries' });
  });

  it('a message exactly at the size limit, including replication metadata, is sent, and a message one byte larger is not', async () => {
    const bytes = entry('single', '2.7', 'size=200');
    const { stage } = await replicate([bytes]);
    const size = stage.topic.entries(0)[0]?.bytes.length ?? -1;
    expect((await replicate([bytes], { maxEntryBytes: size })).counted).toEqual(counts({ verbatimEntries: 1 }));
    const { counted, process } = await replicate([bytes], { maxEntryBytes: size - 1 });
    expect(counted).toEqual(counts({ held: { tooLarge: 1 } }));
    const message = `the entry has ${size} bytes with the added metadata; the limit is ${size - 1}`;
    expect(process.machine.report().held).toMatchObject({ reason: 'tooLarge', message });
  });
});

describe('errors that hold an entry', () => {
  it('an error caused by unreadable content makes the replicator hold the entry, and any other error is rethrown (R5 held entries)', () => {
    const { reason, message } = holdOf(new IsthmusError('malformedEntry', 'so it is'));
    expect([reason, message]).toEqual(['malformedEntry', 'so it is']);
    for (const defect of [new IsthmusError('invalidLayout', 'no'), new TypeError('no'), { code: 'malformedEntry' }]) {
      expect(() => holdOf(defect)).toThrow(
        expect.objectContaining(defect instanceof Error ? { message: 'no' } : defect),
      );
    }
  });
});
