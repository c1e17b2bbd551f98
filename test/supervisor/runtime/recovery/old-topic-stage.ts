/** Two topics with many sealed segments, in memory and in virtual time. Each call has a network delay, and is counted. */
import { createLayout, createReplicator, type RemoteTopic, type Replicator, type ReplicatorOptions } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { formatCursor, mergeSegments, parseEntry, splitSegment } from 'isthmus/core';
import { onTestFinished } from 'vitest';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import type {
  CursorRecord,
  CursorStore,
  RemoteProducer,
  SegmentClaim,
} from '../../../../src/supervisor/ports/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import { never, Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { Claims } from '../../../testing/simulator/link/claims.js';
import { delayedCursors, delayedRemote, delayedSource } from '../../../testing/simulator/restores/ports.js';

export interface StageOptions {
  /** `resting` is read back, and has a pin that can be released, as on Pulsar. */
  readonly remote: 'window' | 'readBack' | 'resting';
  /** If true, processes claim their segments. Otherwise the latest process has the whole topic. */
  readonly isShared?: boolean;
  readonly segments?: number;
  readonly seed?: number;
}

export interface Worker {
  readonly process: Process;
  readonly replicator: Replicator;
}

interface WorkerOptions extends Partial<ReplicatorOptions> {
  readonly create?: typeof createReplicator;
  /** Selects the segments for which the process competes; default all. */
  readonly claims?: (segmentId: number) => boolean;
  /** If true, the process never hears that it has lost a claim. */
  readonly keepsClaims?: boolean;
  /** Gets each send of the process, and decides when it goes to the remote. */
  readonly onSend?: (forward: () => void) => void;
  /** Changes the ports of the process. */
  readonly remote?: (port: RemoteTopic) => RemoteTopic;
  readonly cursors?: (port: CursorStore) => CursorStore;
}

const PAYLOAD_BYTES = 200;
const STEP_MS = 100;
const LIMIT_MS = 120_000;
const newCosts = () => ({ calls: 0, entriesRead: 0, bytesRead: 0, bytesSent: 0, cursorBytes: 0 });

export class OldTopicStage implements ProcessHost {
  readonly timeline = new Timeline(true);
  readonly clock = this.timeline.clock;
  readonly errors = new Countdown();
  readonly claims = new Claims();
  readonly random: () => number;
  readonly source: MemoryTopic;
  readonly remote: MemoryTopic;
  readonly cursors: CursorStore;
  /** `calls` are those to the remote. */
  costs = newCosts();
  /** The number of messages of the source. Their payloads count from 0. */
  written = 0;
  private processes = 0;

  constructor(private readonly options: StageOptions) {
    const { segments = 1, seed = 1 } = options;
    this.random = seededRandom(seed);
    const layout = (segments: number) => createLayout({ segments, buckets: 1, nowMs: this.nowMs() });
    this.source = new MemoryTopic({ cluster: 'a', layout: layout(segments) });
    this.remote = new MemoryTopic({ cluster: 'b', layout: layout(1) });
    this.cursors = new MemoryTopic({ cluster: 'c', layout: layout(1) }).cursors('b');
  }

  nowMs(): number {
    return this.clock.nowMs;
  }

  delayMs(): number {
    return 1 + Math.floor(this.random() * 5);
  }

  diesBefore(): boolean {
    return false;
  }

  trace(): void {}

  /** Writes messages to some segments, by default to the active ones. Those of the remote are its own. */
  write(topic: MemoryTopic, count: number, ids = topic.layout.active.map(({ segmentId }) => segmentId)): void {
    for (const segmentId of ids) {
      for (let i = 0; i < count; i++) {
        const payload = Buffer.from(String(topic === this.source ? this.written++ : -1).padEnd(PAYLOAD_BYTES));
        const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: this.nowMs() };
        topic.append(segmentId, encodeMessage(payload, { outer }));
      }
    }
  }

  /** Merges the first two segments, or splits the only one. */
  reshape(topic: MemoryTopic): void {
    const [left, right] = topic.layout.active.map(({ segmentId }) => segmentId) as [number, number?];
    const options = { nowMs: this.nowMs() };
    topic.change((layout) =>
      right === undefined ? splitSegment(layout, left, options) : mergeSegments(layout, left, right, options),
    );
  }

  /** Splits and merges until a topic has this many sealed segments, and one active segment. Each segment gets `messages`. */
  age(topic: MemoryTopic, sealed: number, messages: number): void {
    for (this.write(topic, messages); topic.layout.segments.size <= sealed || topic.layout.active.length > 1;) {
      this.reshape(topic);
      this.write(topic, messages);
    }
  }

  start(given: WorkerOptions = {}): Worker {
    const { create = createReplicator, claims, keepsClaims, onSend, remote, cursors, ...options } = given;
    const process = new Process(this, ++this.processes);
    const claim = async (segmentId: number, signal: AbortSignal): Promise<SegmentClaim> => {
      if (claims?.(segmentId) === false) return never();
      const granted = await this.claims.claim(process, segmentId, signal);
      return keepsClaims ? { ...granted, ending: never() } : granted;
    };
    const ports = {
      source: { ...delayedSource(process, this.source.source('b')), ...(this.options.isShared && { claim }) },
      remote: this.remotePort(process, onSend),
      cursors: delayedCursors(process, this.countedCursors()),
    };
    const replicator = create(
      {
        source: ports.source,
        remote: remote?.(ports.remote) ?? ports.remote,
        cursors: cursors?.(ports.cursors) ?? ports.cursors,
        clock: process.clock,
        random: { next: this.random },
      },
      { codecs: {}, drainDelayMs: 50, ...options },
    );
    onTestFinished(() => process.die());
    replicator.start();
    return { process, replicator };
  }

  private countedCursors(): CursorStore {
    const write: CursorStore['write'] = (records) => {
      for (const record of records.values())
        this.costs.cursorBytes += record === undefined ? 0 : JSON.stringify(formatCursor(record)).length;
      return this.cursors.write(records);
    };
    return { load: this.cursors.load, write };
  }

  private remotePort(process: Process, onSend: WorkerOptions['onSend']): RemoteTopic {
    const kind = this.options.remote;
    const real = this.remote.remote('a', { dedup: kind === 'window' ? 'window' : 'readBack' });
    const stage = this;
    const open: RemoteTopic['open'] = async (...args) => {
      const result = await real.open(...args);
      if (result.type !== 'opened') return result;
      const server = result.producer;
      // As on a real connection, a close waits for the sends before it.
      let held = Promise.resolve();
      const send: RemoteProducer['send'] = (one) => {
        this.costs.bytesSent += one.buffers.head.length + one.buffers.payload.length;
        if (onSend === undefined) return server.send(one);
        const turn = new Promise<void>((forward) => onSend(forward));
        held = Promise.all([held, turn]).then(() => server.send(one));
      };
      const producer = { send, barrier: () => server.barrier(), close: () => held.then(() => server.close()) };
      return { ...result, producer };
    };
    async function* readBack(...args: Parameters<RemoteTopic['readBack']>) {
      await process.call('readBack', () => undefined);
      for await (const piece of real.readBack(...args)) {
        stage.costs.entriesRead += piece.length;
        for (const { bytes } of piece) stage.costs.bytesRead += bytes.length;
        yield piece;
      }
    }
    const release = (isUnused: () => Promise<boolean>) => isUnused();
    const pin = real.pin && { ...real.pin, ...(kind === 'resting' && { release }) };
    const port = delayedRemote(process, { ...real, open, readBack, ...(pin && { pin }) });
    return this.counted({ ...port, ...(port.pin && { pin: this.counted(port.pin) }) });
  }

  private counted<Port extends object>(port: Port): Port {
    const count = (method: (...args: unknown[]) => unknown) => {
      return (...args: unknown[]) => {
        this.costs.calls++;
        return method(...args);
      };
    };
    const members = Object.entries(port).map(([name, one]) => [name, typeof one === 'function' ? count(one) : one]);
    return Object.fromEntries(members);
  }

  /** Lets time pass until a condition holds. */
  async until(isTrue: () => boolean | Promise<boolean>, stepMs = STEP_MS): Promise<void> {
    for (let ms = 0; !(await isTrue()); ms += stepMs) {
      if (ms > LIMIT_MS) throw new Error(`the condition does not come true: ${isTrue}`);
      await this.timeline.advance(stepMs);
    }
  }

  /** Waits until the stored cursors have passed all messages. */
  async replicated(): Promise<void> {
    const isDone = (segmentId: number, record: CursorRecord | undefined) =>
      this.source.layout.segments.get(segmentId)?.state === 'sealed'
        ? record?.drained === true
        : record !== undefined && record.settled?.entryId === this.source.entries(segmentId).at(-1)?.position.entryId;
    await this.until(async () => {
      const records = await this.cursors.load();
      return [...this.source.layout.segments.keys()].every((id) => isDone(id, records.get(id)));
    });
  }

  /** Returns what the work costs. */
  async measure(work: () => Promise<unknown>) {
    this.costs = newCosts();
    await work();
    return { ...this.costs };
  }

  /** Removes all cursors without a trace, and lets the source deliver all messages again. */
  async loseCursors(): Promise<void> {
    await this.cursors.write(new Map(Array.from((await this.cursors.load()).keys(), (id) => [id, undefined])));
    await this.source.source('b').release();
  }

  /** The numbers of the messages that the remote has, ascending. */
  get copies(): number[] {
    const entries = [...this.remote.layout.segments.keys()].flatMap((id) => this.remote.entries(id));
    return entries
      .map(({ bytes }) => parseEntry(bytes))
      .filter(({ metadata }) => metadata.replicatedFrom === 'a' && metadata.markerType === undefined)
      .map(({ payload }) => Number(Buffer.from(payload)))
      .sort((x, y) => x - y);
  }

  /** The numbers of all messages of the source. */
  get all(): number[] {
    return Array.from({ length: this.written }, (_, i) => i);
  }
}
