/**
 * Runs two auditors beside a replicator while segments split, merge, are trimmed and pruned, calls are slow or fail, and processes
 * crash or take over. The seed decides whether the clusters delete entries, and whether copies are damaged.
 */
import { mergeSegments, parseEntry, pruneSegment, type Segment, splitSegment } from 'isthmus/core';
import { expect } from 'vitest';
import { entryKey } from '../../../../src/modules/entry/index.js';
import { sharedAbortController } from '../../../../src/platform/index.js';
import type { MemoryTopic } from '../../../../src/supervisor/adapters/memory/index.js';
import {
  type AuditProgress,
  hasDifferences,
  parseAuditProgress,
} from '../../../../src/supervisor/core/comparison/index.js';
import type { AuditedTopic, AuditPorts } from '../../../../src/supervisor/ports/index.js';
import { Auditor } from '../../../../src/supervisor/runtime/audit/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { Stage, type Stored } from '../../../supervisor/runtime/audit/stage.js';
import { codecs } from '../../../support/codecs.js';

const SETTINGS = { intervalMs: 2_000, bytesPerSecond: 20_000, ttlMs: 0 };
const STEPS = 100;
const NEVER = sharedAbortController().signal;

export async function simulateAudit(seed: number): Promise<AuditProgress> {
  const world = new World(seed);
  await world.begin();
  for (let step = 0; step < STEPS; step++) {
    await world.step();
    await world.checkStatus();
  }
  return world.end();
}

class World {
  private readonly random: () => number;
  private readonly stage: Stage;
  private readonly deletes: boolean;
  private readonly damages: boolean;
  private readonly auditors: Auditor[] = [];
  /** The auditors that believe that they are responsible. After a takeover, both do for a while. */
  private responsible = [0];
  private isFaulty = false;
  private beganMs = 0;
  private written = 0;
  /** When the source stored the entries that no auditor has read, by position. */
  private readonly unread = new Map<string, number>();
  private readonly damage = { missing: 0, changed: 0, extra: 0 };
  /** When the source stored the messages that were removed or changed. */
  private readonly damagedAtMs: number[] = [];
  /** The source entries that must not be damaged: an auditor has read their copies, or they are damaged already. */
  private readonly touched = new Set<string>();
  private readonly damaged = new Set<string>();

  constructor(private readonly seed: number) {
    this.random = seededRandom(seed);
    [this.deletes, this.damages] = [(seed & 1) > 0, (seed & 2) > 0];
    const segments = [1 + this.below(2), 1 + this.below(3)] as const;
    this.stage = new Stage({
      segments,
      dedup: seed & 4 ? 'readBack' : 'window',
      isVague: this.deletes && (seed & 8) > 0,
    });
  }

  /** The audit begins while the topic has a backlog, which it must neither compare nor report. */
  async begin(): Promise<void> {
    this.stage.writeMany(5);
    for (const id of [0, 1]) this.restartAuditor(id);
    while ((await this.progress()) === undefined) await this.stage.advance(500);
    this.beganMs = this.stage.clock.now();
    await this.stage.advance(1);
    this.stage.start();
    this.isFaulty = true;
  }

  async step(): Promise<void> {
    const { stage } = this;
    for (let entries = this.below(4); entries > 0; entries--) this.write();
    await stage.advance(1 + this.below(600));
    const topic = this.pick([stage.a, stage.b]);
    const dice = this.below(100);
    if (dice < 12) this.changeLayout(topic);
    else if (dice < 35) this.deleteOld(topic);
    else if (dice < 42) this.damageCopy();
    else if (dice < 47) this.restartAuditor(this.below(2));
    else if (dice < 53) this.responsible = this.pick([[0], [1], [0, 1]]);
    else if (dice < 57) await stage.stop(this.pick(['crash', undefined] as const));
    else if (dice < 80 && stage.replicator === undefined) stage.start();
  }

  /** No auditor reports more than was damaged, and "verified" is never said of a time with an unread entry or an unreported damage. */
  async checkStatus(): Promise<void> {
    const { sinceMs, upToMs, differences } = (await this.progress()) as AuditProgress;
    const { missing = 0, changed = 0, extra = 0, outOfOrder = 0, unexamined = 0 } = differences ?? {};
    const isFalse = missing > this.damage.missing || changed > this.damage.changed || extra > this.damage.extra;
    if (isFalse || outOfOrder > 0 || unexamined > this.damaged.size) this.fail('a false alarm', differences);
    const isVerified = (atMs: number) => sinceMs < atMs && atMs < upToMs;
    const unread = [...this.unread].find(([, atMs]) => isVerified(atMs));
    if (unread !== undefined) this.fail('a verified entry that was never read', unread);
    const overdue = this.damagedAtMs.filter(isVerified).length;
    if (overdue > missing + changed + unexamined) this.fail('a damage that is not reported', differences);
  }

  /** The audit catches up. If nothing was deleted, it has compared each message once, and has found each damage once. */
  async end(): Promise<AuditProgress> {
    const { stage } = this;
    this.isFaulty = false;
    if (stage.replicator === undefined) stage.start();
    const endMs = stage.clock.now();
    let progress = (await this.progress()) as AuditProgress;
    while (progress.upToMs <= endMs) {
      if (stage.clock.now() > endMs + 300_000) this.fail('an audit that stands still', this.auditors[0]?.state());
      await stage.advance(1_000);
      progress = (await this.progress()) as AuditProgress;
    }
    await this.checkStatus();
    for (const auditor of this.auditors) auditor.stop();
    const verified = await stage.verify();
    if (!this.damages && hasDifferences(verified)) this.fail('a false alarm of verify', verified.events);
    if (!this.deletes) {
      const { missing = 0, changed = 0, extra = 0 } = progress.differences ?? {};
      const { seed, written, damage } = this;
      expect({ seed, ...progress, missing, changed, extra }).toMatchObject({
        seed,
        compared: written,
        notCompared: 0,
        ...damage,
      });
      expect({ seed, ...verified }).toMatchObject({ seed, compared: written + 5, notCompared: [], ...damage });
    }
    await stage.stop();
    return progress;
  }

  private write(): void {
    const picks = Array.from({ length: this.pick([1, 1, 2, 6]) }, () => this.below(30));
    const position = this.stage.write(picks, this.pick(this.stage.a.layout.active));
    this.unread.set(entryKey(position), this.stage.clock.now());
    this.written += picks.length;
  }

  private changeLayout(topic: MemoryTopic): void {
    const nowMs = this.stage.clock.now();
    const { active } = topic.layout;
    const at = this.below(active.length);
    const [{ segmentId }, next] = [active[at] as Segment, active[at + 1]];
    if (next !== undefined && this.below(2) === 0)
      topic.change((layout) => mergeSegments(layout, segmentId, next.segmentId, { nowMs }));
    else if (active.length < 4) topic.change((layout) => splitSegment(layout, segmentId, { nowMs }));
  }

  private deleteOld(topic: MemoryTopic): void {
    if (!this.deletes) return;
    const { stage } = this;
    const { segmentId, state, parentIds } = this.pick([...topic.layout.segments.values()]);
    stage.trim(topic, segmentId, 1 + this.below(30));
    const isDrained = topic === stage.b || stage.replicator?.hasDrained(segmentId) === true;
    const isFree = state === 'sealed' && parentIds.length === 0 && topic.entries(segmentId).length === 0;
    if (isFree && isDrained) topic.change((layout) => pruneSegment(layout, segmentId));
  }

  private damageCopy(): void {
    const { stage, damage } = this;
    // A duplicate whose first copy is deleted looks like the oldest copy, and the deleted ones after that look missing.
    const kind = this.pick(
      this.deletes ? (['missing', 'changed'] as const) : (['missing', 'changed', 'extra'] as const),
    );
    const spared = kind === 'extra' ? this.damaged : this.touched;
    const copies = stage.copies().filter(({ bytes }) => {
      const { numMessagesInBatch, publishTimeMs, sourcePosition = '' } = parseEntry(bytes).metadata;
      const [ledgerId, entryId] = sourcePosition.split(':').map(Number) as [number, number];
      // After a crash, the replicator would send a removed copy again unless it has stored a later cursor.
      const isSettled = !stage.a.layout.segments.has(ledgerId) || this.isAcknowledged(ledgerId, entryId);
      return (
        numMessagesInBatch === undefined && publishTimeMs > this.beganMs && isSettled && !spared.has(sourcePosition)
      );
    });
    if (!this.damages || copies.length === 0) return;
    const copy: Stored = this.pick(copies);
    if (kind === 'extra' && !stage.double(copy)) return;
    const { sourcePosition = '', publishTimeMs } = parseEntry(copy.bytes).metadata;
    for (const set of [this.touched, this.damaged]) set.add(sourcePosition);
    damage[kind]++;
    if (kind === 'extra') return;
    this.damagedAtMs.push(publishTimeMs);
    if (kind === 'missing') stage.remove(copy);
    else stage.change(copy);
  }

  private isAcknowledged(segmentId: number, entryId: number): boolean {
    const { a } = this.stage;
    return entryId <= Number(a.entries(segmentId).at(-1)?.position.entryId ?? entryId) - a.backlog(segmentId, 'b');
  }

  private restartAuditor(id: number): void {
    this.auditors[id]?.stop();
    const options = {
      ...{ clock: this.stage.clock, random: { next: this.random }, maxEntries: this.pick([8, 1_000]) },
      ...{ ports: async () => this.faultyPorts(), codecs: async () => codecs },
      isResponsible: () => this.responsible.includes(id),
    };
    this.auditors[id] = new Auditor(options, SETTINGS);
  }

  private faultyPorts(): AuditPorts {
    const { source, destination, cursors, store } = this.stage.ports();
    return {
      source: this.faultyTopic(source),
      destination: this.faultyTopic(destination),
      cursors: { load: () => this.call(cursors.load) },
      store: { load: store.load, save: (progress) => store.save(progress).then(() => this.disturb()) },
    };
  }

  private faultyTopic(topic: AuditedTopic): AuditedTopic {
    const world = this;
    return {
      cluster: topic.cluster,
      layout: () => this.call(topic.layout),
      end: (segment) => this.call(() => topic.end(segment)),
      deletedUpTo: (segment) => this.call(() => topic.deletedUpTo(segment)),
      // Each page has one entry that is looked up when it is due, so that a reader skips what is deleted ahead of it.
      async *read(segment, { after, through }, signal) {
        for (let at = after; ;) {
          await world.disturb();
          const pages = topic.read(segment, { after: at, through }, signal)[Symbol.asyncIterator]();
          const entry = (await pages.next()).value?.[0];
          if (entry === undefined) return;
          world.touched.add(parseEntry(entry.bytes).metadata.sourcePosition ?? '');
          if (topic.cluster === 'a') world.unread.delete(entryKey(entry.position));
          at = entry.position;
          yield [entry];
        }
      },
    };
  }

  private async call<T>(call: () => Promise<T>): Promise<T> {
    await this.disturb();
    const result = await call();
    await this.disturb();
    return result;
  }

  private async disturb(): Promise<void> {
    const dice = this.isFaulty ? this.below(100) : 100;
    if (dice < 1) throw new Error('the connection was lost');
    if (dice < 8) await this.stage.clock.sleep(this.below(500), NEVER);
  }

  private async progress(): Promise<AuditProgress | undefined> {
    const value = await this.stage.a.auditStore('b').load();
    return value === undefined ? undefined : parseAuditProgress(value);
  }

  private fail(what: string, found: unknown): never {
    const text = JSON.stringify({ found, damage: this.damage }, (_, value) =>
      typeof value === 'bigint' ? `${value}` : value,
    );
    throw new Error(`seed ${this.seed} has ${what}: ${text}`);
  }

  private below(limit: number): number {
    return Math.floor(this.random() * limit);
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)] as T;
  }
}
