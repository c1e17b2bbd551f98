/** Judges a course by what the producers have written and the stores have taken. It reads no record and no request of the replication. */
import { formatSourcePosition } from '../../../../src/modules/entry/index.js';
import type { BlockedBatch, ClusterReport } from '../../../../src/replication/index.js';
import type { Host, Listener } from './host.js';
import { complaintsOfCopies } from './judge-copies.js';
import { Reports } from './judge-reports.js';
import { Waits } from './judge-waits.js';
import { INJECTED, POISON, type Site, type Written } from './site.js';
import type { World } from './world.js';

/** The health may be good until the lag is a minute. A poll or a check needs some more seconds to find the missing batch. */
const HEALTHY_FOR_MS = 70_000;

export class Judge implements Listener {
  readonly complaints = new Set<string>();
  readonly counts = new Map<string, number>();
  /** Each write by its number, also if a failover has undone it. */
  readonly written: Written[] = [];
  readonly waits: Waits;
  readonly #reports: Reports;

  constructor(private readonly world: World) {
    this.waits = new Waits(world);
    this.#reports = new Reports(world);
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
    this.written.push(write);
    this.count('writes');
  }

  takeReport(host: Host, report: ClusterReport): void {
    this.world.tell(`${host.site.name} reports ${report.code} for segment ${report.segmentId}: ${report.message}`);
    this.count(`reports ${report.code}`);
    if (!this.#reports.take(host, report)) {
      this.complain(`a false report ${report.code}: ${host.site.name}: ${report.message}`);
    }
  }

  takeSkip({ site }: Host, { peer, topic, segmentId, position }: BlockedBatch): void {
    const write = this.written.find((one) => {
      const isInSegment = one.origin === site && one.topic.name === topic.name && one.segmentId === segmentId;
      return (
        isInSegment && one.topic.generation === topic.generation && formatSourcePosition(one.position) === position
      );
    });
    this.count('skips');
    if (write?.messages.some((message) => message.includes(POISON))) write.skippedFor.add(this.siteOf(peer));
    else this.complain(`a harmless batch is named as blocked: ${site.name}, ${topic.name}, ${position}`);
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

  /** True if the peer must get this batch. A report excuses only the loss of a batch that the host has deleted too early. */
  isOwed(write: Written, peer: Site): boolean {
    const { origin, topic, duties, skippedFor, isUndone, isDeletedEarly } = write;
    if (isUndone || duties.get(peer) !== 'required' || skippedFor.has(peer) || !origin.hasTopic(topic)) return false;
    return !(isDeletedEarly && this.#reports.namesLoss(write, peer));
  }

  judgeStatus(): void {
    const { nowMs } = this.world.time;
    for (const host of this.world.hosts) {
      const { site, replication, startedAtMs } = host;
      if (replication === undefined) continue;
      const { health, problems } = replication.status();
      // A past loss must not excuse a verdict that overlooks a missing batch.
      const isHealthy = health === 'healthy' || problems.every((problem) => this.#isOfPastLoss(site, problem));
      if (isHealthy) this.count('healthy moments');
      for (const { write, peer, joinedAtMs = 0 } of this.#missing(host)) {
        const failedOverAtMs = Math.max(site.failedOverAtMs ?? 0, peer.failedOverAtMs ?? 0);
        if (isHealthy && nowMs - Math.max(write.atMs, startedAtMs, joinedAtMs, failedOverAtMs) > HEALTHY_FOR_MS) {
          this.complain(`healthy while a batch is missing: ${textOf(write, peer)}`);
        }
        // Only a check can find what a failover has changed since the write.
        if (write.wokenIn !== replication || failedOverAtMs >= write.atMs) continue;
        const status = replication.topicStatus(write.topic.name);
        const state = status?.peers.find((one) => one.peer === peer.name)?.state;
        if (state === 'caughtUp' && status?.generation === write.topic.generation) {
          this.complain(`caught up while a batch is missing: ${textOf(write, peer)}`);
        }
      }
    }
  }

  /** What must end when the faults have ended. */
  unfinished(): string[] {
    const { hosts, topics } = this.world;
    const lost = hosts.flatMap((host) => this.#missing(host));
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

  #missing({ site, memberships }: Host) {
    return memberships.flatMap(({ peer, joinedAtMs }) => {
      const writes = site.writes.filter((write) => !peer.hasCopyOf(write) && this.isOwed(write, peer));
      return writes.map((write) => ({ write, peer, joinedAtMs }));
    });
  }

  #unfinishedIn({ site, replication, memberships }: Host): string[] {
    const { problems, peers } = replication?.status() ?? { problems: ['it does not run'], peers: [] };
    const count = this.world.topics.filter((name) => site.idOf(name) !== undefined).length;
    const behind = memberships.filter(({ peer, state }) => {
      const status = peers.find((one) => one.peer === peer.name);
      return state !== 'in' || status?.lagMs !== 0 || status.topics.caughtUp !== count;
    });
    return [
      ...problems
        .filter((problem) => !this.#isOfPastLoss(site, problem))
        .map((problem) => `a problem stays: ${site.name}: ${problem}`),
      ...behind.map(({ peer }) => `a peer is not caught up: ${site.name} to ${peer.name}`),
    ];
  }

  /** Such a problem outlasts a course. */
  #isOfPastLoss(site: Site, problem: string): boolean {
    if (problem.startsWith('The store of this cluster was restored')) return site.failedOverAtMs !== undefined;
    return problem.startsWith('Batches were deleted') && this.#reports.hasLoss(site);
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

export function textOf({ origin, topic, messages }: Written, peer: Site): string {
  return `${messages} in ${topic.name}, from ${origin.name} to ${peer.name}`;
}
