/** Judges a course by what the producers have written and the stores have taken. It reads no record of the replication. */
import { formatSourcePosition } from '../../../../src/modules/entry/index.js';
import type { BlockedBatch, ClusterReport } from '../../../../src/replication/index.js';
import type { Host, Listener } from './host.js';
import { complaintsOfCopies } from './judge-copies.js';
import { Drops } from './judge-drops.js';
import { Reports } from './judge-reports.js';
import { Statuses } from './judge-status.js';
import { Waits } from './judge-waits.js';
import type { Rule } from './rule.js';
import { INJECTED, POISON, type Site, textOf, type Written } from './site.js';
import type { World } from './world.js';

/** The lag of idle topics is the time since their last poll. */
const IDLE_LAG_MS = 10_000;
/** One node stores a new sender in the record of the cluster, and the other node reads that record every 5 s. */
const OTHER_NODE_MS = 7_000;

export class Judge implements Listener {
  readonly complaints = new Set<string>();
  readonly counts = new Map<string, number>();
  /** Each write by its number, also if a failover has undone it. */
  readonly written: Written[] = [];
  readonly waits: Waits;
  readonly drops: Drops;
  readonly #reports: Reports;
  readonly #statuses: Statuses;

  constructor(private readonly world: World) {
    this.waits = new Waits(world);
    this.drops = new Drops(world);
    this.#reports = new Reports(world);
    this.#statuses = new Statuses(world);
  }

  get nextNumber(): number {
    return this.written.length;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  complain(complaint: string): void {
    if (!this.complaints.has(complaint)) this.world.tell(`COMPLAINT: ${complaint}`);
    this.complaints.add(complaint);
  }

  takeWrite(write: Written): void {
    this.drops.takeWrite(write);
    this.written.push(write);
    this.count('writes');
  }

  takeReport(host: Host, report: ClusterReport): void {
    this.world.tell(`${host.site.label} reports ${report.code} for segment ${report.segmentId}: ${report.message}`);
    this.count(`reports ${report.code}`);
    if (!this.#reports.take(host, report)) {
      this.complain(`a false report ${report.code}: ${host.site.label}: ${report.message}`);
    }
  }

  takeCrash({ site }: Host): void {
    this.drops.takeCrash(site);
  }

  takeSkip(host: Host, batch: BlockedBatch): void {
    const { site } = host;
    const { peer, topic, segmentId, position } = batch;
    // A position can return after a failover.
    const poisoned = this.written.filter((write) => {
      const isInTopic = write.topic.name === topic.name && write.topic.generation === topic.generation;
      const isThere = isInTopic && write.segmentId === segmentId && formatSourcePosition(write.position) === position;
      return isThere && write.origin === site && write.messages.join().includes(POISON);
    });
    this.count('skips');
    for (const write of poisoned) write.skippedFor.add(this.siteOf(peer));
    if (this.drops.takeSkip(site, batch) || poisoned.length > 0 || host.hasNewStartFor(peer)) return;
    this.complain(`a harmless batch is named as blocked: ${site.label}, ${topic.name}, ${position}`);
  }

  /** The host has deleted this batch, as the replication has allowed at that time. */
  takeRelease({ memberships, nodes, site }: Host, write: Written, askedAtMs: number): void {
    for (const { peer, forgottenSinceMs = Infinity } of memberships) {
      if (peer.hasEverHad(write)) continue;
      const knownAtMs = nodes ? Math.max(forgottenSinceMs, site.troubledUntilMs) + OTHER_NODE_MS : forgottenSinceMs;
      if (this.world.isOn('holds') && knownAtMs <= askedAtMs && !write.origin.hasLostCopyAt(write)) {
        this.complain(`a batch is released that a forgotten peer needs: ${textOf(write, peer)}`);
      }
      if (this.drops.isReported(write, peer) && this.isOwed(write, peer)) {
        this.complain(`a dropped batch is released: ${textOf(write, peer)}`);
      }
    }
  }

  /** An operation may be refused, or fail with the store. */
  takeFailedCall({ site }: Host, error: Error & { code?: string }): void {
    if (error.code === 'invalidOperation' || error.message.includes(INJECTED)) return;
    this.complain(`an operation has failed: ${site.name}: ${error.stack}`);
  }

  siteOf(name: string | undefined): Site {
    const host = this.world.hosts.find(({ site }) => site.name === name);
    if (host === undefined) throw new Error(`there is no cluster ${name}`);
    return host.site;
  }

  ruleOf(source: Site, peer: Site): Rule | undefined {
    const { hosts, clone } = this.world;
    return [...hosts, clone].find((host) => host?.site === source)?.ruleFor(peer);
  }

  /** True if the peer must get this batch. A report excuses only the loss of a batch that the host has deleted too early. */
  isOwed(write: Written, peer: Site): boolean {
    const { origin, topic, duties, skippedFor, isUndone, isDeletedEarly } = write;
    if (isUndone || duties.get(peer) !== 'required' || skippedFor.has(peer) || !origin.hasTopic(topic)) return false;
    if (this.ruleOf(origin, peer)?.waives(write)) return false;
    if (this.drops.isAtRisk(write) && !(this.world.isOn('drops') && this.drops.isReported(write, peer))) return false;
    if (origin.isClone && this.#canBeStuck(write)) return false;
    return !(isDeletedEarly && this.#reports.namesLoss(write, peer));
  }

  judgeStatus(): void {
    for (const host of this.world.senders) this.#statuses.judge(host);
  }

  /** What must end when the faults have ended. */
  unfinished(): string[] {
    const { hosts, senders, topics } = this.world;
    const lost = senders.flatMap((host) => this.missing(host));
    return [
      ...lost.map(({ write, peer }) => `a batch is lost: ${textOf(write, peer)}`),
      ...hosts.flatMap((host) => this.#unfinishedIn(host)),
      ...topics.flatMap((name) => this.#differencesIn(name)),
      ...this.waits.pending.map((wait) => `a wait has not ended: ${wait}`),
    ];
  }

  judgeEnd(): void {
    const ofCopies = this.world.hosts.flatMap(({ site }) =>
      complaintsOfCopies(site, this.written, (write) => this.#reports.namesLoss(write, site)),
    );
    for (const complaint of [...ofCopies, ...this.unfinished()]) this.complain(complaint);
  }

  missing({ site, memberships }: Host): { write: Written; peer: Site }[] {
    return memberships.flatMap(({ peer }) => {
      const writes = site.writes.filter((write) => !peer.hasCopyOf(write) && this.isOwed(write, peer));
      return writes.map((write) => ({ write, peer }));
    });
  }

  /** Such a problem outlasts its cause, and a course. */
  isOfPast(site: Site, problem: string): boolean {
    if (problem.startsWith('The store of this cluster was restored')) return this.#reports.canSeemRestored(site);
    if (problem.startsWith('Two stores send as')) return this.world.clone !== undefined;
    return problem.startsWith('Batches were deleted') && this.#reports.hasLoss(site);
  }

  /** The operator repeats no deletion and no skip on a clone. */
  #canBeStuck({ origin, topic }: Written): boolean {
    if (this.world.deleted.has(topic.name)) return true;
    if (origin.writes.some((write) => write.topic.name === topic.name && this.drops.isAtRisk(write))) return true;
    return origin.store.batches(topic.name).some(({ data, isCopy }) => !isCopy && data.includes(POISON));
  }

  #unfinishedIn({ site, replication, memberships }: Host): string[] {
    const { problems, peers } = replication?.status() ?? { problems: ['it does not run'], peers: [] };
    const count = this.world.topics.filter((name) => site.idOf(name) !== undefined).length;
    const behind = memberships.filter(({ peer, state }) => {
      const status = peers.find((one) => one.peer === peer.name);
      return (
        state !== 'in' || status?.lagMs === undefined || status.lagMs > IDLE_LAG_MS || status.topics.caughtUp !== count
      );
    });
    return [
      ...problems
        .filter((problem) => !this.isOfPast(site, problem))
        .map((problem) => `a problem stays: ${site.name}: ${problem}`),
      ...behind.map(({ peer }) => `a peer is not caught up: ${site.name} to ${peer.name}`),
    ];
  }

  #differencesIn(name: string): string[] {
    const sites = this.world.hosts.map(({ site }) => site);
    const generations = sites.map((site) => site.idOf(name)?.generation);
    if (new Set(generations).size > 1) return [`the generations differ: ${name}: ${generations}`];
    const shapes = sites.flatMap(({ store }) => {
      const cells = store.factsOf(name)?.layout?.active.map((one) => `${one.range.start}[${one.entryBucketSplits}]`);
      return cells === undefined ? [] : [cells.join(' ')];
    });
    return new Set(shapes).size > 1 ? [`the shapes differ: ${name}: ${shapes.join(' | ')}`] : [];
  }
}
