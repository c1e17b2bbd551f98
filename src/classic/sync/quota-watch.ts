/** Measures the backlogs of one standby against its quotas, and calls the relief for the partitions that would soon block producers. */
import { type AuditBacklog, nextQuotaLookMs, QUOTA_LOOK_MS, quotaStep } from '../../core/comparison/index.js';
import { splitPartitionName } from '../../core/topic-creation/index.js';
import { messageOf } from '../../modules/errors.js';
import type { Clock } from '../../ports/index.js';
import {
  type Evictions,
  isFilling,
  NO_EVICTIONS,
  type QuotaSample,
  usedOf,
  WATCHED_FROM,
  withBlockingQuota,
  withSample,
} from '../decide/index.js';
import type { QuotaRelief } from './quota-relief.js';

export interface QuotaOptions {
  /** The backlogs of the subscriptions whose names begin with `prefix`. */
  readonly backlogsOf: (cluster: string, prefix: string) => Promise<readonly AuditBacklog[]>;
  readonly evictionsOn: (cluster: string) => Promise<Evictions>;
  readonly clock: Clock;
}

export interface QuotaState {
  /** Present if the backlog is near a quota: what that quota does when it is full. */
  readonly threat: 'blocks' | 'evicts' | undefined;
  /** Why the quota could not be read or relieved. */
  readonly failure?: string;
}

interface Look extends Pick<QuotaState, 'threat'> {
  readonly atMs: number;
  readonly pauseMs: number;
  /** By partition. */
  readonly bytes: ReadonlyMap<string, number>;
  readonly samples: readonly QuotaSample[];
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
    private readonly cluster: string,
    private readonly relief: QuotaRelief,
    private readonly options: QuotaOptions,
  ) {}

  /** Only a backlog that stands still is relieved. Returns undefined if no look is due. Never rejects. */
  async look(name: string, isStill: boolean): Promise<QuotaState | undefined> {
    const { clock, evictionsOn } = this.options;
    const last = this.looks.get(name);
    const atMs = clock.now();
    if (last !== undefined && !isDue(last, isStill, atMs)) return undefined;
    const earlier = last?.samples ?? [];
    let threat = last?.threat;
    try {
      let backlogs = await this.backlogsOf(name);
      const isNear = nearTest(backlogs, last, atMs);
      // A failure of the next steps must not hide a full quota.
      if (backlogs.some(isNear)) threat ??= 'blocks';
      const isLarge = backlogs.some(isNear) || usedOf(backlogs) >= WATCHED_FROM;
      const evictions = isLarge ? await evictionsOn(this.cluster) : NO_EVICTIONS;
      const blocking = () => backlogs.map((one) => withBlockingQuota(one, evictions));
      const near = () => blocking().filter(isNear).map(indexOf);
      const measure = async () => {
        backlogs = await this.backlogsOf(name);
        return near();
      };
      if (isStill) await this.relief.relieve(name, near(), measure);
      const samples = withSample(earlier, { atMs, used: usedOf(blocking()) });
      if (blocking().some(isNear) || isFilling(samples)) threat = 'blocks';
      else threat = backlogs.some(isNear) ? 'evicts' : undefined;
      const bytes = new Map(backlogs.map((one) => [one.partition, one.bytes]));
      this.looks.set(name, { atMs, pauseMs: nextQuotaLookMs(backlogs), bytes, samples, threat });
      return { threat };
    } catch (error) {
      const pauseMs = threat === undefined ? QUOTA_LOOK_MS.withQuota : QUOTA_LOOK_MS.withBacklog;
      this.looks.set(name, { atMs, pauseMs, bytes: new Map(), samples: earlier, threat });
      return { threat, failure: messageOf(error) };
    }
  }

  private async backlogsOf(name: string): Promise<readonly AuditBacklog[]> {
    const all = await this.options.backlogsOf(this.cluster, name);
    return all.filter(({ subscription }) => subscription === name);
  }
}
