/** Measures the backlogs of one standby against its quotas, and calls the relief for the partitions that would soon block producers. */

import { messageOf } from '../../../modules/errors.js';
import {
  type AuditBacklog,
  nextQuotaLookMs,
  QUOTA_LOOK_MS,
  quotaStep,
} from '../../../supervisor/core/comparison/index.js';
import type { QuotaThreat } from '../../../supervisor/core/health/index.js';
import type { Fact } from '../../../supervisor/core/subscriptions/index.js';
import { splitPartitionName } from '../../../supervisor/core/topic-creation/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import {
  fullUnknownQuota,
  HOLD_PROOF_MS,
  isFilling,
  type QuotaPolicies,
  type QuotaSample,
  type ReplicatorSigns,
  UNKNOWN_POLICIES,
  usedOf,
  WATCHED_FROM,
  withQuotas,
  withSample,
} from '../decide/index.js';
import type { StandbyDirection } from './direction.js';
import type { NearPartitions, QuotaRelief } from './quota-relief.js';

export interface QuotaOptions {
  /** The backlogs of the subscriptions whose names begin with `prefix`. */
  readonly backlogsOf: (
    cluster: string,
    prefix: string,
    onOmitted: (reason: string) => void,
  ) => Promise<readonly AuditBacklog[]>;
  readonly policiesOn: (cluster: string) => Promise<QuotaPolicies>;
  readonly signsOn: (cluster: string, partition: number) => Promise<ReplicatorSigns | undefined>;
  readonly clock: Clock;
}

export interface QuotaState {
  /** Present if the backlog is near a quota: what that quota does when it is full. */
  readonly threat: QuotaThreat | undefined;
  /** Why the quota could not be read or relieved. */
  readonly failure?: string | undefined;
}

interface Look extends Pick<QuotaState, 'threat'> {
  readonly atMs: number;
  readonly pauseMs: number;
  /** By partition. */
  readonly bytes: ReadonlyMap<string, number>;
  readonly samples: readonly QuotaSample[];
  /** By partition. */
  readonly holds: ReadonlyMap<string, Hold>;
}

/** A quota with an unknown policy is full, and the replicator to the partition is disconnected. */
interface Hold {
  readonly quota: keyof QuotaPolicies;
  readonly sinceMs: number;
}

/** Each busy topic has a mirror that moves, and a look costs a request for each partition. So a small backlog gets few looks. */
const SMALL = { used: 0.1, pauseMs: 30_000 };

/** Judges the backlog that is expected at the next look, if it grows as it has since the last one. */
function nearTest(
  backlogs: readonly AuditBacklog[],
  last: Look | undefined,
  atMs: number,
): (one: AuditBacklog) => boolean {
  const growthOf = ({ partition, bytes }: AuditBacklog) => bytes - (last?.bytes.get(partition) ?? bytes);
  const grown = new Map(backlogs.map((one) => [one.partition, growthOf(one)]));
  const agoMs = atMs - (last?.atMs ?? atMs);
  return (one) => quotaStep(one, { bytes: one.bytes - (grown.get(one.partition) ?? 0), agoMs }) === 'giveWay';
}

function isDue({ atMs, pauseMs, samples }: Look, isStill: boolean, nowMs: number): boolean {
  const isHarmless = !isStill && (samples.at(-1)?.used ?? 0) < SMALL.used;
  return nowMs - atMs >= Math.max(pauseMs, isHarmless ? SMALL.pauseMs : 0);
}

function indexOf({ partition }: AuditBacklog): number {
  return splitPartitionName(partition)?.index ?? 0;
}

export class QuotaWatch {
  private readonly looks = new Map<string, Look>();

  constructor(
    private readonly direction: StandbyDirection,
    private readonly relief: QuotaRelief,
    private readonly options: QuotaOptions,
  ) {}

  /** Only a backlog that stands still is relieved. Returns undefined if no look is due. Never rejects. */
  async look(name: string, isStill: boolean): Promise<QuotaState | undefined> {
    const { clock, policiesOn } = this.options;
    const last = this.looks.get(name);
    const atMs = clock.now();
    if (last !== undefined && !isDue(last, isStill, atMs)) return undefined;
    const earlier = last?.samples ?? [];
    let threat = last?.threat;
    const omitted: string[] = [];
    try {
      let backlogs = await this.backlogsOf(name, omitted);
      const isNear = nearTest(backlogs, last, atMs);
      // A failure of the next steps must not hide a full quota.
      if (backlogs.some(isNear)) threat ??= 'mayBlock';
      const isLarge = backlogs.some(isNear) || usedOf(backlogs) >= WATCHED_FROM || threat !== undefined;
      const policies = isLarge ? await policiesOn(this.direction.to.cluster) : UNKNOWN_POLICIES;
      const holds = await this.holdsAmong(backlogs, policies, last, atMs);
      const policiesOf = ({ partition }: AuditBacklog): QuotaPolicies => {
        const hold = holds.get(partition);
        return hold && atMs - hold.sinceMs >= HOLD_PROOF_MS ? { ...policies, [hold.quota]: 'yes' } : policies;
      };
      const under = (blocks: Fact) => backlogs.map((one) => withQuotas(one, policiesOf(one), blocks));
      const nearUnder = (blocks: Fact) =>
        under(blocks).flatMap((one) => (isNear(one) ? [[indexOf(one), blocks] as const] : []));
      // A later entry replaces an earlier one, so a quota that is known to block decides.
      const near = (): NearPartitions => new Map([...nearUnder('unknown'), ...nearUnder('yes')]);
      const measure = async () => {
        backlogs = await this.backlogsOf(name, omitted);
        return near();
      };
      if (isStill) await this.relief.relieve(name, near(), measure);
      const used = { blocking: usedOf(under('yes')), unknown: usedOf(under('unknown')) };
      const samples = withSample(earlier, { atMs, used: Math.max(used.blocking, used.unknown) });
      const isBlocking = holds.size > 0 || nearUnder('yes').length > 0;
      if (isBlocking) threat = 'blocks';
      else if (near().size > 0 || isFilling(samples)) threat = used.unknown > used.blocking ? 'mayBlock' : 'blocks';
      else threat = backlogs.some(isNear) ? 'evicts' : undefined;
      // The partition that does not answer may be the full one.
      if (omitted.length > 0) threat ??= last?.threat;
      const bytes = new Map(backlogs.map((one) => [one.partition, one.bytes]));
      this.looks.set(name, { atMs, pauseMs: nextQuotaLookMs(backlogs), bytes, samples, holds, threat });
      return { threat, failure: omitted[0] };
    } catch (error) {
      const pauseMs = threat === undefined ? QUOTA_LOOK_MS.withQuota : QUOTA_LOOK_MS.withBacklog;
      this.looks.set(name, { atMs, pauseMs, bytes: new Map(), samples: earlier, holds: new Map(), threat });
      return { threat, failure: messageOf(error) };
    }
  }

  /** A standby that keeps the replicator out shows that its quota blocks. This costs requests only while such a quota is full. */
  private async holdsAmong(
    backlogs: readonly AuditBacklog[],
    policies: QuotaPolicies,
    last: Look | undefined,
    atMs: number,
  ): Promise<Look['holds']> {
    const { from, to } = this.direction;
    const holds = new Map<string, Hold>();
    for (const one of backlogs) {
      const quota = fullUnknownQuota(one, policies);
      if (quota === undefined || !from.partitions?.get(indexOf(one))?.replicated.has(to.cluster)) continue;
      const signs = await this.options.signsOn(from.cluster, indexOf(one));
      if (signs === undefined || signs.connectedTo.includes(to.cluster)) continue;
      const known = last?.holds.get(one.partition);
      holds.set(one.partition, known?.quota === quota ? known : { quota, sinceMs: atMs });
    }
    return holds;
  }

  private async backlogsOf(name: string, omitted: string[]): Promise<readonly AuditBacklog[]> {
    const all = await this.options.backlogsOf(this.direction.to.cluster, name, (reason) => omitted.push(reason));
    return all.filter(({ subscription }) => subscription === name);
  }
}
