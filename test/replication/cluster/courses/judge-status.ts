/** Compares each health, lag and state of a topic with the batches that the peers lack. */
import type { ClusterStatus } from '../../../../src/replication/index.js';
import type { Host } from './host.js';
import { type Site, textOf, type Written } from './site.js';
import type { World } from './world.js';

/** The health may be good until the lag is a minute. */
const FAR_BEHIND_MS = 60_000;
/** Two ticks of the replication's clock. */
const PRECISION_MS = 200;
/** A check needs some seconds to find the copies that a failover has removed. */
const CHECK_MS = 10_000;

export class Statuses {
  constructor(private readonly world: World) {}

  judge(host: Host): void {
    const { judge } = this.world;
    const { site, replication } = host;
    if (replication === undefined) return;
    const status = replication.status();
    // A past loss must not excuse a verdict that overlooks a missing batch.
    const isHealthy = status.health === 'healthy' || status.problems.every((one) => judge.isOfPast(site, one));
    if (isHealthy) {
      judge.count('healthy moments');
      this.#judgeForgotten(host);
    }
    for (const { write, peer } of judge.missing(host)) {
      if (!site.lists(write.topic.name)) continue;
      if (isHealthy) this.#judgeHealth(host, write, peer);
      this.#judgeLag(host, status, write, peer);
      this.#judgeState(host, write, peer);
    }
  }

  #judgeHealth(host: Host, write: Written, peer: Site): void {
    const { judge, time } = this.world;
    if (this.world.isOn('drops') && judge.drops.isReported(write, peer)) {
      judge.complain(`healthy while a dropped batch is not skipped: ${textOf(write, peer)}`);
    }
    const lostAtMs = Math.max(host.startedAtMs, peer.failedOverAtMs ?? 0, write.origin.failedOverAtMs ?? 0);
    const sinceMs = Math.max(ageCountsFromMs(host, write, peer), peer.hasEverHad(write) ? lostAtMs + CHECK_MS : 0);
    if (this.world.isOn('health') && time.nowMs - sinceMs > FAR_BEHIND_MS + PRECISION_MS) {
      judge.complain(`healthy while a batch is missing: ${textOf(write, peer)}`);
    }
  }

  #judgeForgotten({ site, memberships, startedAtMs }: Host): void {
    const { judge, time } = this.world;
    const oldest = site.writes.find((write) => site.keeps(write) && site.lists(write.topic.name));
    if (oldest === undefined || !this.world.isOn('holds')) return;
    for (const { peer, forgottenSinceMs = Infinity } of memberships) {
      const sinceMs = Math.max(forgottenSinceMs, site.shownAtMs(oldest), site.hasClockGoneBack ? startedAtMs : 0);
      if (time.nowMs - sinceMs <= FAR_BEHIND_MS + CHECK_MS) continue;
      judge.complain(`healthy while a peer is forgotten: ${site.label} receives from ${peer.name}`);
    }
  }

  /** No sender knows at once that a peer has lost a copy, or that the host has deleted a batch too early. */
  #judgeLag(host: Host, status: ClusterStatus, write: Written, peer: Site): void {
    const { judge, time } = this.world;
    if (!this.world.isOn('lag') || peer.hasEverHad(write) || write.isDeletedEarly) return;
    const ageMs = time.nowMs - ageCountsFromMs(host, write, peer);
    const lagOfPeer = status.peers.find((one) => one.peer === peer.name)?.lagMs;
    const lags = { peer: lagOfPeer, topic: statusOfTopic(host, write, peer)?.lagMs };
    for (const [subject, lagMs] of Object.entries(lags)) {
      if (lagMs === undefined) continue;
      judge.count('judged lags');
      if (lagMs >= ageMs - PRECISION_MS) continue;
      judge.complain(`the lag of a ${subject} is too low: ${textOf(write, peer)}: ${lagMs} ms after ${ageMs} ms`);
    }
  }

  #judgeState(host: Host, write: Written, peer: Site): void {
    // Only a check can find what a failover has changed since the write.
    const failedOverAtMs = Math.max(write.origin.failedOverAtMs ?? 0, peer.failedOverAtMs ?? 0);
    if (write.wokenIn !== host.replication || failedOverAtMs >= write.atMs) return;
    if (statusOfTopic(host, write, peer)?.state !== 'caughtUp') return;
    this.world.judge.complain(`caught up while a batch is missing: ${textOf(write, peer)}`);
  }
}

/** Only the stored time gives the age of a write from before a start, a join, an admission or a take-over. It is wrong once the clock has gone back. */
function ageCountsFromMs({ site, startedAtMs, memberships, nodes }: Host, write: Written, peer: Site): number {
  if (!site.hasClockGoneBack) return site.shownAtMs(write);
  const membership = memberships.find((one) => one.peer === peer);
  const joinedAtMs = Math.max(membership?.joinedAtMs ?? 0, membership?.rule.changedAtMs(write.topic.name) ?? 0);
  return Math.max(site.shownAtMs(write), startedAtMs, joinedAtMs, nodes?.takenAtMs(write.topic.name) ?? 0);
}

function statusOfTopic({ replication }: Host, { topic }: Written, peer: Site) {
  const status = replication?.topicStatus(topic.name);
  return status?.generation === topic.generation ? status.peers.find((one) => one.peer === peer.name) : undefined;
}
