/**
 * Judges the writes of a store without a life whose positions another history has used. A peer can take them for duplicates, and the sender
 * cannot always know that. Once it has reported them, they are owed like any write, until the operator skips them.
 */
import { isSameEntry, parseSourcePosition } from '../../../../src/modules/entry/index.js';
import type { BlockedBatch, ClusterReport } from '../../../../src/replication/index.js';
import { covers } from './judge-reports.js';
import { isUpTo, type Site, type Written } from './site.js';
import type { World } from './world.js';

/** A loop stores its progress within this time, if its store works. */
const SAVE_MS = 2_000;

export class Drops {
  /** Each write at risk, with the time at which a report has named it for a peer. */
  readonly #atRisk = new Map<Written, Map<Site, number>>();
  readonly #doubles = new Set<Written>();

  constructor(private readonly world: World) {}

  takeWrite(write: Written): void {
    const { origin, position, life } = write;
    if (life !== undefined) return;
    if (origin.hasLostCopyAt(write)) this.#takeRisk(write);
    for (const other of this.world.judge.written) {
      if (!areRivals(write, other)) continue;
      if (isSameEntry(position, other.position)) this.#doubles.add(write).add(other);
      if (isUpTo(position, other.position)) this.#takeRisk(write);
      if (isUpTo(other.position, position) && !other.isUndone) this.#takeRisk(other);
    }
  }

  /** Returns false if no position has returned in that topic. */
  takeReport(site: Site, report: ClusterReport): boolean {
    const peer = this.world.judge.siteOf(report.peer);
    const writes = this.#writesAtRisk(site, report.topic);
    for (const write of writes) if (covers(report, write)) this.#atRisk.get(write)?.set(peer, this.world.time.nowMs);
    return writes.length > 0 || this.#atRisk.keys().some((one) => site.descendsFrom(one) && covers(report, one));
  }

  /** Returns false if the entry cannot stand for dropped writes. */
  takeSkip(site: Site, { peer, topic, segmentId, position }: BlockedBatch): boolean {
    const writes = this.#writesAtRisk(site, topic.name).filter(
      (write) => write.segmentId === segmentId && isUpTo(write.position, parseSourcePosition(position)),
    );
    const to = this.world.judge.siteOf(peer);
    for (const write of writes) write.skippedFor.add(to);
    // The sender has not found the later writes in that hole yet. They get a report of their own.
    for (const write of this.#writesAtRisk(site, topic.name)) {
      if (write.segmentId === segmentId && !writes.includes(write)) this.#atRisk.get(write)?.delete(to);
    }
    return writes.length > 0;
  }

  /** Only the process knows of a drop whose record is not stored yet, or has been undone by a failover. */
  takeCrash(site: Site): void {
    const { nowMs } = this.world.time;
    const isUnstored = (atMs: number) => Math.max(atMs, site.troubledUntilMs) + SAVE_MS > nowMs;
    for (const [{ origin }, reports] of this.#atRisk) {
      if (origin !== site) continue;
      for (const [peer, atMs] of reports)
        if (isUnstored(atMs) || atMs <= (site.failedOverAtMs ?? -1)) reports.delete(peer);
    }
  }

  isAtRisk(write: Written): boolean {
    return this.#atRisk.has(write);
  }

  /** No read distinguishes a batch that both histories have from one that only this store has. */
  isInDoubt({ origin, topic, life }: Written): boolean {
    const isOfTwin = (other: Written) => other.origin !== origin && other.origin.name === origin.name;
    const { written } = this.world.judge;
    return (
      life === undefined &&
      written.some((one) => one.life === undefined && one.topic.name === topic.name && isOfTwin(one))
    );
  }

  /** True if this write or a later one has the very position of a write of another history. The peer then shows a copy that this log explains. */
  hasDouble({ origin, topic, segmentId, position }: Written): boolean {
    return this.#doubles.values().some((double) => {
      const isInSegment =
        double.origin === origin && double.topic.name === topic.name && double.segmentId === segmentId;
      return isInSegment && isUpTo(position, double.position);
    });
  }

  hasRiskIn(site: Site): boolean {
    return this.#atRisk.keys().some(({ origin }) => origin === site);
  }

  isReported(write: Written, peer: Site): boolean {
    return this.#atRisk.get(write)?.has(peer) === true;
  }

  #takeRisk(write: Written): void {
    if (this.#atRisk.has(write)) return;
    this.#atRisk.set(write, new Map());
    this.world.judge.count('writes at used positions');
  }

  #writesAtRisk(site: Site, topic: string | undefined): Written[] {
    return [...this.#atRisk.keys()].filter((write) => write.origin === site && write.topic.name === topic);
  }
}

/** True if an earlier write can have the key of a new one, and is no part of its history. */
function areRivals({ origin, topic, segmentId }: Written, earlier: Written): boolean {
  const isInSegment = earlier.topic.name === topic.name && earlier.segmentId === segmentId;
  const hasKey = earlier.origin.name === origin.name && earlier.life === undefined && isInSegment;
  return hasKey && earlier.topic.generation === topic.generation && !origin.descendsFrom(earlier);
}
