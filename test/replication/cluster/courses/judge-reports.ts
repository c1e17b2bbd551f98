/** Decides whether a report is true at its moment, and keeps the reports of losses. */
import { formatSourcePosition, parseSourcePosition } from '../../../../src/modules/entry/index.js';
import type { ClusterReport } from '../../../../src/replication/index.js';
import type { Host } from './host.js';
import { INJECTED, isUpTo, POISON, type Site, type Written } from './site.js';
import type { World } from './world.js';

/** A copy can arrive between the answer on which a report rests and that report. */
const VIEW_AGE_MS = 3_000;

export class Reports {
  readonly #losses: { readonly site: Site; readonly report: ClusterReport; readonly writes: number }[] = [];
  readonly #reusing = new Set<Site>();
  /** The originals that have reported a life of their clone. */
  readonly #haveMetClone = new Set<Site>();

  constructor(private readonly world: World) {}

  /** Returns false for a false report. */
  take(host: Host, report: ClusterReport): boolean {
    const { site } = host;
    const { judge, deleted, merged } = this.world;
    const { code, topic = '', message } = report;
    const peer = () => judge.siteOf(report.peer);
    const writes = () => judge.written.filter((write) => isOf(site, write) && write.topic.name === topic);
    switch (code) {
      case 'trimmed':
        this.#losses.push({ site, report, writes: judge.written.length });
        if (this.#isDoubtOfRejoin(host, report)) return true;
        if (message.includes('has undone the join')) {
          const isPassed = (write: Written) => covers(report, write) && write.duties.get(peer()) !== 'required';
          return host.hasNewStartFor(report.peer) && writes().some(isPassed);
        }
        return writes().some((write) => covers(report, write) && this.#isLoss(site, write, peer(), report));
      case 'restored':
        // A skip moves the window without a copy. In a later life or after its own failover, the sender takes the loss of that step for lost copies.
        if (
          writes().some(
            (write) =>
              write.skippedFor.has(peer()) && (write.life !== site.store.life || site.failedOverAtMs !== undefined),
          )
        ) {
          return peer().failedOverAtMs !== undefined;
        }
        return peer().undoneArrivals.some((one) => one.topic.name === topic && one.batch.origin === site.name);
      case 'sourceRestored':
        if (judge.written.some(({ origin, life }) => origin.isClone && message.includes(`the life "${life}"`))) {
          this.#haveMetClone.add(site);
        }
        return this.canSeemRestored(site);
      case 'reusedPositions':
        this.#reusing.add(site);
        return judge.drops.takeReport(site, report);
      case 'forgottenPeer':
        if (!judge.written.some((write) => isOf(site, write))) return false;
        return host.memberships.some((one) => one.peer === peer() && one.canSeemForgotten);
      case 'twoStores':
        return this.world.clone?.site.name === report.peer;
      case 'blocked':
        return writes().some(({ position, messages }) => {
          return formatSourcePosition(position) === report.upTo && messages.join().includes(POISON);
        });
      case 'topicWaits':
        return deleted.has(topic) || peer().failedOverAtMs !== undefined;
      case 'mergeDropped':
        return merged.has(topic);
      case 'unreachable':
        return this.#hasHadTrouble(host, peer());
      case 'callFailed':
        if (message.includes('an earlier call of the peer')) return peer().isSlow || peer().broken?.hangs === true;
        return message.includes(INJECTED) || this.#isOfProcess(report);
      case 'callOverdue':
        return this.world.hosts.some((one) => one.site.broken?.hangs);
      default:
        return false;
    }
  }

  /** A clone is a restored backup of its original. Without a life, its copies look to the original like those of lost writes. */
  canSeemRestored(site: Site): boolean {
    if (site.failedOverAtMs !== undefined || site.isClone || this.#haveMetClone.has(site)) return true;
    return this.world.judge.written.some(
      ({ origin, life }) => origin.isClone && origin.name === site.name && life === undefined,
    );
  }

  hasLoss(site: Site): boolean {
    return this.#reusing.has(site) || this.#losses.some((loss) => loss.site === site);
  }

  /** A clone can report the loss and pass it, before its original has looked. */
  namesLoss(write: Written, peer: Site): boolean {
    return this.#losses.some(({ site, report, writes }) => {
      return isOf(site, write) && report.peer === peer.name && write.number < writes && covers(report, write);
    });
  }

  #isLoss(site: Site, write: Written, peer: Site, { message }: ClusterReport): boolean {
    if (write.duties.get(peer) === 'excluded') return false;
    if (this.world.judge.ruleOf(site, peer)?.hasGivenUp(write) && !peer.hasEverHad(write)) return false;
    if (!write.isDeletedEarly && (write.isUndone || write.origin.keeps(write))) return false;
    const viewMs = this.world.time.nowMs - VIEW_AGE_MS;
    if (write.messages.some((one) => (peer.arrived.get(one)?.atMs ?? Infinity) >= viewMs)) return true;
    // A doubt is right only if the host has deleted a batch there too early, or while the peer was no member.
    const isUnreleased = write.isDeletedEarly === true || write.duties.get(peer) === 'optional';
    // A deleted batch no longer names its life. Without its progress, no sender knows the key of its copy.
    const isKeyUnknown = write.life !== site.store.life;
    return isUnreleased && (message.includes('can be missing') || isKeyUnknown);
  }

  /** No record shows what a segment had that was pruned while the peer was no member. */
  #isDoubtOfRejoin({ memberships }: Host, { peer, topic = '', message }: ClusterReport): boolean {
    const wasPruned = memberships.some((one) => one.peer.name === peer && one.prunedWithout.has(topic));
    return wasPruned && /pruned an ancestor.*can be missing/.test(message);
  }

  #hasHadTrouble({ memberships, startedAtMs }: Host, peer: Site): boolean {
    const route = memberships.find((one) => one.peer === peer)?.route;
    const host = this.world.hosts.find(({ site }) => site === peer);
    const wasDown =
      host?.replication === undefined || host.crashedAtMs !== undefined || host.startedAtMs >= startedAtMs;
    return wasDown || Math.max(peer.troubledUntilMs, route?.cutUntilMs ?? 0, route?.lossyUntilMs ?? 0) > 0;
  }

  /** The request has reached a process of the peer that has ended, or that only receives. */
  #isOfProcess({ peer, message }: ClusterReport): boolean {
    const host = this.world.hosts.find(({ site }) => site.name === peer);
    if (message.includes('the replication has ended')) return host?.crashedAtMs !== undefined;
    return host?.hasSecondProcess === true && message.includes('exchange');
  }
}

function isOf(site: Site, write: Written): boolean {
  return write.origin === site || site.descendsFrom(write);
}

/** A report about pruned ancestors names a segment that the source still has, and no range. */
export function covers(report: ClusterReport, { topic, segmentId, position }: Written): boolean {
  if (report.topic !== topic.name) return false;
  if (/pruned (an ancestor|that segment)/.test(report.message)) return segmentId < (report.segmentId as number);
  const [after, upTo] = [report.after, report.upTo].map((text) => (text ? parseSourcePosition(text) : undefined));
  return segmentId === report.segmentId && !isUpTo(position, after) && (upTo === undefined || isUpTo(position, upTo));
}
