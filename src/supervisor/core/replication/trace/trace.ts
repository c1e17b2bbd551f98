/**
 * Writes everything that happens during the replication of one segment as text, called a transcript. Tests can replay it, see
 * docs/internals/testing.md. It contains no payloads, and only the first digits of the hashes of keys.
 */

import { detached } from '../../../../modules/detached.js';
import { type Entry, parseEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import { shapeOf, shapeText } from '../../../../modules/join-lattice/internal.js';
import { hasShape } from '../../../../modules/layout/index.js';
import { FULL_RANGE, hashKey } from '../../../../modules/ring/index.js';
import type { ContinuityFacts } from '../continuity/decision.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { SourceLoss } from '../cursor/losses.js';
import type { FoundCopy } from '../recovery/found.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import type { Recovery, SegmentEffect, SegmentEvent, SegmentReplicatorStart } from '../segment/segment-events.js';
import {
  contentText,
  effectText,
  foundText,
  layoutText,
  positionText,
  recordText,
  resultText,
  sendText,
  timeText,
  verdictLines,
  type Wording,
} from './transcript.js';

/** The replicator's asynchronous requests: the result of each arrives later as an event. */
const ANSWERED: ReadonlySet<SegmentEffect['type']> = new Set([
  'read',
  'open',
  'send',
  'recover',
  'acquire',
  'write',
  'translate',
]);

const ANSWERS = ['reads', 'opens', 'sends', 'writes', 'recoveries', 'grants', 'translations'];

export class SegmentTrace implements Wording {
  private readonly lanes = new Map<number, { readonly segmentId: number; readonly sends: string[] }>();
  private readonly schemas = new Map<string, string>();
  /** By remote segment: the copies of a read-back that has not ended yet. The trace shows them with its end. */
  private readonly found = new Map<number | undefined, FoundCopy[]>();
  private layout: RemoteTopicLayout | undefined;
  /** Trace lines that are buffered until the remote layout is known, because the trace's header must describe that layout. */
  private early: string[] = [];
  private beganMs: number | undefined;
  private nowMs = 0;
  private next: SourcePosition = { ledgerId: 7n, entryId: 0n };

  constructor(
    private start: SegmentReplicatorStart,
    private readonly write: (line: string) => void,
  ) {
    this.start = detached(start);
  }

  get codecs() {
    return this.start.options.codecs;
  }

  /** Names a key by the first digits of its segment hash and its bucket hash, such as `2a.7d`. */
  readonly nameKey = (key: string): string => {
    const hash = hashKey(key).toString(16).padStart(8, '0');
    return `${hash.slice(0, 2)}.${hash.slice(4, 6)}`;
  };

  segmentOf(laneId: number): number | undefined {
    return this.lanes.get(laneId)?.segmentId;
  }

  timeText(atMs: number): string {
    return timeText(atMs - (this.beganMs ?? atMs));
  }

  event(event: SegmentEvent, nowMs: number): void {
    if (this.beganMs === undefined) this.beganMs = nowMs;
    else if (nowMs > this.nowMs) this.addLine(`> advance ${timeText(nowMs - this.nowMs)}`);
    this.nowMs = nowMs;
    for (const line of this.eventLines(event)) this.addLine(line);
  }

  effect(effect: SegmentEffect): void {
    if (effect.type === 'open' || effect.type === 'recover') this.found.delete(effect.segmentId);
    if (effect.type === 'open') this.lanes.set(effect.laneId, { segmentId: effect.segmentId, sends: [] });
    if (effect.type === 'send') {
      this.lanes.get(effect.laneId)?.sends.push(sendText(effect.send, this.codecs, this.nameKey));
    }
    if (effect.type === 'translate') this.schemas.set(effect.version, new TextDecoder().decode(effect.bytes));
    this.addLine(`${effectText(effect, this)}${ANSWERED.has(effect.type) ? ' ...' : ''}`);
    if (effect.type === 'close') this.lanes.delete(effect.laneId);
  }

  /** @internal Shows the facts of a step back, and the cursor from which the next run continues. */
  wentBack(facts: ContinuityFacts, rewound: CursorRecord): void {
    const { side, from, to } = rewound.stepBack ?? {};
    const known = Object.entries(facts).flatMap(([name, value]) => (value === 'none' ? [] : `${name}=${value}`));
    this.addLine(`> check ${side} from=${positionText(from)} to=${positionText(to)} ${known.join(' ')}`);
    for (const line of verdictLines(facts, rewound)) this.addLine(line);
  }

  private addLine(line: string): void {
    if (this.layout === undefined) this.early.push(line);
    else this.write(line);
  }

  private eventLines(event: SegmentEvent): string[] {
    switch (event.type) {
      case 'layout':
        return this.layoutLines(event.layout);
      case 'read':
        return [
          ...event.entries.map(({ position, bytes }) => this.entryLine(position, bytes)),
          ...(event.ended ? ['> seal'] : []),
          event.gap ? `> read gap ${positionText(event.gap.upTo)} ${gapText(event.gap.loss)}` : '> read',
        ];
      case 'readFailed':
        return ['> read fails'];
      case 'readDeferred':
        return ['> read deferred'];
      case 'found': {
        const copies = this.found.get(event.segmentId) ?? [];
        for (const copy of event.copies) copies.push(copy);
        this.found.set(event.segmentId, copies);
        return [];
      }
      case 'opened': {
        const { watermark } = event;
        const segmentId = this.segmentOf(event.laneId);
        const copies = [...(this.found.get(segmentId) ?? []), ...(event.copies ?? [])];
        const has = watermark === undefined ? '' : `, has ${positionText(watermark)}`;
        const found = this.start.supports.dedup === 'window' ? has : `, ${foundText(copies)}`;
        return [`> opened ${segmentId}`, `${segmentId} answers: opened${found}`];
      }
      case 'empty':
        return [`> opened ${this.segmentOf(event.laneId)}`, `${this.segmentOf(event.laneId)} answers: empty`];
      case 'openFailed':
        return [`> opened ${this.segmentOf(event.laneId)} ${event.failure.type}`];
      case 'result': {
        const { segmentId, sends } = this.lanes.get(event.laneId) ?? { segmentId: undefined, sends: [] };
        const sent = sends.shift();
        if (event.result.type !== 'stored') return [`> result ${segmentId} ${resultText(event.result)}`];
        return [`> arrives ${segmentId}`, `${sent} arrives at ${segmentId}: stored`];
      }
      case 'recovered': {
        const { segmentId, recovery } = event;
        if (recovery.type === 'failed') return [`> asked ${segmentId} fails`];
        return [
          `> asked ${segmentId}`,
          `${segmentId} answers: ${recoveryText(recovery, this.found.get(segmentId) ?? [])}`,
        ];
      }
      case 'end':
        return [
          `> end ${event.segmentId} ${positionText(event.at)}${event.until ? ` until ${positionText(event.until)}` : ''}${event.isSearched ? ' searched' : ''}`,
        ];
      case 'limit':
        return [`> limit ${event.maxEntryBytes}`];
      case 'searchLost':
        return [`> search of ${event.segmentId} lost`];
      case 'acknowledged':
        return [`> acknowledged ${positionText(event.position)}`];
      case 'written':
        return [event.isShared ? '> written shared' : '> written', 'the write: written'];
      case 'writeFailed':
        return ['> written fails'];
      case 'writeFenced':
        return ['> written', 'the write: fenced'];
      case 'translated': {
        const { translation } = event;
        const schema = this.schemas.get(event.version);
        if (translation.type !== 'translated') {
          return [`> schema ${schema} ${translation.type}`, '> translated', `the translator: ${translation.type}`];
        }
        const version = new TextDecoder().decode(translation.version);
        return [`> schema ${schema} ${version}`, '> translated', `the translator: ${version}`];
      }
      case 'skip':
        return [`> skip ${positionText(event.position)}`];
      // The trace omits timer events, because it already records the elapsed time before every event.
      case 'wake':
        return [];
      case 'start':
        return [
          ...(event.acknowledged ? [`> expire ${positionText(event.acknowledged)}`] : []),
          event.isRebuilt
            ? '> start rebuilt'
            : event.onlyMarkers
              ? '> start markers'
              : event.isLastCopied
                ? '> start copied'
                : '> start',
        ];
      case 'granted':
      case 'store':
      case 'pause':
      case 'resume':
      case 'stop':
        return [`> ${event.type}`];
    }
  }

  private layoutLines(layout: RemoteTopicLayout): string[] {
    const before = this.layout;
    this.layout = layout;
    const whole = { ...layout, nextSegmentId: 0, properties: {}, deleted: false };
    const shape = hasShape(whole) ? shapeText(shapeOf(whole)) : `${layout.active.length} partitions`;
    if (before === undefined) {
      const { early } = this;
      this.early = [];
      const beginning = this.beginning(layout, shape);
      if (early.length === 0) return [...beginning, '> take up'];
      return [...beginning, '> take up untold', ...early, '> tell layout', layoutText(layout)];
    }
    const pruned = [...before.segments.keys()].filter((segmentId) => !layout.segments.has(segmentId));
    const change = before.epoch === layout.epoch ? 'tell layout' : `layout ${shape}`;
    return pruned.length > 0 ? pruned.map((id) => `> prune ${id}`) : [`> ${change}`, layoutText(layout)];
  }

  /** Returns the header of a replication trace: the options and initial state that a test needs to replay the trace. */
  private beginning({ active }: RemoteTopicLayout, shape: string): string[] {
    const { source, options, supports, maxEntryBytes, record } = this.start;
    const { start, end } = source.range;
    const set = Object.entries({ cursorDelayMs: 1_000, ...options }).filter(([name, value]) =>
      name.endsWith('Ms') || name.endsWith('Entries') || name.endsWith('Bytes') ? value !== undefined : value === true,
    );
    const ids = active.map(({ segmentId }) => segmentId);
    const remote = [
      shape,
      ...(supports.dedup === 'readBack' ? ['readBack'] : []),
      ...(supports.failStop ? [] : ['oneByOne']),
      `max=${maxEntryBytes}`,
      ...(ids.every((id, i) => id === i) ? [] : [`ids=${ids.join(',')}`]),
    ];
    const isNew = record.session === 1 && record.settled === undefined;
    return [
      ...(start === FULL_RANGE.start && end === FULL_RANGE.end
        ? []
        : [`> source ${start.toString(16)}-${end.toString(16)}`]),
      `> options ${set.map(([name, value]) => `${name}=${value}`).join(' ')}`,
      `> remote ${remote.join(' ')}`,
      ...(isNew ? [] : [`> cursor ${recordText({ ...record, session: record.session - 1 })}`]),
      ...(record.firstNewSegmentId === undefined ? [] : [`> search ${record.readBack ?? 'everywhere'}`]),
      ...ANSWERS.map((answers) => `> hold ${answers}`),
    ];
  }

  private entryLine(position: SourcePosition, bytes: Uint8Array): string {
    const isNext = position.ledgerId === this.next.ledgerId && position.entryId === this.next.entryId;
    this.next = { ledgerId: position.ledgerId, entryId: position.entryId + 1n };
    const at = isNext ? '' : ` at=${positionText(position)}`;
    try {
      return `> ${this.entryText(parseEntry(bytes))}${at}`;
    } catch {
      return `> damaged -${at}`;
    }
  }

  private entryText(entry: Entry): string {
    const { markerType, encrypted, chunk, numMessagesInBatch, partitionKey } = entry.metadata;
    const content = contentText(entry, this.codecs, this.nameKey);
    const key = partitionKey === undefined ? '-' : this.nameKey(partitionKey);
    if (markerType !== undefined) return 'marker';
    if (encrypted || content === 'damaged') return `${content} ${key}`;
    if (chunk !== undefined) return `chunk ${content} ${key}`;
    return `${numMessagesInBatch === undefined ? 'single' : 'entry'} ${content}`;
  }
}

function gapText(loss: SourceLoss | undefined): string {
  return loss === undefined ? 'harmless' : loss.certainty;
}

function recoveryText(recovery: Recovery, earlier: readonly FoundCopy[]): string {
  switch (recovery.type) {
    case 'watermark':
      return `has ${positionText(recovery.watermark)}`;
    case 'copies':
      return foundText([...earlier, ...recovery.copies]);
    default:
      return recovery.type;
  }
}
