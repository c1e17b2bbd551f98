/**
 * Creates random values for the state machine that replicates one segment, such as layouts, stored entries, failures and
 * options.
 */
import * as fc from 'fast-check';
import type { Codecs, SourcePosition } from '../../src/modules/entry/index.js';
import { comparePositions } from '../../src/modules/entry/index.js';
import type { Layout } from '../../src/modules/layout/index.js';
import {
  FAILURES,
  type Failure,
  type FailureClass,
  type FoundCopy,
  type LaneStop,
  type Recovery,
  type SegmentOptions,
} from '../../src/supervisor/core/replication/index.js';
import type {
  RemoteSupport,
  RemoteTopicLayout,
  SchemaTranslation,
  StoredEntry,
} from '../../src/supervisor/ports/index.js';
import { arbLayout, arbLayoutHistory, describeSegments, layoutAfter, printedAs } from '../../src/testing/layouts.js';
import { arbSourcePosition } from '../../src/testing/positions.js';
import { arbRectangle, arbRemoteLayout, type RemoteLayoutOptions } from './remote-values.js';

export type ArbBytes = fc.Arbitrary<{ readonly bytes: Uint8Array }>;

/** Generates the result of asking a sealed remote segment what it has stored, such as a watermark, copies or a failure. */
export function arbRecovery(dedup?: RemoteSupport['dedup']): fc.Arbitrary<Recovery> {
  const watermark = arbMaybe(arbSourcePosition()).map(
    (at): Recovery => (at === undefined ? { type: 'watermark' } : { type: 'watermark', watermark: at }),
  );
  const failed = arbReason().map((reason): Recovery => ({ type: 'failed', reason }));
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 1, arbitrary: fc.constant<Recovery>({ type: 'pruned' }) },
    { weight: dedup === 'readBack' ? 0 : 3, arbitrary: watermark },
    {
      weight: dedup === 'window' ? 0 : 3,
      arbitrary: arbFound().map((found): Recovery => ({ type: 'copies', ...found })),
    },
    { weight: 1, arbitrary: failed },
    { weight: 1, arbitrary: arbLaneStop() },
  );
}

/** Generates a copy as found by reading back the remote: a whole source entry, a part of a batch, or a chunk. */
export function arbFoundCopy(): fc.Arbitrary<FoundCopy> {
  const places = { position: arbPlace(), at: arbPlace(), publishTimeMs: fc.constantFrom(0, 1) };
  const chunk = fc.integer({ min: 1, max: 3 }).chain((numChunks) => {
    return fc.record({
      uuid: fc.constant('p-7'),
      chunkId: fc.nat({ max: numChunks - 1 }),
      numChunks: fc.constant(numChunks),
    });
  });
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 3, arbitrary: fc.record(places) },
    { weight: 2, arbitrary: fc.record({ ...places, rectangle: arbRectangle() }) },
    { weight: 1, arbitrary: fc.record({ ...places, chunk }) },
  );
}

/** Creates a failure of a send, or of opening a producer, with any of the types in `FAILURES`. */
export function arbFailure(): fc.Arbitrary<Failure> {
  const type = fc.constantFrom(...(Object.keys(FAILURES) as FailureClass[]));
  return fc.record({ type, reason: arbReason() }) as fc.Arbitrary<Failure>;
}

export function arbLaneStop(): fc.Arbitrary<LaneStop> {
  return fc.record({ type: fc.constantFrom('pinLost', 'superseded'), reason: arbReason() });
}

/** Creates the result of translating a schema version to the destination. */
export function arbSchemaTranslation(): fc.Arbitrary<SchemaTranslation> {
  const version = fc.uint8Array({ maxLength: 8 });
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 3, arbitrary: version.map((bytes): SchemaTranslation => ({ type: 'translated', version: bytes })) },
    { weight: 2, arbitrary: arbReason().map((reason): SchemaTranslation => ({ type: 'unknown', reason })) },
    { weight: 1, arbitrary: arbReason().map((reason): SchemaTranslation => ({ type: 'incompatible', reason })) },
  );
}

/** Creates the layout of a remote topic, including sealed segments. */
export function arbRemoteTopicLayout(options: RemoteLayoutOptions = {}): fc.Arbitrary<RemoteTopicLayout> {
  const { maxSteps = 6 } = options;
  const withoutSealed = arbRemoteLayout(options).map((remote) => {
    return shown({ ...remote, segments: new Map(remote.active.map((segment) => [segment.segmentId, segment])) });
  });
  return fc.oneof(
    { weight: 3, arbitrary: arbLayout({ maxSteps }).map(topicLayoutOf) },
    { weight: 1, arbitrary: withoutSealed },
  );
}

/** Creates several successive layouts of a remote topic. Each differs from the one before it by one operation. */
export function arbRemoteTopicHistory(maxSteps = 6): fc.Arbitrary<RemoteTopicLayout[]> {
  return arbLayoutHistory({ maxSteps }).map(({ segments, steps }) => {
    return Array.from({ length: steps.length + 1 }, (_, i) => {
      return topicLayoutOf(layoutAfter({ segments, steps: steps.slice(0, i) }));
    });
  });
}

function topicLayoutOf({ epoch, active, segments }: Layout): RemoteTopicLayout {
  return shown({ cluster: 'b', epoch, active, segments });
}

function shown(remote: RemoteTopicLayout): RemoteTopicLayout {
  return printedAs(remote, `remote(epoch ${remote.epoch}: ${describeSegments([...remote.segments.values()])})`);
}

/** Creates options for the replication of a segment. Some limits are so small that tests reach them. */
export function arbSegmentOptions(codecs: Codecs = {}): fc.Arbitrary<SegmentOptions> {
  const few = (usual: number) =>
    fc.oneof({ withCrossShrink: true }, fc.integer({ min: 1, max: 4 }), fc.constant(usual));
  const durationMs = (usual: number) => fc.constantFrom(usual, 1, 1_000);
  return fc
    .record(
      {
        ttlMs: fc.constantFrom(0, 1, 3_600_000),
        unkeyedBatches: fc.constantFrom('inspect', 'trust'),
        keepCodec: fc.boolean(),
        limits: fc.constantFrom({}, { maxUncompressedBytes: 100 }),
        translateSchemas: fc.boolean(),
        windowBytes: fc.constantFrom(64 * 1024 * 1024, 1, 2_000, 5_000),
        maxReadEntries: few(100),
        cursorEntries: few(1_000),
        cursorDelayMs: fc.constantFrom(1_000, 0, 1),
        retryInitialMs: durationMs(100),
        retryMaxMs: fc.constantFrom(30_000, 1_000),
        chunkExpiryMs: durationMs(3_600_000),
        maxSpanEntries: few(100_000),
      },
      { requiredKeys: [] },
    )
    .map((options) => {
      const text = JSON.stringify({ codecs: Object.keys(codecs), ...options });
      return printedAs({ codecs, ...options }, `segmentOptions(${text})`);
    });
}

export function arbKnown() {
  const place = arbPlace();
  return fc
    .record({ watermark: arbMaybe(arbSourcePosition()), last: place, isAfter: seldom() })
    .map(({ watermark, last, isAfter }) => {
      if (watermark === undefined) return { lastPosition: last };
      const { ledgerId, entryId } = watermark;
      const reached = comparePositions(watermark, last) < 0 || isAfter ? last : { ledgerId, entryId };
      return { watermark, lastPosition: reached };
    });
}

/** Generates the result of reading back a remote segment, with the copies sorted by remote position. */
export function arbFound() {
  const place = fc.option(arbPlace(), { nil: undefined });
  return fc
    .record({ copies: fc.array(arbFoundCopy(), { maxLength: 3 }), end: place, lastPosition: place })
    .map(({ copies, ...places }) => {
      return { copies: copies.sort((a, b) => comparePositions(a.at, b.at)), ...places };
    });
}

export function storedAt(position: SourcePosition, bytes: Uint8Array): StoredEntry {
  const text = `stored(${position.ledgerId}:${position.entryId}, bytes 0x${Buffer.from(bytes).toString('hex')})`;
  return printedAs({ position, bytes }, text);
}

export function arbPlace(): fc.Arbitrary<SourcePosition> {
  return arbSourcePosition({ parts: 'never' });
}

export function arbReason(): fc.Arbitrary<string> {
  return fc.constantFrom('so it is', '');
}

function arbMaybe<T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 2, arbitrary: fc.constant(undefined) },
    { weight: 1, arbitrary },
  );
}

/** Creates a boolean that is true in one of eight cases. */
export function seldom(): fc.Arbitrary<boolean> {
  return fc.nat({ max: 7 }).map((n) => n === 7);
}
