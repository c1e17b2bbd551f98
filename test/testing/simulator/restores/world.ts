/**
 * Simulates the replication of a topic between two clusters that are backed up and restored, while layouts change and processes
 * die. The cursors are kept on either cluster, and go back with it, or in a store of their own.
 */

import {
  batchMessage,
  type Codecs,
  encodeBatch,
  encodeMessage,
  hasReached,
} from '../../../../src/modules/entry/index.js';
import { messageOf } from '../../../../src/modules/errors.js';
import {
  canPrune,
  createLayout,
  mergeSegments,
  pruneSegment,
  splitSegment,
} from '../../../../src/modules/layout/index.js';
import { hashKey, segmentHash } from '../../../../src/modules/ring/index.js';
import { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import type { CursorRecord } from '../../../../src/supervisor/ports/index.js';
import { createReplicator, type Replicator } from '../../../../src/supervisor/runtime/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Countdown } from '../../../../src/testing/simulator/countdown.js';
import { Process, type ProcessHost } from '../../../../src/testing/simulator/process.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { Claims } from '../link/claims.js';
import type { SimulationSchedule, SimulationSettings } from '../worlds/schedule.js';
import { CHUNK_EXPIRY_MS } from './chunks.js';
import { RestoreJudge } from './judge.js';
import { KNOWN_FAULTS, type KnownFault } from './known-faults.js';
import { payloadOf } from './messages.js';
import { delayedCursors, delayedRemote, delayedSource } from './ports.js';
import { RecoveryPointJudge } from './recovery-point.js';

const OPTIONS = { maxReadEntries: 4, cursorEntries: 6, cursorDelayMs: 30, retryInitialMs: 8, retryMaxMs: 120 };
const PERIODS = { drainDelayMs: 400, backlogDelayMs: 2_000, pinDelayMs: 500, stopTimeoutMs: 1_000 };
const KEYS = ['anna', 'emil', 'jan', 'lea', 'otto', 'uta'];
const MAX_SEGMENTS = 4;
const LATE_WRITE_MS = 500;
/** A prime, so that old topics meet each place of the cursors. */
const OLD = { oneIn: 11, leastSealed: 24 };

export class RestoreWorld implements ProcessHost {
  readonly timeline: Timeline;
  readonly errors = new Countdown();
  readonly counts = new Map<string, number>();
  readonly topics: readonly [source: MemoryTopic, remote: MemoryTopic];
  readonly judge: RestoreJudge;
  readonly random: () => number;
  workers: { readonly process: Process; readonly replicator: Replicator }[] = [];
  /** The topic whose cluster keeps the cursors. */
  private readonly keeper: MemoryTopic;
  private readonly claims = new Claims();
  private readonly recoveryPoint = new RecoveryPointJudge(this, () => this.judge.owed());
  private readonly backups = new Map<MemoryTopic, (records: ReadonlyMap<number, CursorRecord>) => void>();
  private readonly codecs: Codecs;
  private processes = 0;
  private crashedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly schedule: SimulationSchedule,
    private readonly settings: SimulationSettings,
  ) {
    const { seed, segments, buckets, remotes, tellsTogether } = schedule;
    this.timeline = new Timeline(tellsTogether);
    this.random = seededRandom(seed);
    this.codecs = settings.codecs ?? {};
    const topic = (cluster: string, i: number) =>
      new MemoryTopic({
        cluster,
        layout: createLayout({ segments: segments[i] ?? 1, buckets: buckets[i] ?? 1, nowMs: this.nowMs() }),
      });
    this.topics = [topic('a', 0), topic('b', 1)];
    const [a, b] = this.topics;
    // The checkpoints of a remote that is read back must not go back without it.
    this.keeper = Math.abs(seed) % 3 === 0 ? topic('c', 0) : remotes === 'window' ? a : b;
    this.judge = new RestoreJudge(this, remotes);
    if (Math.abs(seed) % OLD.oneIn === 5) this.age();
    this.begin();
  }

  /** Gives the source, and often the remote, dozens of sealed segments before the first process starts. */
  private age(): void {
    const [a, b] = this.topics;
    const pick = () => Math.floor(this.random() * 100);
    this.count('old topic');
    for (const topic of this.random() < 0.5 ? [a] : [a, b]) {
      const sealed = OLD.leastSealed + Math.floor(this.random() * OLD.leastSealed);
      while (topic.layout.segments.size - topic.layout.active.length < sealed) {
        if (topic === a && this.random() < 0.7) this.write(pick(), this.random() < 0.5);
        this.reshape(topic, pick());
      }
    }
  }

  get clock() {
    return this.timeline.clock;
  }

  get hasWindows(): boolean {
    return this.schedule.remotes === 'window';
  }

  get cursors() {
    return this.keeper.cursors('b');
  }

  nowMs(): number {
    return this.clock.nowMs;
  }

  delayMs(): number {
    return 1 + Math.floor(this.random() * this.schedule.delayMs);
  }

  diesBefore(): boolean {
    return false;
  }

  trace(line: () => string): void {
    this.settings.onTrace?.(`${this.nowMs() % 1_000_000} ${line()}`);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.trace(() => what);
  }

  /** Counts a known fault, once for each world. */
  met(fault: KnownFault): void {
    if (!this.counts.has(KNOWN_FAULTS[fault])) this.count(KNOWN_FAULTS[fault]);
  }

  broken(message: string): void {
    this.timeline.fail(new BrokenInvariant(message));
  }

  /** Starts processes until the configured number runs. */
  begin(): void {
    const { processes, remotes: dedup, failStop } = this.schedule;
    const { maxReplicaLagMs = 0 } = this.settings;
    const [a, b] = this.topics;
    while (this.workers.length < processes) {
      const process = new Process(this, ++this.processes);
      const claim = (segmentId: number, signal: AbortSignal) => this.claims.claim(process, segmentId, signal);
      const replicator = createReplicator(
        {
          source: { ...delayedSource(process, a.source('b')), ...(processes > 1 && { claim }) },
          remote: delayedRemote(process, b.remote('a', { dedup, failStop })),
          cursors: delayedCursors(process, this.judge.cursorsOf(process.name)),
          clock: process.clock,
          random: { next: this.random },
        },
        { ...OPTIONS, ...PERIODS, chunkExpiryMs: CHUNK_EXPIRY_MS, maxReplicaLagMs, codecs: this.codecs },
      );
      this.workers.push({ process, replicator });
      void this.watch(process, replicator);
      replicator.start();
    }
  }

  private async watch(process: Process, replicator: Replicator): Promise<void> {
    for await (const event of replicator) {
      if (!process.isAlive) return;
      this.trace(
        () => `${process.name}: ${event.type} ${event.segmentId} ${'error' in event ? messageOf(event.error) : ''}`,
      );
      this.judge.heard(process.name, event);
      if (event.type === 'wentBack') this.recoveryPoint.reportedRestore(process);
      // The first write of a process that has just died can arrive late, and fence a sole successor. An operator restarts that one.
      const isTakenOver = event.type === 'stoppedBy' && event.reason === 'fenced' && this.schedule.processes === 1;
      if (!isTakenOver || this.nowMs() - this.crashedAtMs > LATE_WRITE_MS) continue;
      this.crash();
      this.begin();
    }
  }

  /** Kills the process that `pick` selects, or all. */
  crash(pick?: number): void {
    this.count('crash');
    this.crashedAtMs = this.nowMs();
    const { workers } = this;
    const dying = pick === undefined ? workers.splice(0) : workers.splice(pick % workers.length, 1);
    for (const { process } of dying) process.die();
  }

  /** A remote that is read back counts as a new topic if it shares no segment with its last layout. A supervisor then starts anew. */
  replaceStopped(): void {
    if (this.schedule.remotes === 'window' || !this.workers.some((one) => one.replicator.status().recreatedOn)) return;
    this.crash();
    this.begin();
  }

  /** Writes one message, or a batch with all keys of a segment. */
  write(pick: number, isBatch: boolean): void {
    const [a] = this.topics;
    const segmentOf = (key: string) => a.route(segmentHash(hashKey(key))).segmentId;
    const key = KEYS[pick % KEYS.length] as string;
    const keys = isBatch ? KEYS.filter((other) => segmentOf(other) === segmentOf(key)) : [key];
    const messages = keys.map((partitionKey) => ({
      partitionKey,
      payload: payloadOf(this.judge.newMessage(partitionKey)),
    }));
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: this.nowMs(), partitionKey: keys[0] as string };
    const [only] = messages;
    const buffers =
      isBatch || only === undefined
        ? encodeBatch(messages.map(batchMessage), { outer, compression: 'none', codecs: this.codecs })
        : encodeMessage(only.payload, { outer });
    const position = a.append(segmentOf(key), buffers);
    this.trace(() => `a/${segmentOf(key)} writes ${position === 'sealed' ? position : position.entryId}`);
  }

  /** Writes the next chunk of a producer. If its segment is sealed meanwhile, the other chunks go to a child. */
  writeChunk(producer: number, pick: number): void {
    const [a] = this.topics;
    const { chunked } = this.judge;
    const message = chunked.openBy(producer, KEYS[pick % KEYS.length] as string, pick % 5 === 0 ? 3 : 2, this.nowMs());
    const number = this.judge.newMessage(message.key);
    const chunk = chunked.add(producer, message, number, this.nowMs());
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: this.nowMs(), partitionKey: message.key, chunk };
    const { segmentId } = a.route(segmentHash(hashKey(message.key)));
    a.append(segmentId, encodeMessage(payloadOf(number), { outer }));
    this.count('wrote chunk');
    this.trace(() => `a/${segmentId} has chunk ${chunk.chunkId} of ${chunk.uuid} as message ${number}`);
  }

  /** Writes one message for each key. */
  writeAll(): void {
    for (const pick of KEYS.keys()) this.write(pick, false);
  }

  /** Splits a segment, or merges two. */
  reshape(topic: MemoryTopic, pick: number): void {
    topic.change((layout) => {
      const { active } = layout;
      const [left, right] = active.slice(pick % active.length);
      const options = { nowMs: this.nowMs() };
      if (left === undefined) return layout;
      const merges = right !== undefined && (pick % 2 === 0 || active.length >= MAX_SEGMENTS);
      if (!merges && active.length >= MAX_SEGMENTS) return layout;
      this.count(`${merges ? 'merge' : 'split'} on ${topic.cluster}`);
      if (merges && topic === this.topics[1]) this.judge.facts.remoteMerged();
      return merges
        ? mergeSegments(layout, left.segmentId, right.segmentId, options)
        : splitSegment(layout, left.segmentId, options);
    });
  }

  /** Lets the source delete the entries that the replicator has acknowledged. */
  trim(): void {
    const [a] = this.topics;
    for (const segmentId of a.layout.segments.keys()) {
      const entries = [...a.entries(segmentId)];
      const last = entries.at(-1);
      if (last !== undefined) this.judge.trimmed(segmentId, entries.slice(0, a.trim(segmentId, last.position)));
    }
  }

  /** Lets the source delete the sealed segments that are drained and acknowledged. */
  prune(): void {
    const [a] = this.topics;
    for (const id of a.layout.segments.keys()) {
      const answers = this.workers.map(({ replicator }) => replicator.hasDrained(id));
      const segment = a.layout.segments.get(id);
      if (segment === undefined || !canPrune(segment, answers) || a.backlog(id, 'b') > 0) continue;
      this.count('prune');
      this.judge.trimmed(id, a.entries(id));
      a.change((layout) => pruneSegment(layout, id));
    }
  }

  /** Lets the remote delete its sealed segments, unless the pin keeps them. */
  async pruneRemote(): Promise<void> {
    const [, b] = this.topics;
    const { pin } = b.remote('a', { dedup: this.schedule.remotes });
    for (const { segmentId, state } of b.layout.segments.values()) {
      if (state !== 'sealed' || !hasReached(await pin?.position(segmentId), await pin?.end(segmentId))) continue;
      this.count('prune on b');
      this.judge.prunedOnRemote(segmentId);
      b.change((layout) => pruneSegment(layout, segmentId));
    }
  }

  async backUp(topic: MemoryTopic): Promise<void> {
    const saved = topic === this.keeper ? await this.cursors.load() : undefined;
    const [undo, undoJudge] = [topic.backUp(), this.judge.backedUp(topic, saved)];
    this.count(`backup of ${topic.cluster}`);
    this.backups.set(topic, (records) => {
      undoJudge(records);
      undo();
    });
  }

  async restore(topic: MemoryTopic): Promise<void> {
    const undo = this.backups.get(topic);
    if (undo === undefined || !this.judge.isSeparate()) return;
    this.count(`restore of ${topic.cluster}`);
    this.backups.delete(topic);
    undo(await this.cursors.load());
    this.recoveryPoint.restored(topic === this.topics[0] ? 'source' : 'remote');
    if (topic !== this.keeper || topic === this.topics[0]) return;
    void this.cursors.load().then((records) => this.judge.cursorsRestored(records));
  }
}
