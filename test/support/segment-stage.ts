/**
 * Runs the state machine that replicates one segment, with a source, a remote and a store in memory. Several processes can run
 * it, and can crash. Each request of the machine is printed as a line and answered immediately. A test can hold back some kinds
 * of answers (`held`), and give them later.
 */

import type { SegmentIdentity } from '../../src/modules/dedup-keys/index.js';
import type { SourcePosition } from '../../src/modules/entry/index.js';
import type { SourceSegment } from '../../src/modules/fit-checks/index.js';
import { type Layout, splitSegment } from '../../src/modules/layout/index.js';
import { FULL_RANGE } from '../../src/modules/ring/index.js';
import { type MemoryRemoteOptions, MemoryTopic } from '../../src/supervisor/adapters/memory/index.js';
import type { FoundCopy } from '../../src/supervisor/core/replication/index.js';
import {
  newCounters,
  type Recovery,
  type SegmentEffect,
  type SegmentEvent,
  type SegmentOptions,
  SegmentReplicator,
  type SegmentWait,
} from '../../src/supervisor/core/replication/index.js';
import {
  effectText,
  foundText,
  positionText as position,
  resultText,
  sendText as textOfSend,
  timeText,
} from '../../src/supervisor/core/replication/trace/transcript.js';
import type {
  CursorRecord,
  CursorStore,
  RemoteProducer,
  RemoteTopic,
  RemoteTopicLayout,
  SchemaTranslation,
  Send,
  SendResult,
  StoredEntry,
} from '../../src/supervisor/ports/index.js';
import { readBackSegment } from '../../src/supervisor/runtime/recovery/search.js';
import { codecs } from './codecs.js';
import { nameKey, waitText } from './stage-text.js';

export const START_MS = 1_700_000_000_000;

const SOURCE_CLUSTER = 'a';
const SOURCE_SEGMENT = 5;

/** The kinds of state machine requests whose responses a test can delay. */
export type Kind = 'reads' | 'opens' | 'sends' | 'writes' | 'recoveries' | 'grants' | 'translations';

export interface StageOptions {
  readonly source?: Partial<SourceSegment>;
  readonly layout: Layout;
  readonly remote?: MemoryRemoteOptions;
  readonly maxEntryBytes?: number;
  readonly options?: Partial<SegmentOptions>;
}

export class SourceLog {
  entries: StoredEntry[] = [];
  isSealed = false;
  acknowledged: SourcePosition | undefined;
  private ledgerId = 7n;

  append(bytes: Uint8Array, at = this.nextPosition): SourcePosition {
    this.entries.push({ position: at, bytes });
    return at;
  }

  private get nextPosition(): SourcePosition {
    const { lastPosition: last } = this;
    return last === undefined
      ? { ledgerId: this.ledgerId, entryId: 0n }
      : { ledgerId: last.ledgerId, entryId: last.entryId + 1n };
  }

  /** Deletes the source segment and creates it again. New entries are then in another ledger. */
  rebuild(ledgerId: bigint): void {
    this.entries = [];
    this.ledgerId = ledgerId;
    this.acknowledged = undefined;
  }

  get lastPosition(): SourcePosition | undefined {
    return this.entries.at(-1)?.position;
  }

  read(after: SourcePosition | undefined, maxEntries: number, maxBytes: number) {
    const rest = this.entries.filter(({ position }) => after === undefined || isAfter(position, after));
    const entries: StoredEntry[] = [];
    let bytes = 0;
    for (const entry of rest.slice(0, maxEntries)) {
      bytes += entry.bytes.length;
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
    }
    const ended = this.isSealed && entries.length === rest.length;
    return entries.length > 0 || ended ? { entries, ended } : undefined;
  }
}

function isAfter(a: SourcePosition, b: SourcePosition): boolean {
  return a.ledgerId === b.ledgerId ? a.entryId > b.entryId : a.ledgerId > b.ledgerId;
}

/** Everything that still exists after a process has crashed: the source, the remote and the stored progress. */
export class SegmentStage {
  /** If set, processes start as under `createReplicator`, which records where the remote has to be searched. */
  search: Pick<CursorRecord, 'readBack'> | undefined;
  /** The cursor after a step back. Its copies are not searched, and it can give the segment a new name. */
  rewound: CursorRecord | undefined;
  nowMs = START_MS;
  readonly lines: string[] = [];
  readonly source = new SourceLog();
  readonly segment: SourceSegment;
  readonly topic: MemoryTopic;
  readonly remote: RemoteTopic;
  readonly held = new Set<Kind>();
  /** Maps source schema versions to their translations. A version that is not in the map does not exist on the source. */
  readonly schemas = new Map<string, SchemaTranslation>();
  readonly processes = new Map<string, Process>();
  cursors: CursorStore;
  options: Partial<SegmentOptions>;
  private records = new Map<number, CursorRecord>();

  constructor({ source, layout, remote, maxEntryBytes, options = {} }: StageOptions) {
    this.segment = { segmentId: SOURCE_SEGMENT, range: FULL_RANGE, legacy: false, ...source };
    this.topic = new MemoryTopic({ cluster: 'b', layout, ...(maxEntryBytes === undefined ? {} : { maxEntryBytes }) });
    this.remote = this.topic.remote(SOURCE_CLUSTER, remote);
    this.options = options;
    this.cursors = {
      load: async () => new Map(this.records),
      write: async (changes) => {
        for (const [segmentId, record] of changes) {
          const session = this.records.get(segmentId)?.session ?? 0;
          if (record !== undefined && session > record.session) return { type: 'fenced', session };
        }
        for (const [segmentId, record] of changes) if (record !== undefined) this.records.set(segmentId, record);
        return { type: 'written' };
      },
    };
  }

  say(line: string): void {
    this.lines.push(line);
  }

  async told(happens: () => Promise<void>): Promise<string[]> {
    const before = this.lines.length;
    await happens();
    return this.lines.slice(before);
  }

  get identity(): SegmentIdentity {
    return { segmentId: this.segment.segmentId, createdAtMs: this.rewound?.renamed?.atMs ?? 0 };
  }

  get record(): CursorRecord | undefined {
    return this.records.get(SOURCE_SEGMENT);
  }

  replaceRecord(record: CursorRecord | undefined): void {
    if (record === undefined) this.records.delete(SOURCE_SEGMENT);
    else this.records.set(SOURCE_SEGMENT, record);
  }

  get remoteLayout(): RemoteTopicLayout {
    const { epoch, active, segments } = this.topic.layout;
    return { cluster: 'b', epoch, active, segments };
  }

  process(name: string): Process {
    let process = this.processes.get(name);
    if (process === undefined) {
      process = new Process(this, name);
      this.processes.set(name, process);
    }
    return process;
  }

  /** Completes the pending source reads of all test processes. Call this after appending to or sealing the source segment. */
  async sourceChanged(): Promise<void> {
    for (const process of this.processes.values()) await process.readOn();
  }

  /** Advances the clock of the test, and runs the timers that are due. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const [next] = [...this.processes.values()]
        .filter(({ wakeAtMs }) => wakeAtMs !== undefined && wakeAtMs <= untilMs)
        .sort((a, b) => (a.wakeAtMs ?? 0) - (b.wakeAtMs ?? 0));
      if (next?.wakeAtMs === undefined) break;
      this.nowMs = Math.max(this.nowMs, next.wakeAtMs);
      next.wakeAtMs = undefined;
      await next.tell({ type: 'wake' });
    }
    this.nowMs = untilMs;
  }
}

type Effect<Type extends SegmentEffect['type']> = Extract<SegmentEffect, { readonly type: Type }>;

interface OpenProducer {
  readonly segmentId: number;
  producer: RemoteProducer | undefined;
  /** The sends that have no result yet, the oldest first. */
  readonly sends: Send[];
  /** Optional test hook, called with the result of each send to the remote. */
  onResult: ((result: SendResult) => void) | undefined;
}

export class Process {
  readonly counters = newCounters();
  wakeAtMs: number | undefined;
  private replicator: SegmentReplicator | undefined;
  private readonly events: SegmentEvent[] = [];
  private readonly producers = new Map<number, OpenProducer>();
  private read: Effect<'read'> | undefined;
  private readonly opens: Effect<'open'>[] = [];
  private readonly recoveries: Effect<'recover'>[] = [];
  private readonly translations: Effect<'translate'>[] = [];
  private isAsking = false;
  private record: CursorRecord | undefined;

  constructor(
    private readonly stage: SegmentStage,
    private readonly name: string,
  ) {}

  get machine(): SegmentReplicator {
    if (this.replicator === undefined) throw new Error(`process ${this.name} does not run`);
    return this.replicator;
  }

  private session = 0;

  get isRunning(): boolean {
    return this.replicator !== undefined;
  }

  /**
   * Creates the state machine from the stored progress. It sends nothing until the parent segments are replicated completely.
   */
  async takeUp(): Promise<void> {
    const { stage } = this;
    const stored = (await stage.cursors.load()).get(stage.segment.segmentId);
    const record: CursorRecord = {
      drained: false,
      skipped: [],
      checkpoints: new Map(),
      ...stored,
      ...(stage.search === undefined ? {} : { ...stage.search, firstNewSegmentId: 1 }),
      session: (stored?.session ?? 0) + 1,
    };
    this.session = record.session;
    this.replicator = new SegmentReplicator({
      source: stage.segment,
      sourceCluster: SOURCE_CLUSTER,
      remoteCluster: stage.remote.cluster,
      maxEntryBytes: stage.remote.maxEntryBytes,
      supports: stage.remote.supports,
      options: { codecs, cursorDelayMs: 0, ...stage.options },
      record,
      counters: this.counters,
    });
  }

  /** Starts replication of the segment, as if its parent segments had drained. Creates the state machine if needed. */
  async start(isRebuilt = false, onlyMarkers = false): Promise<void> {
    if (this.replicator === undefined) {
      await this.takeUp();
      await this.tell({ type: 'layout', layout: this.stage.remoteLayout });
    }
    await this.tell({ type: 'start', acknowledged: this.stage.source.acknowledged, isRebuilt, onlyMarkers });
  }

  /** Ends the process without any cleanup, and cuts its connections. */
  async crash(): Promise<void> {
    for (const { producer } of this.producers.values()) await producer?.close();
    this.producers.clear();
    this.opens.length = 0;
    this.recoveries.length = 0;
    this.translations.length = 0;
    this.read = undefined;
    this.record = undefined;
    this.isAsking = false;
    this.wakeAtMs = undefined;
    this.replicator = undefined;
  }

  /** Feeds an event to the segment's state machine and executes the resulting effects, until the event queue is empty. */
  async tell(event: SegmentEvent): Promise<void> {
    this.events.push(event);
    if (this.events.length > 1) return;
    for (let next = this.events[0]; next !== undefined; next = this.events[0]) {
      for (const effect of this.machine.step(next, this.stage.nowMs)) await this.perform(effect);
      this.events.shift();
    }
    this.checkProgress();
  }

  private later(event: SegmentEvent): void {
    this.events.push(event);
  }

  private say(line: string): void {
    this.stage.say(this.stage.processes.size > 1 ? `${this.name}: ${line}` : line);
  }

  private isHeld(kind: Kind): boolean {
    return this.stage.held.has(kind);
  }

  private async perform(effect: SegmentEffect): Promise<void> {
    const request = effectText(effect, this.wording);
    switch (effect.type) {
      case 'read':
        this.read = effect;
        return this.answerRead(request);
      case 'open': {
        const { laneId, segmentId } = effect;
        this.producers.set(laneId, { segmentId, producer: undefined, sends: [], onResult: undefined });
        if (!this.isHeld('opens')) return this.open(effect, request);
        this.opens.push(effect);
        break;
      }
      case 'close':
        this.say(request);
        return this.close(effect.laneId);
      case 'send':
        return this.send(effect, request);
      case 'recover':
        if (!this.isHeld('recoveries')) return this.recover(effect, request);
        this.recoveries.push(effect);
        break;
      case 'acquire':
        if (this.isAsking) throw new Error('the budget was requested twice');
        this.isAsking = this.isHeld('grants');
        if (!this.isAsking) return this.later({ type: 'granted' });
        break;
      case 'release':
        this.isAsking = false;
        if (this.isHeld('grants')) this.say(request);
        return;
      case 'write':
        if (this.record !== undefined) throw new Error('a second cursor write began before the first one ended');
        this.record = effect.record;
        if (!this.isHeld('writes')) return this.write(request);
        break;
      case 'translate':
        if (!this.isHeld('translations')) return this.translate(effect, request);
        this.translations.push(effect);
        break;
      case 'acknowledge':
        this.stage.source.acknowledged = effect.position;
        return this.say(request);
      case 'wake':
        this.wakeAtMs = effect.atMs;
        return this.say(request);
      case 'notice':
      case 'drained':
      case 'stopped':
        return this.say(request);
    }
    this.say(`${request} ...`);
  }

  private get wording() {
    return {
      codecs,
      nameKey,
      segmentOf: (laneId: number) => this.producers.get(laneId)?.segmentId,
      timeText: (atMs: number) => timeText(atMs - START_MS),
    };
  }

  /** Completes the state machine's pending read if the source has entries for it. */
  async readOn(): Promise<void> {
    if (this.read === undefined || this.isHeld('reads')) return;
    this.answerRead('the read brings', true);
    const event = this.events.shift();
    if (event !== undefined) await this.tell(event);
  }

  /** Completes the pending read with the available entries or with a failure, even while the test delays reads. */
  async endRead(reason?: string): Promise<void> {
    const { read } = this;
    if (read === undefined) throw new Error('no read is in progress');
    this.read = undefined;
    if (reason !== undefined) return this.tell({ type: 'readFailed', readId: read.readId, reason });
    const brought = this.stage.source.read(read.after, read.maxEntries, read.maxBytes) ?? { entries: [], ended: false };
    await this.tell({ type: 'read', readId: read.readId, ...brought });
  }

  async deferRead(): Promise<void> {
    const { read } = this;
    if (read === undefined) throw new Error('no read is in progress');
    this.read = undefined;
    await this.tell({ type: 'readDeferred', readId: read.readId });
  }

  /** Completes the pending read with a gap, which is a `certain` or a `possible` loss, or none. */
  async endReadInGap(upTo: SourcePosition, certainty: string | undefined): Promise<void> {
    const { read } = this;
    if (read === undefined) throw new Error('no read is in progress');
    this.read = undefined;
    const range = { atMs: this.stage.nowMs, ...(read.after && { from: read.after }), to: upTo };
    const loss = certainty === 'certain' || certainty === 'possible' ? ({ certainty, ...range } as const) : undefined;
    await this.tell({ type: 'read', readId: read.readId, entries: [], ended: false, gap: { upTo, loss } });
  }

  /** Returns a function that completes the pending read, so that a test can deliver the response late. */
  takeRead(): (maxEntries?: number) => Promise<void> {
    const { read } = this;
    if (read === undefined) throw new Error('no read is in progress');
    return (maxEntries = read.maxEntries) => {
      const brought = this.stage.source.read(read.after, maxEntries, read.maxBytes) ?? { entries: [], ended: false };
      if (this.read === read) this.read = undefined;
      return this.tell({ type: 'read', readId: read.readId, ...brought });
    };
  }

  private answerRead(label: string, isQuiet = false): void {
    const { read } = this;
    if (read === undefined) return;
    const brought = this.isHeld('reads')
      ? undefined
      : this.stage.source.read(read.after, read.maxEntries, read.maxBytes);
    if (brought === undefined) {
      if (!isQuiet) this.say(`${label} ...`);
      return;
    }
    this.read = undefined;
    const places = brought.entries.map((entry) => position(entry.position)).join(' ');
    this.say(`${label}${isQuiet ? '' : ':'} ${[places, brought.ended ? 'the end' : ''].filter(Boolean).join(', ')}`);
    this.later({ type: 'read', readId: read.readId, ...brought });
  }

  private async open({ laneId, segmentId, checkpoint, unlessEmpty }: Effect<'open'>, label: string): Promise<void> {
    const { stage } = this;
    const lane = this.producers.get(laneId);
    if (lane === undefined) return;
    if (unlessEmpty && (await stage.remote.pin?.end(segmentId)) === undefined) {
      this.producers.delete(laneId);
      this.say(`${label}: empty`);
      return this.later({ type: 'empty', laneId });
    }
    const opened = await stage.remote.open(stage.identity, segmentId, (result) => lane.onResult?.(result));
    if (opened.type !== 'opened') {
      this.producers.delete(laneId);
      this.say(`${label}: ${opened.type}`);
      return this.later({ type: 'openFailed', laneId, failure: opened });
    }
    lane.producer = opened.producer;
    const { lastPosition } = stage.source;
    if (stage.remote.supports.dedup === 'window') {
      const { watermark } = opened;
      this.say(`${label}: opened${watermark === undefined ? '' : `, has ${position(watermark)}`}`);
      const known = await stage.remote.watermark(stage.identity, segmentId);
      const floors = known.type === 'known' ? known.floors : undefined;
      return this.later({ type: 'opened', laneId, watermark, floors, lastPosition });
    }
    const found = (await this.readBack(segmentId, checkpoint, opened.producer)) ?? { copies: [], lastPosition };
    if ('failure' in found) {
      await this.close(laneId);
      this.say(`${label}: ${found.failure.type}`);
      return this.later({ type: 'openFailed', laneId, failure: found.failure });
    }
    this.say(`${label}: opened, ${foundText(found.copies)}`);
    this.later({ type: 'opened', laneId, ...found });
  }

  private async readBack(segmentId: number, checkpoint: SourcePosition | undefined, producer?: RemoteProducer) {
    const { remote, cursors, remoteLayout, segment, source } = this.stage;
    const searched = remoteLayout?.segments.get(segmentId);
    if (searched === undefined) return undefined;
    const copies: FoundCopy[] = [];
    const found = await readBackSegment(
      {
        source: { cluster: SOURCE_CLUSTER, lastPosition: async () => source.lastPosition },
        remote,
        cursors,
        sourceSegmentId: segment.segmentId,
        session: this.session,
        laterSession: async () => undefined,
      },
      {
        segment: searched,
        checkpoint,
        knowsCopies: false,
        settled: this.stage.rewound?.settled,
        producer,
        signal: new AbortController().signal,
        onPiece: (piece) => copies.push(...piece),
      },
    );
    return 'failure' in found ? found : { ...found, copies };
  }

  private async recover({ segmentId, checkpoint }: Effect<'recover'>, label: string): Promise<void> {
    const { remote } = this.stage;
    let recovery: Recovery;
    if (remote.supports.dedup === 'window') {
      const known = await remote.watermark(this.stage.identity, segmentId);
      if (known.type !== 'known' && known.type !== 'pruned') throw new Error(known.reason);
      recovery = known.type === 'pruned' ? known : { type: 'watermark', watermark: known.watermark };
      const has = known.type === 'pruned' ? 'pruned' : `has ${position(known.watermark)}`;
      this.say(`${label}: ${has}`);
    } else {
      const found = await this.readBack(segmentId, checkpoint);
      if (found !== undefined && 'failure' in found) throw new Error(found.failure.reason);
      recovery = found === undefined ? { type: 'pruned' } : { type: 'copies', ...found };
      this.say(`${label}: ${found === undefined ? 'pruned' : foundText(found.copies)}`);
    }
    this.later({ type: 'recovered', segmentId, recovery });
  }

  private async close(laneId: number): Promise<void> {
    const lane = this.producers.get(laneId);
    this.producers.delete(laneId);
    const opening = this.opens.findIndex((open) => open.laneId === laneId);
    if (opening >= 0) this.opens.splice(opening, 1);
    if (lane === undefined) return;
    lane.sends.length = 0;
    await lane.producer?.close();
  }

  private send({ laneId, send }: Effect<'send'>, label: string): void {
    const lane = this.producers.get(laneId);
    if (lane?.producer === undefined) throw new Error(`a send to lane ${laneId}, which is not open`);
    if (this.isHeld('sends') || lane.sends.length > 0) {
      lane.sends.push(send);
      return this.say(`${label} ...`);
    }
    const result = judge(lane, send);
    this.say(`${label}: ${resultText(result)}`);
    this.later({ type: 'result', laneId, result });
  }

  private async write(label: string, isShared = false): Promise<void> {
    const { record } = this;
    if (record === undefined) return;
    this.record = undefined;
    const result = await this.stage.cursors.write(new Map([[this.stage.segment.segmentId, record]]));
    this.say(`${label}: ${result.type}`);
    this.later(
      result.type === 'written' ? { type: 'written', isShared } : { type: 'writeFenced', session: result.session },
    );
  }

  private translate({ version, bytes }: Effect<'translate'>, label: string): void {
    const known = this.stage.schemas.get(utf8Text(bytes)) ?? { type: 'unknown', reason: 'not registered yet' };
    this.say(`${label}: ${known.type === 'translated' ? utf8Text(known.version) : known.type}`);
    this.later({ type: 'translated', version, translation: known });
  }

  /** Splits a segment of the remote in two halves, and tells the state machine the new layout. */
  split(segmentId = 0): Promise<void> {
    const { stage } = this;
    stage.topic.change((layout) => splitSegment(layout, segmentId, { nowMs: stage.nowMs }));
    return this.tell({ type: 'layout', layout: stage.remoteLayout });
  }

  /** Answers the oldest unanswered send with this result. The remote does not get the entry. */
  result(segmentId: number, result: SendResult): Promise<void> {
    const [laneId, lane] = this.laneTo(segmentId);
    if (lane.sends.shift() === undefined) throw new Error(`no send to ${segmentId} waits`);
    return this.tell({ type: 'result', laneId, result });
  }

  /** Delivers the oldest unanswered send to the remote. If `isLost` is true, the state machine does not get the result. */
  arrives(segmentId: number, isLost = false): Promise<void> {
    const [laneId, lane] = this.laneTo(segmentId);
    const send = lane.sends.shift();
    if (send === undefined) throw new Error(`no send to ${segmentId} waits`);
    const result = judge(lane, send);
    this.say(`${sendText(send)} arrives at ${segmentId}: ${resultText(result)}${isLost ? ', the answer is lost' : ''}`);
    return this.tell({ type: 'result', laneId, result: isLost ? { type: 'ambiguous', reason: 'no answer' } : result });
  }

  async opened(segmentId: number, failure?: Extract<SegmentEvent, { type: 'openFailed' }>['failure']): Promise<void> {
    const at = this.opens.findIndex((open) => open.segmentId === segmentId);
    const [effect] = at < 0 ? [] : this.opens.splice(at, 1);
    if (effect === undefined) throw new Error(`no opening of ${segmentId} waits`);
    const { laneId } = effect;
    if (failure !== undefined) {
      this.producers.delete(laneId);
      return this.tell({ type: 'openFailed', laneId, failure });
    }
    await this.open(effect, `${segmentId} answers`);
    await this.tellLater();
  }

  async recovered(segmentId: number, reason?: string): Promise<void> {
    const at = this.recoveries.findIndex((recover) => recover.segmentId === segmentId);
    const [effect] = at < 0 ? [] : this.recoveries.splice(at, 1);
    if (effect === undefined) throw new Error(`no request to sealed segment ${segmentId} waits`);
    if (reason !== undefined) return this.tell({ type: 'recovered', segmentId, recovery: { type: 'failed', reason } });
    await this.recover(effect, `${segmentId} answers`);
    await this.tellLater();
  }

  async written(reason?: string, isShared = false): Promise<void> {
    if (this.record === undefined) throw new Error('no cursor write is in progress');
    if (reason !== undefined) {
      this.record = undefined;
      return this.tell({ type: 'writeFailed', reason });
    }
    await this.write('the write', isShared);
    await this.tellLater();
  }

  async granted(): Promise<void> {
    if (!this.isAsking) throw new Error('no request for the budget waits');
    this.isAsking = false;
    await this.tell({ type: 'granted' });
  }

  async translated(): Promise<void> {
    const effect = this.translations.shift();
    if (effect === undefined) throw new Error('no request for a schema waits');
    this.translate(effect, 'the translator');
    await this.tellLater();
  }

  /** Stops delaying the responses to one kind of request, and delivers the delayed ones. */
  async letGo(kind: Kind): Promise<void> {
    this.stage.held.delete(kind);
    switch (kind) {
      case 'reads':
        return this.readOn();
      case 'opens':
        for (let next = this.opens[0]; next !== undefined; next = this.opens[0]) await this.opened(next.segmentId);
        return;
      case 'sends':
        for (const lane of [...this.producers.values()])
          while (lane.sends.length > 0) await this.arrives(lane.segmentId);
        return;
      case 'writes':
        return this.record === undefined ? undefined : this.written();
      case 'recoveries':
        for (let next = this.recoveries[0]; next !== undefined; next = this.recoveries[0])
          await this.recovered(next.segmentId);
        return;
      case 'grants':
        return this.isAsking ? this.granted() : undefined;
      case 'translations':
        return this.translations.length > 0 ? this.translated() : undefined;
    }
  }

  private async tellLater(): Promise<void> {
    const event = this.events.shift();
    if (event !== undefined) await this.tell(event);
  }

  private laneTo(segmentId: number): [number, OpenProducer] {
    const found = [...this.producers].find(([, lane]) => lane.segmentId === segmentId);
    if (found === undefined) throw new Error(`no lane to ${segmentId}`);
    return found;
  }

  /** Returns the remote segments to which there are unanswered sends. */
  get waitingSends(): readonly number[] {
    return [...this.producers.values()].filter((lane) => lane.sends.length > 0).map(({ segmentId }) => segmentId);
  }

  get outstanding(): readonly string[] {
    const sends = [...this.producers.values()].filter((lane) => lane.sends.length > 0);
    return [
      ...(this.read === undefined ? [] : ['read']),
      ...this.opens.map(({ segmentId }) => `open ${segmentId}`),
      ...this.recoveries.map(({ segmentId }) => `recover ${segmentId}`),
      ...this.translations.map(({ version }) => `translate ${version}`),
      ...(this.isAsking ? ['acquire'] : []),
      ...(this.record === undefined ? [] : ['write']),
      ...sends.map(({ segmentId, sends }) => `send ${sendText(sends[0] as Send)} to ${segmentId}`),
      ...(this.wakeAtMs === undefined ? [] : ['wake']),
    ];
  }

  /** Throws if the state machine is stuck: it is waiting, but no pending request can unblock it. */
  private checkProgress(): void {
    const { machine } = this;
    if (machine.isAtRest) return;
    const { waitingFor } = machine.report();
    if (isOutstanding(waitingFor, this.outstanding, this.stage)) return;
    throw new Error(
      `waits for ${waitText(waitingFor)}, and only ${this.outstanding.join(', ') || 'nothing'} is outstanding`,
    );
  }
}

/** True if the response to a pending request, or an external event, can unblock the state machine. */
function isOutstanding(wait: SegmentWait, outstanding: readonly string[], { topic }: SegmentStage): boolean {
  const has = (...starts: string[]) => outstanding.some((one) => starts.some((start) => one.startsWith(start)));
  switch (wait.for) {
    case 'claim':
    case 'parents':
    case 'layout':
    case 'operator':
    case 'nothing':
    case 'rateLimit':
      return true;
    case 'entries':
    case 'source':
      return has('read', 'wake', 'write', 'send');
    case 'results':
      return has('send', 'open', 'recover', 'wake', 'write');
    case 'remoteSegment':
      // Waiting for a remote segment that is being sealed is not a deadlock: the next layout update unblocks the state machine.
      return (
        has('open', 'recover', 'wake', 'write', 'send') || (wait.reason.startsWith('closing') && topic !== undefined)
      );
    case 'budget':
      return has('acquire');
    case 'schema':
      return has('translate', 'wake');
    case 'cursor':
      return has('write', 'wake');
  }
}

function utf8Text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('utf8');
}

function sendText(send: Send): string {
  return textOfSend(send, codecs, nameKey);
}

/** Sends an entry to the remote and returns the result. */
function judge(lane: OpenProducer, send: Send): SendResult {
  let result: SendResult = { type: 'unavailable', reason: 'no connection' };
  lane.onResult = (told) => {
    result = told;
  };
  lane.producer?.send(send);
  return result;
}
