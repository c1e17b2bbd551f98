/**
 * A message that consumers on the active cluster will not get stays on a mirror, and all later ledgers count against the standby's quota.
 * Without isthmus, a mirror that it has created would not exist. So that gives the oldest of such messages up before the quota is full.
 */
import { type AuditBacklog, nextQuotaLookMs, QUOTA_LOOK_MS, quotaStep } from '../../core/comparison/index.js';
import { commonRanges, openRuns, withoutRanges } from '../../core/subscriptions/index.js';
import { splitPartitionName } from '../../core/topic-creation/index.js';
import { messageOf } from '../../modules/errors.js';
import type { Clock } from '../../ports/index.js';
import { endOfOldest, entriesIn, openOn, upTo } from '../decide/index.js';
import { sideOf } from './cluster-view.js';
import type { StandbyDirection } from './direction.js';
import { searchStart } from './mirrors.js';
import type { Roles } from './roles.js';

export interface ReliefOptions {
  /** The backlogs of the subscriptions whose names begin with `prefix`. */
  readonly backlogsOf: (cluster: string, prefix: string) => Promise<readonly AuditBacklog[]>;
  readonly onGivenUp: (subscription: string, from: string, to: string, entries: number) => void;
  readonly clock: Clock;
}

/** A search reads the backlog of the active cluster, so one that has freed nothing is repeated sooner only if the facts change. */
const FUTILE_MS = 60_000;
/** The parts of such messages that are given up in turn, until the backlog is no longer near the quota. They may be the only copies. */
const SHARES = [0.25, 0.5, 1];

interface Look {
  readonly atMs: number;
  readonly dueMs: number;
  /** By partition. */
  readonly bytes: ReadonlyMap<string, number>;
  readonly isNearQuota: boolean;
  /** Present if the backlog is near the quota, and nothing could be given up. */
  readonly facts?: string | undefined;
}

export interface QuotaState {
  readonly isNearQuota: boolean;
  /** Why the quota could not be read or relieved. */
  readonly failure?: string;
}

/** Judges the backlog that is expected at the next look, if it grows as it has since the last one. */
function nearTest(backlogs: readonly AuditBacklog[], last: Look | undefined, atMs: number) {
  const growthOf = ({ partition, bytes }: AuditBacklog) => bytes - (last?.bytes.get(partition) ?? bytes);
  const grown = new Map(backlogs.map((one) => [one.partition, growthOf(one)]));
  const agoMs = atMs - (last?.atMs ?? atMs);
  return (one: AuditBacklog) =>
    quotaStep(one, { bytes: one.bytes - (grown.get(one.partition) ?? 0), agoMs }) === 'giveWay';
}

export class QuotaRelief {
  private readonly looks = new Map<string, Look>();

  constructor(
    private readonly direction: StandbyDirection,
    private readonly roles: Roles,
    private readonly options: ReliefOptions,
  ) {}

  /** Returns undefined if no look is due. Never rejects. */
  async look(name: string): Promise<QuotaState | undefined> {
    const { from, to } = this.direction;
    const { clock, onGivenUp } = this.options;
    const last = this.looks.get(name);
    const atMs = clock.now();
    if (last !== undefined && atMs < this.dueMsOf(name, last)) return undefined;
    let isNearQuota = last?.isNearQuota ?? false;
    let entries = 0;
    try {
      let backlogs = await this.backlogsOf(name);
      const isNear = nearTest(backlogs, last, atMs);
      isNearQuota = backlogs.some(isNear);
      for (const share of SHARES) {
        const count = await this.giveUp(name, backlogs.filter(isNear), share);
        if (count === 0) break;
        entries += count;
        backlogs = await this.backlogsOf(name);
        isNearQuota = backlogs.some(isNear);
      }
      const facts = isNearQuota && entries === 0 ? this.factsOf(name) : undefined;
      const dueMs = atMs + (facts === undefined ? nextQuotaLookMs(backlogs) : FUTILE_MS);
      const bytes = new Map(backlogs.map((one) => [one.partition, one.bytes]));
      this.looks.set(name, { atMs, dueMs, bytes, isNearQuota, facts });
      return { isNearQuota };
    } catch (error) {
      const pauseMs = isNearQuota ? QUOTA_LOOK_MS.withBacklog : QUOTA_LOOK_MS.withQuota;
      this.looks.set(name, { atMs, dueMs: atMs + pauseMs, bytes: new Map(), isNearQuota });
      return { isNearQuota, failure: messageOf(error) };
    } finally {
      if (entries > 0) onGivenUp(name, from.cluster, to.cluster, entries);
    }
  }

  private dueMsOf(name: string, { atMs, dueMs, facts }: Look): number {
    return facts === undefined || facts === this.factsOf(name) ? dueMs : atMs + QUOTA_LOOK_MS.withBacklog;
  }

  /** What decides whether a search frees anything: the permission, and where each backlog of the active cluster begins. */
  private factsOf(name: string): string {
    const { from, to } = this.direction;
    const starts = Array.from(from.partitions?.values() ?? [], ({ acknowledged, ledgers }) => {
      const [first] = openRuns(acknowledged.get(name) ?? upTo(ledgers.at(-1)), ledgers);
      return `${first?.ledgerId}:${first?.first}`;
    });
    return [this.roles.isDisposable(from, to, name), ...starts].join();
  }

  private async backlogsOf(name: string): Promise<readonly AuditBacklog[]> {
    const all = await this.options.backlogsOf(this.direction.to.cluster, name);
    return all.filter(({ subscription }) => subscription === name);
  }

  /** Returns the number of entries. */
  private async giveUp(name: string, backlogs: readonly AuditBacklog[], share: number): Promise<number> {
    const { direction, roles } = this;
    const { from, to } = direction;
    if (backlogs.length === 0 || !roles.isDisposable(from, to, name)) return 0;
    const others = roles.views.filter((one) => one !== from && one !== to);
    const snapshot = await direction.snapshot(roles.refresh, others);
    // A partition that does not answer would look like one without the subscription.
    if (!roles.isDisposable(from, to, name)) return 0;
    const partitions = snapshot.earlier.get(to.cluster);
    let entries = 0;
    for (const backlog of backlogs) {
      const partition = splitPartitionName(backlog.partition)?.index ?? 0;
      const side = sideOf(to.cluster, name, partitions?.get(partition));
      const hasOriginal = snapshot.sources.get(partition)?.acknowledged.has(name);
      const limit = hasOriginal ? await searchStart(direction, name, partition, snapshot) : side.ledgers.at(-1);
      const last = endOfOldest(side, commonRanges(openOn(side), upTo(limit)), share);
      if (last === undefined) continue;
      // Only the statistics show a switch or a consumer that has come during the search.
      await to.readStatistics();
      if (!roles.isDisposable(from, to, name) || !to.of(name).statistics.has(partition)) break;
      const added = withoutRanges(upTo(last), side.acknowledged);
      await to.acknowledge(
        [{ name, partition, added, acknowledgements: () => [{ upTo: last, entries: [] }] }],
        'brief',
      );
      entries += entriesIn(side, added);
    }
    return entries;
  }
}
