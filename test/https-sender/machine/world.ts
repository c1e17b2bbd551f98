/**
 * A node with its sender on a virtual clock. Records and stored offsets are in memory, and a test decides for each request what
 * the network does to it.
 */

import type { SenderEvent } from '../../../src/https-sender/machine/events.js';
import {
  DEFAULT_LIMITS,
  type HttpOutcome,
  NodeSender,
  type RefusalDecision,
  type RefusedRecord,
  type RemoteLookup,
  type SenderEffect,
  type SenderLog,
  type SenderRequest,
  type Slab,
  type SourceRecord,
  type StoredLink,
} from '../../../src/https-sender/machine/index.js';
import { codecs } from '../../support/codecs.js';
import { Target } from './target.js';

/** How the network treats a request. By default it reaches the target server after 1 ms, and the answer arrives after 2 ms. */
export interface Passage {
  /** The delay until the request reaches the target server, in milliseconds. An explicit `undefined` drops the request. */
  readonly landsMs?: number | undefined;
  readonly answersMs?: number;
  readonly outcome?: HttpOutcome;
}

export interface SentRequest {
  readonly atMs: number;
  readonly remote: string;
  readonly request: SenderRequest;
  readonly waitedMs: number;
}

export interface WorldOptions {
  readonly random?: () => number;
  readonly maxHeldBytes?: number;
  readonly compress?: (body: Uint8Array) => Uint8Array;
  /** The application's answer about a refused record, and how long it takes. */
  readonly decide?: (record: RefusedRecord) => readonly [decision: RefusalDecision, inMs: number];
}

type Untimed<T> = T extends unknown ? Omit<T, 'nowMs'> : never;

export const READY: Extract<RemoteLookup, { readonly state: 'ready' }> = {
  state: 'ready',
  remoteId: 'a41c07d9e25b3f60',
  credentialVersion: 1,
  limits: DEFAULT_LIMITS,
};

export class World {
  nowMs = 1_000_000;
  readonly startMs = this.nowMs;
  readonly sent: SentRequest[] = [];
  readonly reads: string[] = [];
  readonly logs: SenderLog[] = [];
  readonly targets = new Map<string, Target>();
  readonly records = new Map<string, SourceRecord[]>();
  /** The stored offset of each partition sender, from which a new process continues. */
  readonly durable = new Map<string, number>();
  /** Simulates retention: for each source partition, the offset range that the next read reports as deleted. */
  readonly lost = new Map<string, { from: number; to: number }>();
  passage: (request: SenderRequest, remote: string, credential: string) => Passage = () => ({});
  /** How long it takes to store an offset, in milliseconds. */
  writeMs = 1;
  failWrites = false;
  sender: NodeSender;
  private process = 0;
  private readonly places = new Map<string, { child: string; partition: number }>();
  private readonly lookups = new Map<string, RemoteLookup>();
  private readonly links = new Map<string, StoredLink>();
  private readonly agenda: { atMs: number; order: number; run: () => void }[] = [];
  private order = 0;
  private timer = 0;

  constructor(private readonly options: WorldOptions = {}) {
    this.sender = this.newSender();
  }

  private newSender(): NodeSender {
    const { random = () => 0.5, compress = (body) => codecs.zstd.compress(body), maxHeldBytes } = this.options;
    return new NodeSender({
      random: { next: random },
      compress,
      asksAboutRefusals: this.options.decide !== undefined,
      ...(maxHeldBytes === undefined ? {} : { maxHeldBytes }),
    });
  }

  remote(name: string, lookup: RemoteLookup = READY): void {
    if (!this.targets.has(name)) this.targets.set(name, new Target());
    this.lookups.set(name, lookup);
    this.tell({ type: 'remote', remote: name, lookup });
  }

  limits(name: string, limits: Partial<(typeof READY)['limits']>): void {
    this.remote(name, { ...READY, limits: { ...READY.limits, ...limits } });
  }

  link(child: string, change: Partial<StoredLink> = {}): void {
    const record: StoredLink = {
      parent: 'orders',
      child,
      attachEpoch: 1,
      remote: 'b',
      topic: 'orders',
      targetId: '00000000000000aa',
      queues: 1,
      paused: false,
      skips: [],
      startOffsets: [],
      retentionMs: 0,
      ...this.links.get(child),
      ...change,
    };
    this.links.set(child, record);
    this.tell({ type: 'link', child, record });
  }

  attach(sender: string, child: string, partition: number, records: readonly SourceRecord[], offset = 0): void {
    this.places.set(sender, { child, partition });
    this.records.set(sender, [...records]);
    this.durable.set(sender, offset);
    this.tell({ type: 'attach', sender, child, partition, offset });
  }

  /** Kills the process, and starts another one from the stored offsets. Requests in flight may still arrive. */
  crash(): void {
    this.process++;
    this.sender = this.newSender();
    for (const [remote, lookup] of this.lookups) this.tell({ type: 'remote', remote, lookup });
    for (const [child, record] of this.links) this.tell({ type: 'link', child, record });
    for (const [sender, { child, partition }] of this.places) {
      this.tell({ type: 'attach', sender, child, partition, offset: this.durable.get(sender) ?? 0 });
    }
  }

  tell(event: Untimed<SenderEvent>): void {
    const effects = this.sender.handle({ ...event, nowMs: this.nowMs } as SenderEvent);
    for (const effect of effects) this.perform(effect);
  }

  at(inMs: number, run: () => void): void {
    const { process } = this;
    this.later(inMs, () => {
      if (process === this.process) run();
    });
  }

  /** Schedules a callback on the virtual clock. It runs even if the simulated sender process crashes in the meantime. */
  later(inMs: number, run: () => void): void {
    this.agenda.push({ atMs: this.nowMs + inMs, order: this.order++, run });
  }

  /** Advances the clock, and stops early when `until` returns true. */
  run(forMs: number, until: () => boolean = () => false): void {
    const endMs = this.nowMs + forMs;
    for (;;) {
      if (until()) return;
      let next = 0;
      for (let i = 1; i < this.agenda.length; i++) if (isBefore(this.agenda[i], this.agenda[next])) next = i;
      const entry = this.agenda[next];
      if (entry === undefined || entry.atMs > endMs) break;
      this.agenda.splice(next, 1);
      this.nowMs = Math.max(this.nowMs, entry.atMs);
      entry.run();
    }
    this.nowMs = endMs;
  }

  get isDrained(): boolean {
    return [...this.records].every(([sender, records]) => {
      const last = records[records.length - 1];
      return last === undefined || (this.durable.get(sender) ?? 0) > last.offset;
    });
  }

  target(remote = 'b'): Target {
    const target = this.targets.get(remote);
    if (target === undefined) throw new Error(`no target ${remote}`);
    return target;
  }

  state(sender: string): string | undefined {
    return this.sender.report().partitions.find((report) => report.sender === sender)?.state;
  }

  private perform(effect: SenderEffect): void {
    switch (effect.type) {
      case 'read':
        return this.read(effect);
      case 'write':
        return this.write(effect);
      case 'request':
        return this.send(effect);
      case 'refused': {
        const [decision, inMs] = this.options.decide?.(effect.record) ?? ['wait', 0];
        const { sender, offset } = effect;
        return this.at(inMs, () => this.tell({ type: 'decided', sender, offset, decision }));
      }
      case 'wake':
        return this.setTimer(effect.atMs);
      case 'log':
        this.logs.push(effect.entry);
        return;
      case 'detached':
        this.places.delete(effect.sender);
    }
  }

  private setTimer(atMs: number): void {
    const timer = ++this.timer;
    this.at(Math.max(0, atMs - this.nowMs), () => {
      if (timer === this.timer) this.tell({ type: 'tick' });
    });
  }

  private read({ sender, offset, limits }: Extract<SenderEffect, { type: 'read' }>): void {
    this.reads.push(sender);
    const give = () => this.tell({ type: 'slab', sender, slab: this.slab(sender, offset, limits) });
    const isThere = (this.records.get(sender) ?? []).some((record) => record.offset >= offset);
    this.at(isThere ? 1 : 1_000, give);
  }

  private slab(sender: string, offset: number, limits: { maxRecords: number; maxBytes: number }): Slab {
    const lost = this.lost.get(sender);
    this.lost.delete(sender);
    const from = lost === undefined ? offset : lost.to + 1;
    const records: SourceRecord[] = [];
    let bytes = 0;
    for (const record of this.records.get(sender) ?? []) {
      if (record.offset < from) continue;
      bytes += record.payload.length + record.key.length;
      if (records.length > 0 && (records.length >= limits.maxRecords || bytes > limits.maxBytes)) break;
      records.push(record);
    }
    const nextOffset = (records[records.length - 1]?.offset ?? from - 1) + 1;
    return { records, nextOffset, ...(lost === undefined ? {} : { lost }) };
  }

  private write({ sender, offset }: Extract<SenderEffect, { type: 'write' }>): void {
    this.at(this.writeMs, () => {
      if (this.failWrites) return this.tell({ type: 'writeFailed', sender });
      this.durable.set(sender, offset);
      this.tell({ type: 'written', sender });
    });
  }

  private send({
    id,
    remote,
    credential,
    request,
    waitedMs,
    timeoutMs,
  }: Extract<SenderEffect, { type: 'request' }>): void {
    const copy = { ...request, ...(request.body && { body: Uint8Array.from(request.body) }) };
    this.sent.push({ atMs: this.nowMs, remote, request: copy, waitedMs });
    // Until the response, the transport can still read the sender's own buffer.
    let onWire = request;
    const passage = this.passage(request, remote, credential);
    let outcome = passage.outcome;
    const landsMs = 'landsMs' in passage ? passage.landsMs : 1;
    if (landsMs !== undefined) {
      this.later(landsMs, () => {
        const answer = this.target(remote).handle(onWire);
        outcome ??= answer;
      });
    }
    this.at(passage.answersMs ?? 2, () => {
      onWire = copy;
      this.tell({ type: 'answered', request: id, outcome: outcome ?? { type: 'failed', timeout: timeoutMs > 0 } });
    });
  }
}

type Entry = { atMs: number; order: number } | undefined;

function isBefore(a: Entry, b: Entry): boolean {
  if (a === undefined || b === undefined) return b === undefined;
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

export function recordsOf(...texts: readonly (readonly [key: string, payload: string])[]): SourceRecord[] {
  return texts.map(([key, payload], offset) => recordOf(offset, key, payload));
}

export function recordOf(offset: number, key: string, payload: string): SourceRecord {
  return { offset, key: Buffer.from(key, 'latin1'), payload: Buffer.from(payload, 'latin1'), storedAtMs: offset };
}

export function manyRecords(count: number, keys = 5): SourceRecord[] {
  return Array.from({ length: count }, (_, n) => recordOf(n, `k${n % keys}`, `{"n":${n}}`));
}
