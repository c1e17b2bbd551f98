/**
 * Creates random events for the state machine that replicates one segment. When the machine needs something, it returns a
 * request, and gets the answer as an event. Most generated events answer the given requests. Some are late or repeated answers.
 */
import * as fc from 'fast-check';
import type { SourcePosition } from '../../src/modules/entry/index.js';
import type { SegmentEffect, SegmentEvent } from '../../src/supervisor/core/replication/index.js';
import type { RemoteSupport, RemoteTopicLayout, StoredEntry } from '../../src/supervisor/ports/index.js';
import { arbAnyEntry } from './entries.js';
import { arbSendResult } from './remote-values.js';
import {
  type ArbBytes,
  arbFailure,
  arbFound,
  arbKnown,
  arbLaneStop,
  arbPlace,
  arbReason,
  arbRecovery,
  arbRemoteTopicLayout,
  arbSchemaTranslation,
  seldom,
  storedAt,
} from './segment-values.js';

export interface SegmentEventOptions {
  /**
   * The state machine's requests so far. Each generated response answers a random one of them, so responses can be late or
   * duplicated. Default: no requests.
   */
  readonly asked?: readonly SegmentEffect[];
  /** Whether to also generate responses to requests that the state machine never made. Default: true. */
  readonly unasked?: boolean;
  /** The deduplication mode of the remote in generated events. Default: chosen at random. */
  readonly dedup?: RemoteSupport['dedup'];
  /** Creates the layouts of the remote. Default: `arbRemoteTopicLayout()`. */
  readonly layouts?: fc.Arbitrary<RemoteTopicLayout>;
  /** Creates the source entries. Default: `arbAnyEntry()`. */
  readonly entries?: ArbBytes;
}

/** Generates one random event for the state machine of a segment. Failing cases shrink to the event `wake`. */
export function arbSegmentEvent(options: SegmentEventOptions = {}): fc.Arbitrary<SegmentEvent> {
  const { asked = [], unasked = true } = options;
  const open = asked.filter(({ type }) => ANSWERED.has(type));
  const choices = [{ weight: 2, arbitrary: arbHappening(options) }];
  if (open.length > 0) {
    const answer = fc.constantFrom(...open).chain((effect) => arbAnswer(effect, options));
    choices.push({ weight: 8, arbitrary: answer });
  }
  if (unasked) {
    const answer = arbAnswered().chain((effect) => arbAnswer(effect, options));
    choices.push({ weight: open.length > 0 ? 1 : 8, arbitrary: answer });
  }
  return fc.oneof({ withCrossShrink: true }, ...choices);
}

const ANSWERED: ReadonlySet<SegmentEffect['type']> = new Set<SegmentEffect['type']>([
  'read',
  'open',
  'send',
  'recover',
  'acquire',
  'write',
  'translate',
]);

/** Generates an unsolicited event for the state machine, such as a pause or a new remote layout. */
function arbHappening({ layouts = arbRemoteTopicLayout() }: SegmentEventOptions): fc.Arbitrary<SegmentEvent> {
  const position = arbPlace();
  const plain = fc.constantFrom<SegmentEvent>({ type: 'wake' }, { type: 'resume' }, { type: 'start' });
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 8, arbitrary: plain },
    { weight: 1, arbitrary: fc.constantFrom<SegmentEvent>({ type: 'pause' }, { type: 'pause' }, { type: 'stop' }) },
    { weight: 1, arbitrary: position.map((acknowledged): SegmentEvent => ({ type: 'start', acknowledged })) },
    { weight: 1, arbitrary: position.map((at): SegmentEvent => ({ type: 'skip', position: at })) },
    { weight: 4, arbitrary: layouts.map((layout): SegmentEvent => ({ type: 'layout', layout })) },
    {
      weight: 2,
      arbitrary: fc.tuple(arbId(), position).map(([segmentId, at]): SegmentEvent => ({ type: 'end', segmentId, at })),
    },
  );
}

function arbAnswered(): fc.Arbitrary<SegmentEffect> {
  const id = arbId();
  const read = { after: undefined, maxEntries: 3, maxBytes: 1_000 };
  const send = { position: { ledgerId: 0n, entryId: 0n }, previous: undefined, lowestHash: undefined };
  const buffers = { head: new Uint8Array(0), payload: new Uint8Array(0) };
  const record = { session: 1, drained: false, skipped: [], checkpoints: new Map() };
  return fc.oneof(
    { withCrossShrink: true },
    fc.constantFrom<SegmentEffect>({ type: 'acquire', bytes: 1 }, { type: 'write', record }),
    id.map((readId): SegmentEffect => ({ type: 'read', readId, ...read })),
    id.map((laneId): SegmentEffect => ({ type: 'open', laneId, segmentId: 0, checkpoint: undefined })),
    id.map((laneId): SegmentEffect => ({ type: 'send', laneId, send: { ...send, buffers } })),
    id.map((segmentId): SegmentEffect => ({ type: 'recover', segmentId, checkpoint: undefined })),
    fc.constantFrom('', '7631').map((version): SegmentEffect => {
      return { type: 'translate', version, bytes: new Uint8Array(0) };
    }),
  );
}

function arbAnswer(effect: SegmentEffect, options: SegmentEventOptions): fc.Arbitrary<SegmentEvent> {
  switch (effect.type) {
    case 'read':
      return arbReadAnswer(effect, options.entries ?? arbAnyEntry());
    case 'open':
      return arbOpenAnswer(effect.laneId, options.dedup);
    case 'send':
      return arbSendResult().map((result) => ({ type: 'result', laneId: effect.laneId, result }));
    case 'recover':
      return arbRecovery(options.dedup).map((recovery) => {
        return { type: 'recovered', segmentId: effect.segmentId, recovery };
      });
    case 'write':
      return arbWriteAnswer();
    case 'translate':
      return arbSchemaTranslation().map((translation) => {
        return { type: 'translated', version: effect.version, translation };
      });
    default:
      return fc.constant({ type: 'granted' });
  }
}

function arbReadAnswer(
  { readId, after, maxEntries, maxBytes }: Extract<SegmentEffect, { type: 'read' }>,
  entries: ArbBytes,
): fc.Arbitrary<SegmentEvent> {
  const brought = fc
    .record({ some: arbEntriesAfter(after, Math.min(maxEntries, 3), entries), isEnd: seldom(), isNone: seldom() })
    .map(({ some, isEnd, isNone }): SegmentEvent => {
      const list = isEnd && isNone ? [] : some;
      let bytes = 0;
      const within = list.filter((entry, i) => {
        bytes += entry.bytes.length;
        return i === 0 || bytes <= maxBytes;
      });
      const ended = within.length === 0 || (isEnd && within.length === list.length);
      return { type: 'read', readId, entries: within, ended };
    });
  const failed = arbReason().map((reason): SegmentEvent => ({ type: 'readFailed', readId, reason }));
  return fc.oneof({ withCrossShrink: true }, { weight: 5, arbitrary: brought }, { weight: 1, arbitrary: failed });
}

/** Creates the result of opening a producer on a remote: success or failure. */
function arbOpenAnswer(laneId: number, dedup: RemoteSupport['dedup'] | undefined): fc.Arbitrary<SegmentEvent> {
  const opened = { type: 'opened', laneId } as const;
  const known = arbKnown().map((what): SegmentEvent => ({ ...opened, ...what }));
  const found = arbFound().map((what): SegmentEvent => ({ ...opened, ...what }));
  const failed = fc
    .oneof({ weight: 6, arbitrary: arbFailure() }, { weight: 1, arbitrary: arbLaneStop() })
    .map((failure): SegmentEvent => ({ type: 'openFailed', laneId, failure }));
  return fc.oneof(
    { withCrossShrink: true },
    { weight: dedup === 'readBack' ? 0 : 3, arbitrary: known },
    { weight: dedup === 'window' ? 0 : 3, arbitrary: found },
    { weight: 2, arbitrary: failed },
  );
}

function arbWriteAnswer(): fc.Arbitrary<SegmentEvent> {
  const fenced = fc.integer({ min: 2, max: 9 }).map((session): SegmentEvent => ({ type: 'writeFenced', session }));
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 20, arbitrary: fc.constant<SegmentEvent>({ type: 'written' }) },
    { weight: 4, arbitrary: arbReason().map((reason): SegmentEvent => ({ type: 'writeFailed', reason })) },
    { weight: 1, arbitrary: fenced },
  );
}

function arbEntriesAfter(
  after: SourcePosition | undefined,
  maxLength: number,
  entries: ArbBytes,
): fc.Arbitrary<StoredEntry[]> {
  const step = fc.record({
    entry: entries,
    hole: fc.oneof(fc.constant(0n), fc.bigInt({ min: 0n, max: 3n })),
    isNew: seldom(),
  });
  return fc.array(step, { minLength: 1, maxLength }).map((steps) => {
    let { ledgerId, entryId } = after ?? { ledgerId: 0n, entryId: -1n };
    const list: StoredEntry[] = [];
    for (const { entry, hole, isNew } of steps) {
      [ledgerId, entryId] = isNew ? [ledgerId + 1n, hole] : [ledgerId, entryId + 1n + hole];
      if (ledgerId > LAST_ID || entryId > LAST_ID) break;
      list.push(storedAt({ ledgerId, entryId }, entry.bytes));
    }
    return list;
  });
}

const LAST_ID = 2n ** 63n - 1n;

function arbId(): fc.Arbitrary<number> {
  return fc.nat({ max: 9 });
}
