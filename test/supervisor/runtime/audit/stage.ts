/** A topic in memory on the clusters a and b, with a replicator on a virtual clock, and ways to damage its copies. */
import { type Clock, createLayout, createReplicator, type Replicator, type StoredEntry, writeEntry } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { joinBuffers, parseEntry, type Segment, type SourcePosition } from 'isthmus/core';
import { countMessages, type Entry, type OuterFields } from '../../../../src/modules/entry/index.js';
import { sharedAbortController } from '../../../../src/platform/index.js';
import type { AuditedTopic, AuditPorts, AuditStore, RepairPorts } from '../../../../src/supervisor/ports/index.js';
import { type VerifyEvent, verifyDirection } from '../../../../src/supervisor/runtime/audit/index.js';
import type { VerifyOptions } from '../../../../src/supervisor/runtime/audit/verify.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { codecs } from '../../../support/codecs.js';
import { FIVE_MIB, keysIn, single } from '../../../support/rebatch.js';
import { sleepOn } from '../../../support/timeline-sleep.js';

export interface StageOptions {
  /** The number of segments on a and on b. */
  readonly segments?: readonly [number, number];
  readonly dedup?: 'window' | 'readBack';
  /** If true, the clusters do not say whether they have deleted anything before their oldest entry, like Pulsar's brokers. */
  readonly isVague?: boolean;
}

/** An entry of the destination. */
export interface Stored extends StoredEntry {
  readonly segmentId: number;
}

export class Stage {
  readonly timeline = new Timeline(true);
  readonly clock: Clock = {
    now: () => this.timeline.clock.nowMs,
    sleep: (ms, signal) => sleepOn(this.timeline, ms, signal),
  };
  readonly a: MemoryTopic;
  b: MemoryTopic;
  replicator: Replicator | undefined;
  private process = { isDead: false };
  private written = 0;

  constructor(private readonly options: StageOptions = {}) {
    const [a, b] = options.segments ?? [1, 1];
    [this.a, this.b] = [this.newTopic('a', a), this.newTopic('b', b)];
  }

  newTopic(cluster: string, segments = 1): MemoryTopic {
    return new MemoryTopic({ cluster, layout: createLayout({ segments, buckets: 1, nowMs: this.clock.now() }) });
  }

  advance(ms = 3_000): Promise<void> {
    return this.timeline.advance(ms);
  }

  /** Lets time pass until the promise settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const settle = () => {
      isDone = true;
    };
    promise.then(settle, settle);
    while (!isDone) await this.advance(250);
    return promise;
  }

  start(options: { readonly startAt?: 'latest'; readonly ttlMs?: number } = {}): void {
    const { a, b, clock } = this;
    const process = { isDead: false };
    const { load, write } = a.cursors('b');
    const cursors = {
      load,
      write: (changes: Parameters<typeof write>[0]) =>
        process.isDead ? Promise.reject(new Error('dead')) : write(changes),
    };
    // Without `holds`, the replicator does not take a damaged last copy for a step back, so only the audit can find it.
    const { holds: _, ...remote } = b.remote('a', { dedup: this.options.dedup ?? 'window' });
    const ports = { source: a.source('b'), remote, cursors, clock, random: { next: () => 0.5 } };
    this.process = process;
    this.replicator = createReplicator(ports, { codecs, maxReplicaLagMs: 0, stopTimeoutMs: 100, ...options });
    this.replicator.start();
  }

  /** Stops the replicator. After a crash, its latest progress is not stored. */
  async stop(how?: 'crash'): Promise<void> {
    this.process.isDead = how === 'crash';
    await this.finish(this.replicator?.stop() ?? Promise.resolve());
    this.replicator = undefined;
  }

  /** Writes one entry with a message for each number, which picks a key of the segment. Each message has another payload. */
  write(picks: readonly number[] = [0], segment = this.a.layout.active[0] as Segment): SourcePosition {
    const keys = keysIn(segment.range);
    const messages = picks.map((pick) => ({
      partitionKey: keys[pick % keys.length] as string,
      payload: Buffer.from(`message ${this.written++}.`),
    }));
    const entry = writeEntry(messages, { producerName: 'app', publishTimeMs: this.clock.now() });
    return this.a.append(segment.segmentId, entry) as SourcePosition;
  }

  writeMany(count: number): void {
    for (let i = 0; i < count; i++) this.write([i]);
  }

  /** Writes a single message with this metadata. */
  writeWith(outer: Partial<OuterFields>): void {
    const { bytes } = single({ publishTimeMs: this.clock.now(), ...outer });
    this.a.append((this.a.layout.active[0] as Segment).segmentId, { head: bytes, payload: new Uint8Array(0) });
  }

  /** The entries of the destination that consumers see. */
  copies(): readonly Stored[] {
    return [...this.b.layout.segments.keys()].flatMap((segmentId) =>
      this.b.entries(segmentId).flatMap((entry) => (isMarker(parseEntry(entry.bytes)) ? [] : { ...entry, segmentId })),
    );
  }

  get messagesOnB(): number {
    return this.copies().reduce((sum, { bytes }) => sum + countMessages(bytes), 0);
  }

  replace({ segmentId, position }: Stored, bytes: Uint8Array): void {
    const entries = this.b.entries(segmentId) as StoredEntry[];
    entries[entries.findIndex((entry) => entry.position === position)] = { position, bytes };
  }

  remove(copy: Stored): void {
    this.replace(copy, single({ markerType: 1_000 }).bytes);
  }

  /** Changes the last byte of a single message. */
  change(copy: Stored): void {
    this.replace(copy, joinBuffers({ head: copy.bytes.subarray(0, -1), payload: Buffer.from('!') }));
  }

  /** Stores an entry again. Returns false if its segment is sealed. */
  double({ segmentId, bytes }: Stored): boolean {
    return this.b.append(segmentId, { head: bytes, payload: new Uint8Array(0) }) !== 'sealed';
  }

  /** Deletes the first entries of a segment, as far as the subscriptions allow. */
  trim(topic: MemoryTopic, segmentId: number, count = Number.POSITIVE_INFINITY): void {
    const last = topic.entries(segmentId).slice(0, count).at(-1);
    if (last !== undefined) topic.trim(segmentId, last.position);
  }

  ports(): AuditPorts {
    const { a, b } = this;
    return { source: this.audited(a), destination: this.audited(b), cursors: a.cursors('b'), store: a.auditStore('b') };
  }

  private audited(topic: MemoryTopic): AuditedTopic {
    const audited = topic.audited();
    const deletedUpTo = async (segment: Segment) =>
      (await audited.deletedUpTo(segment)) ?? { ledgerId: BigInt(segment.segmentId), entryId: -1n };
    return this.options.isVague ? { ...audited, deletedUpTo } : audited;
  }

  get repair(): RepairPorts {
    return {
      maxEntryBytes: async () => FIVE_MIB,
      append: async ({ segmentId }, { buffers }) => {
        const at = this.b.append(segmentId, buffers);
        return at === 'sealed' ? { type: at, reason: at } : { type: 'stored', at };
      },
    };
  }

  async verify(ports: Partial<Parameters<typeof verifyDirection>[0]> = {}, options: Partial<VerifyOptions> = {}) {
    const events: VerifyEvent[] = [];
    const { clock } = this;
    const defaults = {
      clock,
      codecs,
      signal: sharedAbortController().signal,
      ttlMs: 0,
      senders: ['a'],
      patienceMs: 5_000,
    };
    const onEvent = (event: VerifyEvent) => void events.push(event);
    const result = await this.finish(
      verifyDirection({ ...this.ports(), ...ports }, { ...defaults, onEvent, ...options }),
    );
    return { ...result, events };
  }
}

function isMarker({ metadata }: Entry): boolean {
  return metadata.markerType !== undefined;
}

/** Returns a topic that runs `interrupt` after each page that a reader receives. */
export function interrupted(topic: AuditedTopic, interrupt: (segment: Segment) => void): AuditedTopic {
  return {
    ...topic,
    async *read(segment, range, signal) {
      for await (const page of topic.read(segment, range, signal)) {
        yield page;
        interrupt(segment);
      }
    },
  };
}

/** Returns a topic that delivers one entry at a time, and counts them. It awaits `before` for each. */
export function counted(topic: AuditedTopic, before?: (count: number) => unknown): AuditedTopic & { entries: number } {
  const counting: ReturnType<typeof counted> = {
    ...topic,
    entries: 0,
    async *read(segment, range, signal) {
      for await (const page of topic.read(segment, range, signal)) {
        for (const entry of page) {
          counting.entries++;
          await before?.(counting.entries);
          yield [entry];
        }
      }
    },
  };
  return counting;
}

export function jsonStore(): AuditStore {
  let text: string | undefined;
  return {
    load: async () => (text === undefined ? undefined : JSON.parse(text)),
    async save(progress) {
      text = JSON.stringify(progress);
    },
  };
}
