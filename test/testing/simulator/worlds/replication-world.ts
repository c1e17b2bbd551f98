/**
 * Simulates replication between several clusters: production replicators run in virtual time, and one seed decides all random
 * choices. Layouts change, connections break, answers are lost, and processes die between any two calls. The invariants of
 * replication are checked at every call and every stored entry.
 */

import type { Codec, Codecs } from '../../../../src/modules/entry/index.js';
import { IsthmusError } from '../../../../src/modules/errors.js';
import {
  canPrune,
  createLayout,
  type Layout,
  mergeSegments,
  pruneSegment,
  rebucketSegment,
  rolloverSegments,
  type Segment,
} from '../../../../src/modules/layout/index.js';
import { seededRandom } from '../../../../src/testing/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import { Timeline } from '../../../../src/testing/simulator/timeline.js';
import { type Repeat, Truth } from '../checks/truth.js';
import { isClassic, legacyLayout, migratedLayout } from '../cluster/classic-layouts.js';
import { endLedger, hasLedgers } from '../cluster/ledgers.js';
import { type EntryKind, LocalProducers } from '../cluster/producers.js';
import { isRecordOf, Topic } from '../cluster/topic.js';
import type { World } from '../link/direction.js';
import { SimulatedDirection } from '../link/link.js';
import { MoveRules } from '../moves/rules.js';
import type { SimulationSchedule, SimulationSettings } from './schedule.js';

export const MAX_CLUSTERS = 6;

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'];

const HOUR_MS = 3_600_000;

/** A no-op codec, so that simulations spend no CPU time on compression. */
const PLAIN: Codec = { provider: 'simulator', compress: (input) => input, decompress: (input) => input };

export abstract class ReplicationWorld implements World {
  readonly codecs: Codecs;
  readonly topics: readonly Topic[];
  readonly links: readonly SimulatedDirection[];
  readonly truth: Truth;
  readonly move: MoveRules | undefined;
  readonly counts = new Map<string, number>();
  private readonly producers: readonly LocalProducers[];
  private readonly draw: () => number;
  private processes = 0;
  private createdAtMs: number;

  constructor(
    readonly schedule: SimulationSchedule,
    readonly settings: SimulationSettings,
    readonly timeline = new Timeline(schedule.tellsTogether),
  ) {
    const { seed, segments, buckets, classic, directions, move } = schedule;
    this.codecs = { lz4: PLAIN, ...settings.codecs };
    this.draw = seededRandom(seed);
    this.createdAtMs = this.clock.nowMs;
    this.move = move && new MoveRules(move, segments, (what) => this.count(what));
    this.truth = new Truth({
      move: this.move,
      codecs: this.codecs,
      forbidsRepeat: (repeat) => this.linkOf(repeat).checks.forbidsRepeat(repeat),
      sourceRange: (cluster, segmentId) => this.topic(cluster)?.ranges.get(segmentId),
      count: (what) => this.count(what),
    });
    this.topics = segments.map((count, i) => {
      const { nowMs } = this.clock;
      const options = { segments: count, buckets: buckets[i] ?? 1, nowMs };
      const isLegacy = i === classic || [move?.from, move?.to][i] === 'classic';
      return new Topic(NAMES[i] as string, isLegacy ? legacyLayout(count, nowMs) : createLayout(options));
    });
    const sources = directions === 'all' ? this.topics : this.topics.slice(0, 1);
    this.links = sources.flatMap((source) =>
      this.othersOf(source).map((remote) => new SimulatedDirection(this, source, remote)),
    );
    this.producers = this.topics.map((topic) => {
      const remotes = this.othersOf(topic).map(({ cluster }) => cluster);
      return new LocalProducers(this, topic, remotes);
    });
    for (const link of this.links) link.begin();
  }

  /** Runs until all entries are replicated and no layout changes, then checks the final state. */
  abstract settle(): Promise<void>;

  get clock() {
    return this.timeline.clock;
  }

  calm(): void {
    for (const link of this.links) link.calm();
  }

  random(): number {
    return this.draw();
  }

  delayMs(): number {
    return 1 + Math.floor(this.draw() * this.schedule.delayMs);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  trace(line: () => string): void {
    this.settings.onTrace?.(`${this.clock.nowMs - START_MS} ${line()}`);
  }

  broken(message: string): void {
    this.timeline.fail(new BrokenInvariant(message));
  }

  nextProcessId(): number {
    return ++this.processes;
  }

  /** Lets a local producer of a cluster write an entry, if the layout has a segment for it now. */
  write(cluster: number, kind: EntryKind, pick: number): void {
    if (this.clock.nowMs < this.createdAtMs) return;
    const entry = this.producers[cluster % this.producers.length]?.write(kind, pick);
    if (entry === undefined) return;
    this.count(`wrote ${kind}`);
    this.trace(() => {
      const { position, segmentId } = entry;
      const messages = entry.messages.map(({ id, line }) => `${id}:${line}`).join(' ');
      return `${entry.cluster}/${segmentId} writes ${position.ledgerId}:${position.entryId} ${kind} ${messages}`;
    });
  }

  /** Lets a local producer write a message without a key to a segment. */
  writeTo(cluster: number, segment: Segment): void {
    this.producers[cluster]?.writeTo(segment);
  }

  /** Changes the layout of a cluster. Ignores invalid changes. */
  change(cluster: number, what: string, mutation: (layout: Layout, nowMs: number) => Layout): void {
    const topic = this.topicAt(cluster);
    let next: Layout;
    try {
      next = mutation(topic.layout, this.clock.nowMs);
    } catch (error) {
      if (error instanceof IsthmusError) return;
      throw error;
    }
    if (next === topic.layout) return;
    this.count(what);
    this.store(topic, next);
  }

  store(topic: Topic, next: Layout, creates = true): void {
    this.trace(() => `${topic.cluster}: ${describe(next)}`);
    for (const segment of topic.layout.active) {
      if (next.segments.get(segment.segmentId)?.state !== 'active') this.seal(topic, segment.segmentId);
    }
    topic.change(next, creates);
  }

  seal(topic: Topic, segmentId: number): void {
    const log = topic.logs.get(segmentId);
    if (log === undefined || log.sealed) return;
    log.seal();
    for (const _ of this.truth.incomplete(topic.cluster, segmentId)) this.count('sealedInMessage');
  }

  /** Seals an active segment at once, but updates the layout only after a delay, so that the layout is briefly stale. */
  sealEarly(cluster: number, pick: number): void {
    const topic = this.topicAt(cluster);
    const { segmentId } = topic.layout.active[pick % topic.layout.active.length] as Segment;
    if (topic.logs.get(segmentId)?.sealed !== false) return;
    this.count('sealedEarly');
    this.trace(() => `${topic.cluster}/${segmentId} is sealed`);
    this.seal(topic, segmentId);
    this.clock.schedule(5 + (pick % 50), () => {
      if (topic.layout.segments.get(segmentId)?.state !== 'active') return;
      if (isClassic(topic.layout)) return this.migrate(cluster, 2);
      this.change(cluster, 'rollover', (layout, nowMs) => rolloverSegments(layout, [segmentId], { nowMs }));
    });
  }

  /** Deletes the entries that no replicator has to read any more. */
  trim(cluster: number): void {
    const topic = this.topicAt(cluster);
    const [link] = this.outgoing(topic);
    for (const log of topic.logs.values()) {
      if (link !== undefined && hasLedgers(this.schedule)) {
        if (!log.sealed) endLedger(this, link, log);
        continue;
      }
      const places = [
        ...this.outgoing(topic).map(({ remote }) => topic.toward(remote.cluster).acknowledged.get(log.segmentId)),
        ...this.pinned(topic).map(({ source }) => topic.pin(source.cluster).get(log.segmentId)),
      ];
      const to = Math.min(...places.map((place) => log.indexAfter(place)));
      if (to <= log.trimmed || to === Number.POSITIVE_INFINITY) continue;
      this.count('trimmed');
      log.trimmed = to;
    }
  }

  /** Gives each segment of a cluster a single bucket, and prunes the sealed segments. */
  coarsen(cluster: number): void {
    this.change(cluster, 'coarsen', (layout, nowMs) => {
      if (isClassic(layout)) return layout;
      return layout.active.reduce((next, { segmentId, entryBucketSplits }) => {
        return entryBucketSplits.length === 0 ? next : rebucketSegment(next, segmentId, [], { nowMs });
      }, layout);
    });
    this.prune(cluster);
  }

  /** Merges the first two segments of a cluster, and prunes them if no replicator needs them. */
  mergeAndPrune(cluster: number): void {
    this.change(cluster, 'mergedInOutage', (layout, nowMs) => {
      const [left, right] = layout.active;
      if (left === undefined || right === undefined) return layout;
      return mergeSegments(layout, left.segmentId, right.segmentId, { nowMs });
    });
    const { size } = this.topicAt(cluster).layout.segments;
    this.prune(cluster);
    if (this.topicAt(cluster).layout.segments.size < size) this.count('prunedInOutage');
  }

  /** Prunes the sealed segments that all replicators have drained. */
  prune(cluster: number): void {
    const topic = this.topicAt(cluster);
    const outgoing = this.outgoing(topic);
    for (const segment of topic.layout.segments.values()) {
      const log = topic.logs.get(segment.segmentId);
      if (log === undefined) continue;
      const answers = outgoing.map(({ remote }) => {
        const record = topic.toward(remote.cluster).records.get(segment.segmentId);
        return record !== undefined && isRecordOf(segment, record) ? record.drained : undefined;
      });
      const isRead = this.pinned(topic).map(({ source }) => {
        return log.indexAfter(topic.pin(source.cluster).get(segment.segmentId)) >= log.entries.length;
      });
      // The constant `true` tells `canPrune` that no consumer subscription still needs the segment.
      if (!canPrune(segment, [true, ...answers, ...isRead])) continue;
      for (const link of outgoing) this.checkDelivered(link, segment.segmentId);
      this.change(cluster, 'prune', (layout) => pruneSegment(layout, segment.segmentId));
    }
  }

  /** Deletes the topics of some clusters and creates them again, or rebuilds the clusters. Their replicators start again. */
  recreate(clusters: readonly number[], how: 'recreated' | 'rebuilt' = 'recreated'): void {
    const topics = new Set(clusters.map((cluster) => this.topicAt(cluster)));
    const links = this.links.filter(({ source, remote }) => topics.has(source) || topics.has(remote));
    for (const link of links) {
      if (this.random() < 0.5) link.replaceAll();
      else link.outdate();
    }
    // Give each topic a later creation time than the one before, because replicators recognise a new topic by that time.
    this.createdAtMs = Math.max(this.createdAtMs, this.clock.nowMs) + 1;
    for (const topic of topics) {
      this.count(how);
      this.trace(() => `${topic.cluster} is ${how}`);
      this.truth.deleted(topic.cluster);
      const segments = 1 + Math.floor(this.random() * 2);
      const isRebuilt = how === 'rebuilt';
      // Sometimes backdate the recreated topic's creation time, to simulate a rebuilt cluster with a wrong clock.
      const nowMs = this.createdAtMs - (isRebuilt && this.random() < 0.5 ? HOUR_MS : 0);
      topic.recreate(createLayout({ segments, nowMs }), isRebuilt);
    }
    for (const { checks, losses } of links) {
      checks.recreated();
      losses.recreated();
    }
    for (const cluster of clusters) this.producers[cluster % this.producers.length]?.recreated();
  }

  /** Checks that all entries of a segment have arrived on the remote, except for those that the remote does not need. */
  checkDelivered(link: SimulatedDirection, segmentId: number): void {
    for (const entry of this.truth.inSegment(link.source.cluster, segmentId)) {
      const owed = link.checks.owes(entry);
      if (owed !== undefined) throw new BrokenInvariant(`loss: segment ${segmentId} of ${link.name}: ${owed}`);
    }
  }

  /** Replaces the partitions of a classic topic with range segments. */
  migrate(cluster: number, count: number): void {
    this.change(cluster, 'migrate', (layout, nowMs) =>
      isClassic(layout) ? migratedLayout(layout, count, nowMs) : layout,
    );
  }

  private othersOf(topic: Topic): Topic[] {
    return this.topics.filter((other) => other !== topic);
  }

  private outgoing(topic: Topic): SimulatedDirection[] {
    return this.links.filter(({ source }) => source === topic);
  }

  private pinned(topic: Topic): SimulatedDirection[] {
    return this.links.filter(({ source, remote, supports }) => {
      return remote === topic && supports.dedup === 'readBack' && !topic.released.has(source.cluster);
    });
  }

  topicAt(cluster: number): Topic {
    return this.topics[cluster % this.topics.length] as Topic;
  }

  private topic(cluster: string): Topic | undefined {
    return this.topics.find((topic) => topic.cluster === cluster);
  }

  private linkOf({ entry, remote }: Repeat): SimulatedDirection {
    const link = this.links.find((one) => one.source.cluster === entry.cluster && one.remote.cluster === remote);
    if (link === undefined) throw new Error(`no link from ${entry.cluster} to ${remote}`);
    return link;
  }
}

const START_MS = new Timeline(false).clock.nowMs;

function describe({ segments }: Layout): string {
  return [...segments.values()]
    .map(({ segmentId, range, state, entryBucketSplits }) => {
      const buckets = entryBucketSplits.map((start) => start.toString(16)).join(',');
      return `${segmentId}[${range.start.toString(16)}-${range.end.toString(16)}${state === 'sealed' ? ' sealed' : ''} /${buckets}]`;
    })
    .join(' ');
}
