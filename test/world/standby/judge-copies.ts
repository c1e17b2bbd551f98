/** The judge of `verify`, the audit and `check`: they name each difference that they can see, and none that is not there. */
import type { SupervisorStatus } from '../../../src/index.js';
import type { Acknowledged } from '../broker/broker.js';
import type { Entry } from '../broker/disk.js';
import { BY_REPLICATOR, cursorName, isReplicator, remoteOf } from '../broker/replicator.js';
import type { Direction } from '../judges/record.js';
import type { Violation } from '../judges/violation.js';
import { NAMESPACE } from '../plan/mix.js';
import { countOf, historyOf, idOf, messagesOn, partitionsOf } from './disks.js';
import { isOfIsthmus } from './record.js';
import type { World } from './world.js';

interface Verdict extends Omit<Direction, 'topic'> {
  readonly result: 'equal' | 'different' | 'cannotTell';
  readonly compared: number;
  readonly missing: number;
  readonly changed: number;
  readonly extra: number;
  readonly outOfOrder: number;
}

const NOTICE_MS = 120_000;
/** A running audit has begun a complete comparison within this time, even if its source only receives copies. */
const COMPARED_MS = 150_000;

export const keyOf = ({ topic, from, to }: Direction) => `${topic} ${from} ${to}`;
const messagesIn = (entries: readonly Entry[]) => countOf(entries.map((entry) => ({ entry })));

/** 0 before the first comparison. */
function verifiedUpToMs(statuses: readonly SupervisorStatus[], direction: Direction): number {
  const own = statuses.flatMap(({ audits }) => audits).filter((audit) => keyOf(audit) === keyOf(direction));
  return Math.max(0, ...own.map((audit) => audit.verifiedUpToMs ?? 0));
}

function tally(ids: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}

export class CopyJudge {
  /** As `FROM TO PAYLOAD`: what was taken out of the backlog of a replicator. A copy may have been on its way, though. */
  private readonly dropped = new Set<string>();
  /** By direction: since when the audit has had its subscriptions. */
  private readonly subscribedAtMs = new Map<string, number>();
  /** By direction: since when the audit has stored its start, and keeps the messages on both clusters. */
  private readonly keptSinceMs = new Map<string, number>();
  /** The clusters on which a policy has taken messages from the audit, or the audit has given way to a quota. */
  private readonly unaudited = new Set<string>();
  private readonly reported = new Set<string>();
  /** By direction: the duplicates that the audit has counted without a problem. */
  private readonly counted = new Map<string, number>();

  constructor(private readonly world: World) {}

  onAcknowledged(cluster: string, { subscription, payloads: [id], by }: Acknowledged): void {
    if (isReplicator(subscription) && by !== BY_REPLICATOR)
      this.dropped.add(`${cluster} ${remoteOf(subscription)} ${id}`);
    if (subscription.startsWith('isthmus.audit') && !isOfIsthmus(by)) this.unaudited.add(cluster);
  }

  onExpired(cluster: string, subscription: string): void {
    if (subscription.startsWith('isthmus.audit')) this.unaudited.add(cluster);
  }

  /** Looks at the clusters before the command, and returns the judge of its results. */
  watchVerify(topic: string): (result: { readonly isGreen: boolean; readonly verdicts: readonly Verdict[] }) => void {
    const { world } = this;
    const directions = this.directions().filter((one) => one.topic === topic);
    const before = new Map(directions.map((one) => [keyOf(one), this.truthOf(one)]));
    const startMs = world.loop.nowMs;
    return ({ isGreen, verdicts }) => {
      const isCalm = world.calmAtMs <= startMs && world.flowsAtMs <= startMs;
      if (isCalm && verdicts.length !== directions.length)
        world.report('truth: silent loss', `verify shows ${verdicts.length} of ${directions.length} directions`);
      if (world.setbacks.some(({ atMs }) => atMs >= startMs)) return;
      const states = directions.map((one) => ({ ...one, earlier: before.get(keyOf(one)), now: this.truthOf(one) }));
      for (const { from, to, earlier, now } of states) {
        const lost = now.lost.find((entry) => earlier?.lost.includes(entry) && now.stored.has(idOf(entry)));
        if (lost === undefined || earlier?.looksOneWay || now.looksOneWay) continue;
        if (world.isOff(from, to)) world.count('verify:loss without a replicator');
        if (isGreen) world.report('truth: silent loss', `verify of ${topic} is green, but ${to} lacks ${idOf(lost)}`);
      }
      if (
        isCalm &&
        world.setbacks.length === 0 &&
        states.every(({ earlier, now }) => earlier?.isHealthy && now.isHealthy && earlier.copied.every(now.hasCopyOf))
      ) {
        world.count('verify:healthy');
        if (!isGreen)
          world.report('truth: false difference', `verify of the healthy ${topic} says ${JSON.stringify(verdicts)}`);
      }
      for (const verdict of verdicts) {
        const direction = { topic, from: verdict.from, to: verdict.to };
        world.count(`verify:${verdict.result}`);
        const earlier = before.get(keyOf(direction));
        if (earlier !== undefined) this.judgeVerdict(direction, verdict, earlier, isCalm);
      }
    };
  }

  judgeCheck(findings: readonly string[]): void {
    const { world } = this;
    for (const cluster of world.mix.clusters) {
      const isNamed = findings.some(
        (text) => text.includes(`${cluster} runs Pulsar`) && text.includes('lack the position'),
      );
      const sends = world.mix.clusters.some((to) => world.replicates(cluster, to));
      if (isNamed) world.count('check:names an old broker');
      if (isNamed ? !world.lacksPositions(cluster) : world.lacksPositions(cluster) && sends)
        world.report('truth: check', `about ${cluster} with ${world.broker(cluster).version}: ${findings.join('; ')}`);
    }
  }

  /** Call this once in a second. A first comparison that fails leaves its subscriptions, and the next one begins at the end again. */
  noteKept(statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    if (world.losses.mayEndAudits) {
      this.subscribedAtMs.clear();
      return this.keptSinceMs.clear();
    }
    for (const direction of world.mix.audit ? this.directions() : []) {
      const key = keyOf(direction);
      if (this.keptSinceMs.has(key) || !this.isKept(direction)) continue;
      const subscribedAtMs = this.subscribedAtMs.get(key) ?? world.loop.nowMs;
      this.subscribedAtMs.set(key, subscribedAtMs);
      const startedAtMs = verifiedUpToMs(statuses, direction);
      if (startedAtMs > 0) this.keptSinceMs.set(key, Math.max(subscribedAtMs, startedAtMs));
    }
  }

  /** Each audit of the file keeps the messages, and has compared lately and since the last typo. The other demands rely on that. */
  *restingAudits(statuses: readonly SupervisorStatus[]): Iterable<Violation> {
    const { world } = this;
    const sinceMs = Math.max(world.loop.nowMs - COMPARED_MS, world.losses.typoEndsAtMs);
    for (const direction of world.mix.audit ? this.directions() : []) {
      if (world.lacksPositions(direction.from)) continue;
      if (!this.isKept(direction) || verifiedUpToMs(statuses, direction) < sinceMs)
        yield { rule: 'progress: audit', text: `the audit of ${keyOf(direction)} does not run` };
    }
  }

  private isKept({ topic, from, to }: Direction): boolean {
    const keeps = (cluster: string, name: string) => {
      const partitions = partitionsOf(this.world.broker(cluster), topic);
      return (
        partitions.length > 0 && partitions.every(({ subscriptions }) => subscriptions.has(`isthmus.audit.${name}`))
      );
    };
    return keeps(from, `to-${to}`) && keeps(to, `from-${from}`);
  }

  lostIn(direction: Direction): Entry[] {
    return this.truthOf(direction).lost;
  }

  /** The lost messages that were published after the audit had begun. */
  lostUnderAudit(direction: Direction): Entry[] {
    const sinceMs = this.keptSinceMs.get(keyOf(direction)) ?? Number.POSITIVE_INFINITY;
    return this.lostIn(direction).filter(({ publishedAtMs }) => publishedAtMs > sinceMs);
  }

  /** True if no copy can be missing, and nothing has taken a message from the audit. */
  isUnharmed(direction: Direction): boolean {
    const isHit = (name: string) => this.unaudited.has(name) || this.wasSetBack(name);
    return ![direction.from, direction.to].some(isHit) && this.truthOf(direction).mayLack.length === 0;
  }

  judgeStatus(statuses: readonly SupervisorStatus[]): void {
    const { world } = this;
    this.noteKept(statuses);
    for (const direction of world.mix.audit ? this.directions() : []) {
      const { from, to } = direction;
      if (world.isOff(from, to)) this.judgeSwitchedOff(statuses, direction);
      this.judgeDuplicates(statuses, direction);
      const problem = this.problemOf(statuses, direction, 'copiesDiffer');
      if (problem === undefined || this.reported.has(keyOf(direction))) continue;
      this.reported.add(keyOf(direction));
      world.count(world.mix.audit === true ? 'audit:differs' : 'audit:differs by positions');
      const { mayLack, doubled } = this.truthOf(direction);
      if (mayLack.length + doubled.length === 0 && !this.wasSetBack(from) && !this.wasSetBack(to))
        world.report('truth: false difference', `the audit of ${keyOf(direction)} says: ${problem.cause}`);
    }
  }

  /** When all is calm, the audit has reported each difference among the messages that it has kept, and keeps only gaps. */
  *unsettled(statuses: readonly SupervisorStatus[]): Iterable<Violation> {
    const { world } = this;
    for (const direction of world.mix.audit ? this.directions() : []) {
      const { from, to } = direction;
      if (world.lacksPositions(from)) continue;
      const stalled = this.problemOf(statuses, direction, 'auditStalled');
      if (stalled !== undefined)
        yield { rule: 'progress: problem stays', text: `the audit of ${keyOf(direction)}: ${stalled.cause}` };
      const kept = this.keptWithoutGap(direction, this.problemOf(statuses, direction, 'copiesDiffer') !== undefined);
      if (kept !== undefined)
        yield { rule: 'progress: problem stays', text: `the audit of ${keyOf(direction)} keeps ${kept.id}` };
      // A setback takes the subscriptions of the audit.
      if ([from, to].some((name) => this.unaudited.has(name) || this.wasSetBack(name))) continue;
      const { lost, doubled, rulesDeletionOut } = this.truthOf(direction);
      const sinceMs = this.keptSinceMs.get(keyOf(direction)) ?? Number.POSITIVE_INFINITY;
      // As for `verify`, a loss that a deletion could explain need only be named as a doubt.
      const isNamed = (entry: Entry) =>
        lost.includes(entry) && !rulesDeletionOut(entry) && this.problemOf(statuses, direction, 'auditGaveWay');
      const audited = doubled.filter((entry) => entry.publishedAtMs > sinceMs);
      const uncounted = (this.counted.get(keyOf(direction)) ?? 0) < messagesIn(audited) ? audited : [];
      const unseen = [...lost, ...uncounted].find((entry) => entry.publishedAtMs > sinceMs && !isNamed(entry));
      if (unseen !== undefined && !this.reported.has(keyOf(direction)))
        yield {
          rule: 'truth: silent loss',
          text: `the audit of ${keyOf(direction)} says nothing about ${idOf(unseen)}`,
        };
    }
  }

  private judgeDuplicates(statuses: readonly SupervisorStatus[], direction: Direction): void {
    const key = keyOf(direction);
    const audits = statuses.flatMap((status) => status.audits).filter((one) => keyOf(one) === key);
    const count = Math.max(0, ...audits.map(({ duplicates = 0 }) => duplicates));
    if (count <= (this.counted.get(key) ?? 0)) return;
    this.counted.set(key, count);
    this.world.count('audit:counts duplicates');
    if (
      count > messagesIn(this.truthOf(direction).doubled) &&
      ![direction.from, direction.to].some((name) => this.wasSetBack(name))
    )
      this.world.report('truth: false difference', `the audit of ${key} counts ${count} duplicates`);
  }

  /** The first message that the audit keeps of a partition, unless it is in a reported gap. */
  private keptWithoutGap(direction: Direction, isReported: boolean) {
    const { topic, from, to } = direction;
    const all = messagesOn(this.world.broker(from), topic, `isthmus.audit.to-${to}`);
    const open = all.filter(({ isOpen }) => isOpen);
    const missing = new Set(isReported ? this.truthOf(direction).mayLack.map(idOf) : []);
    // A gap includes the copies from other clusters that lie between two of its messages.
    const isInGap = ({ partition, entry: { position } }: (typeof all)[number]) => {
      const own = all.filter((one) => one.partition === partition && !one.entry.origin);
      const around = [
        own.findLast(({ entry }) => entry.position <= position),
        own.find(({ entry }) => entry.position >= position),
      ];
      return around.every((one) => one !== undefined && missing.has(one.id));
    };
    return open.find((one, i) => one.partition !== open[i - 1]?.partition && !missing.has(one.id) && !isInGap(one));
  }

  /** An audit that was running does not end in silence when its replicator vanishes. */
  private judgeSwitchedOff(statuses: readonly SupervisorStatus[], direction: Direction): void {
    const { world } = this;
    const { atMs = 0 } = world.switchedOff ?? {};
    const wasRunning = (this.keptSinceMs.get(keyOf(direction)) ?? atMs) < atMs;
    const isUndisturbed = world.disturbances.every((one) => one.atMs === atMs || one.calmAtMs < atMs);
    if (!wasRunning || !isUndisturbed || world.loop.nowMs - atMs < NOTICE_MS) return;
    world.count('audit:without a replicator');
    if (!statuses.some(({ audits }) => audits.some((one) => keyOf(one) === keyOf(direction) && one.failure)))
      world.report('truth: silent loss', `the audit of ${keyOf(direction)} says nothing about its replicator`);
  }

  private judgeVerdict(
    direction: Direction,
    verdict: Verdict,
    earlier: ReturnType<CopyJudge['truthOf']>,
    isCalm: boolean,
  ): void {
    const { world } = this;
    const { from, to } = direction;
    const now = this.truthOf(direction);
    const says = `verify of ${keyOf(direction)} says ${JSON.stringify(verdict)}`;
    const lasting = (all: readonly Entry[], before: readonly Entry[]) =>
      all.filter((entry) => before.includes(entry) && now.stored.has(idOf(entry)));
    const [lost, doubled] = [lasting(now.lost, earlier.lost), lasting(now.storedTwice, earlier.storedTwice)];
    const [first] = [...lost, ...doubled];
    if (verdict.result === 'equal' && first !== undefined)
      world.report('truth: silent loss', `${says}, despite ${idOf(first)}`);
    // A restored source has new messages at the positions of copies, so the clusters do differ.
    if (this.wasSetBack(from)) return;
    // A destination that now retains all does lack the copies that it has deleted before, as after a truncation.
    const isGone = (entry: Entry) => (earlier.retainsAll || now.retainsAll) && !now.mayLack.includes(entry);
    const lacking = [...now.mayLack, ...now.deleted.filter(isGone)];
    const isTooMany = verdict.missing > messagesIn(lacking) || verdict.extra > messagesIn(now.doubled);
    if (isTooMany || verdict.changed > 0 || (verdict.outOfOrder > messagesIn(now.doubled) && !this.wasSetBack(to)))
      world.report('truth: false difference', says);
    if (!isCalm || world.lacksPositions(from) || this.wasSetBack(to)) return;
    const proven = lost.filter((entry) => [earlier, now].every((truth) => truth.rulesDeletionOut(entry)));
    const unproven = lost.filter((entry) => !proven.includes(entry));
    const comparable = now.hasAllCopies
      ? lasting(now.passed, earlier.passed).filter((entry) => !unproven.includes(entry))
      : [];
    const isTooFew = verdict.missing < messagesIn(proven) || verdict.extra < messagesIn(doubled);
    const hasNoReason = verdict.result === 'cannotTell' && comparable.length > 0 && unproven.length === 0;
    if (isTooFew || hasNoReason || verdict.compared < messagesIn(comparable))
      world.report('truth: too little compared', `${says}, although the clusters show more`);
  }

  /** The originals of a direction, by what has become of them. */
  private truthOf({ topic, from, to }: Direction) {
    const [source, destination] = [this.world.broker(from), this.world.broker(to)];
    const all = messagesOn(source, topic, cursorName(to));
    const pending = new Set(all.flatMap(({ id, isOpen }) => (isOpen && !this.world.isOff(from, to) ? id : [])));
    const originals = historyOf(source, topic).filter(
      ({ origin, replicateTo }) => !origin && replicateTo?.includes(to) !== false,
    );
    const ever = tally(historyOf(destination, topic).map(idOf));
    const now = tally(messagesOn(destination, topic, '').map(({ id }) => id));
    const copies = (ids: ReadonlyMap<string, number>, entry: Entry) => ids.get(idOf(entry)) ?? 0;
    const superfluous = (ids: ReadonlyMap<string, number>) =>
      originals.flatMap((entry) => Array<Entry>(Math.max(0, copies(ids, entry) - 1)).fill(entry));
    const passed = originals.filter((entry) => !pending.has(idOf(entry)));
    const hasAllCopies = !this.world.deleting.has(to);
    // A role that may only consume cannot read the retention.
    const isKnownToRetain = hasAllCopies && !this.world.mix.broker.hasTokens;
    const lost = passed.filter((entry) => copies(ever, entry) === 0);
    // A kill can set the cursor of the replicator back, to before a copy that a restore of the destination has taken.
    const mayLack = originals.filter(
      (entry) =>
        this.dropped.has(`${from} ${to} ${idOf(entry)}`) ||
        lost.includes(entry) ||
        this.world.setbacks.some(({ cluster, atMs }) => cluster === to && entry.publishedAtMs <= atMs),
    );
    const there = messagesOn(destination, topic, '');
    const hasCopy = there.some(({ entry }) => entry.origin === from);
    const isAudited = partitionsOf(source, topic).some(({ subscriptions }) =>
      subscriptions.has(`isthmus.audit.to-${to}`),
    );
    const isWhole = all.every(
      ({ entry, id }) => pending.has(id) || now.has(id) || entry.origin || entry.replicateTo?.includes(to) === false,
    );
    return {
      /** True if nothing on the clusters shows that a direction which is switched off has existed. */
      looksOneWay: this.world.isOff(from, to) && !hasCopy && !isAudited,
      /** True if the destination has one copy of each message that the source stores. */
      isHealthy: isWhole && mayLack.length + superfluous(ever).length === 0 && !this.world.lacksPositions(from),
      /** While a command runs, the destination can delete one of these copies, and then the source its original. */
      copied: all.flatMap(({ id, entry }) => (now.has(id) && !entry.origin ? id : [])),
      hasCopyOf: (id: string) => now.has(id),
      hasAllCopies,
      retainsAll: destination.disk.namespaces.get(NAMESPACE)?.retention?.retentionTimeInMinutes === -1,
      deleted: originals.filter((entry) => copies(ever, entry) > 0 && copies(now, entry) === 0),
      /** True if the destination retains all, or still has the copy of an earlier entry of the partition. */
      rulesDeletionOut(original: Entry): boolean {
        const { partition } = all.find(({ entry }) => entry === original) ?? {};
        const earlier = all.filter((one) => one.partition === partition && one.entry.position < original.position);
        return isKnownToRetain || earlier.some(({ entry, id }) => !entry.origin && now.has(id));
      },
      ...{ passed: source.isUp ? passed : [], lost: source.isUp ? lost : [], mayLack },
      ...{ doubled: superfluous(ever), storedTwice: superfluous(now), stored: new Set(all.map(({ id }) => id)) },
    };
  }

  directions(): Direction[] {
    const { mix } = this.world;
    const pairs = mix.clusters.flatMap((from) => mix.clusters.map((to) => ({ from, to })));
    return mix.topics.flatMap((topic) =>
      pairs.flatMap((one) => (this.world.replicates(one.from, one.to) ? { ...one, topic } : [])),
    );
  }

  private wasSetBack(name: string): boolean {
    return this.world.setbacks.some(({ cluster }) => cluster === name);
  }

  private problemOf(statuses: readonly SupervisorStatus[], { topic, from, to }: Direction, code: string) {
    const problems = statuses.flatMap((status) => status.problems);
    return problems.find(
      ({ place, ...one }) => one.code === code && place.topic === topic && place.from === from && place.to === to,
    );
  }
}
