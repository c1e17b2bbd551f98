/**
 * A message that never reaches the active cluster stays on a mirror, and all later ledgers count against the standby's quota. Without
 * isthmus, that subscription would not exist. So a mirror that isthmus has created gives such messages up before the quota is full.
 */
import { type AuditBacklog, nextQuotaLookMs, quotaStep } from '../../core/comparison/index.js';
import { withoutRanges } from '../../core/subscriptions/index.js';
import type { Clock } from '../../ports/index.js';
import { entriesIn } from '../decide/index.js';
import { sideOf } from './cluster-view.js';
import type { Planned, Snapshot, StandbyDirection } from './direction.js';
import { searchStart } from './mirrors.js';

export interface ReliefOptions {
  /** The backlogs of the subscriptions whose names begin with `prefix`. */
  readonly backlogsOf: (cluster: string, prefix: string) => Promise<readonly AuditBacklog[]>;
  readonly onGivenUp: (subscription: string, from: string, to: string, entries: number) => void;
  readonly clock: Clock;
}

/** A search reads the backlog of the active cluster, so one that has freed nothing is not repeated soon. */
const FUTILE_MS = 60_000;

const isNearQuota = (backlog: AuditBacklog) => quotaStep(backlog) === 'giveWay';

export class QuotaRelief {
  private readonly looksDueMs = new Map<string, number>();
  private readonly known = new Map<string, { readonly dueMs: number; readonly isFull: boolean }>();

  constructor(
    private readonly direction: StandbyDirection,
    private readonly options: ReliefOptions,
  ) {}

  /** Call this after the plans of a snapshot were applied. Returns true if messages that consumers need nearly fill the quota. */
  async run(name: string, plans: readonly Planned[], snapshot: Snapshot): Promise<boolean> {
    const { to } = this.direction;
    const { clock } = this.options;
    const held = plans.filter(({ isStill }) => isStill);
    if (held.length === 0) return false;
    const known = this.known.get(name);
    if (known !== undefined && clock.now() < known.dueMs) return known.isFull;
    const backlogs = await this.backlogsOf(name);
    const isNear = backlogs.some(isNearQuota);
    const entries = isNear && to.of(name).role?.isCreated ? await this.giveUp(held, snapshot) : 0;
    if (entries > 0) this.options.onGivenUp(name, this.direction.from.cluster, to.cluster, entries);
    const isFull = isNear && entries === 0;
    this.known.set(name, { dueMs: clock.now() + (isFull ? FUTILE_MS : nextQuotaLookMs(backlogs)), isFull });
    return isFull;
  }

  /** For a standby that is no mirror. Undefined if no look is due. */
  async isNear(name: string): Promise<boolean | undefined> {
    const { clock } = this.options;
    if (clock.now() < (this.looksDueMs.get(name) ?? Number.NEGATIVE_INFINITY)) return undefined;
    this.looksDueMs.set(name, clock.now() + FUTILE_MS);
    const backlogs = await this.backlogsOf(name);
    this.looksDueMs.set(name, clock.now() + nextQuotaLookMs(backlogs));
    return backlogs.some(isNearQuota);
  }

  private async backlogsOf(name: string): Promise<readonly AuditBacklog[]> {
    const all = await this.options.backlogsOf(this.direction.to.cluster, name);
    return all.filter(({ subscription }) => subscription === name);
  }

  private async giveUp(plans: readonly Planned[], snapshot: Snapshot): Promise<number> {
    const { to } = this.direction;
    let entries = 0;
    for (const { name, partition, added: applied } of plans) {
      const upTo = await searchStart(this.direction, name, partition, snapshot);
      if (upTo === undefined) continue;
      const side = sideOf(to.cluster, name, snapshot.earlier.get(to.cluster)?.get(partition));
      const added = withoutRanges(withoutRanges([[undefined, upTo]], side.acknowledged), applied);
      if (entriesIn(side, added) === 0) continue;
      await to.acknowledge([{ name, partition, added, acknowledgements: () => [{ upTo, entries: [] }] }], 'brief');
      entries += entriesIn(side, added);
    }
    return entries;
  }
}
