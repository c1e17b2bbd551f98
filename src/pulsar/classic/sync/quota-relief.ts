/**
 * A message that consumers on the active cluster will not get stays on a mirror, and all later ledgers count against the standby's quota.
 * Without isthmus, a mirror that it has created would not exist. So that gives the oldest of such messages up before the quota is full.
 */

import { hasReached } from '../../../modules/entry/index.js';
import type { GivenUp } from '../../../supervisor/core/health/index.js';
import {
  type Fact,
  judgeLoss,
  mirrorFactsOf,
  openRuns,
  prefixOf,
} from '../../../supervisor/core/subscriptions/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import { upTo } from '../decide/index.js';
import type { StandbyDirection } from './direction.js';
import type { Roles } from './roles.js';
import { oldestUnowed, type Unowed } from './unowed.js';

export interface ReliefOptions {
  readonly topic: string;
  /** Adds to the stored number of entries that a mirror on a cluster has given up. The returned function takes them back. */
  readonly countGivenUp: (to: string, loss: GivenUp) => Promise<(() => Promise<void>) | undefined>;
  readonly onGivenUp: (to: string, loss: GivenUp) => void;
  readonly clock: Clock;
}

/** The partitions that are near a quota, and whether that quota blocks producers. */
export type NearPartitions = ReadonlyMap<number, Fact>;

interface Target {
  readonly name: string;
  readonly partition: number;
  readonly near: NearPartitions;
}

/** A search reads the backlog of the active cluster, so one that has freed nothing is repeated sooner only if the facts change. */
const FUTILE_MS = 60_000;
/** The parts of such messages that are given up in turn, until the backlog is no longer near the quota. They may be the only copies. */
const SHARES = [0.25, 0.5, 1];

export class QuotaRelief {
  /** By subscription: the last search, if it has freed nothing. */
  private readonly futile = new Map<string, { readonly atMs: number; readonly facts: string }>();

  constructor(
    private readonly direction: StandbyDirection,
    private readonly roles: Roles,
    private readonly options: ReliefOptions,
  ) {}

  /** `measure` returns the partitions that are still near a quota. */
  async relieve(name: string, partitions: NearPartitions, measure: () => Promise<NearPartitions>): Promise<void> {
    const atMs = this.options.clock.now();
    const last = this.futile.get(name);
    if (last !== undefined && atMs - last.atMs < FUTILE_MS && last.facts === this.factsOf(name, partitions)) return;
    this.futile.delete(name);
    let near = partitions;
    for (const share of SHARES) {
      if (near.size === 0) return;
      if (!(await this.giveUp(name, near, share))) {
        this.futile.set(name, { atMs, facts: this.factsOf(name, near) });
        return;
      }
      near = await measure();
    }
  }

  /** The partitions in which the mirror may give messages up, by the latest readings. */
  private allowedAmong(name: string, near: NearPartitions): readonly number[] {
    const { from, to } = this.direction;
    const facts = mirrorFactsOf(this.roles.signsOf(from, to, name));
    return [...near].flatMap(([id, quotaBlocks]) =>
      judgeLoss({ type: 'givingUp', ...facts, quotaBlocks }) === 'allowed' ? id : [],
    );
  }

  /** What decides whether a search frees anything: where it is allowed, and where each backlog of the active cluster begins. */
  private factsOf(name: string, near: NearPartitions): string {
    const starts = this.allowedAmong(name, near).map((id) => {
      const { acknowledged, ledgers = [] } = this.direction.from.partitions?.get(id) ?? {};
      const [first] = openRuns(acknowledged?.get(name) ?? upTo(ledgers.at(-1)), ledgers);
      return `${id} ${first?.ledgerId}:${first?.first}`;
    });
    return starts.join();
  }

  /** Returns false if it has freed nothing. */
  private async giveUp(name: string, near: NearPartitions, share: number): Promise<boolean> {
    const { direction, roles } = this;
    const { from, to } = direction;
    if (this.allowedAmong(name, near).length === 0) return false;
    const others = roles.views.filter((one) => one !== from && one !== to);
    const snapshot = await direction.snapshot(roles.refresh, others);
    const verdict = roles.verdictOf(to, name);
    const isFollowing = verdict?.state === 'mirror' && !verdict.isGuess;
    let hasFreed = false;
    // Ask again, because a partition that does not answer would look like one without the subscription.
    for (const partition of this.allowedAmong(name, near)) {
      const unowed = await oldestUnowed(direction, { name, partition, snapshot, share, isFollowing });
      if (unowed === undefined) continue;
      if (!(await this.acknowledgeCounted({ name, partition, near }, unowed))) break;
      hasFreed = true;
    }
    return hasFreed;
  }

  /** The count is stored first, so that a crash cannot hide a loss. It is taken back only if the entries are known to be there. */
  private async acknowledgeCounted(target: Target, unowed: Unowed): Promise<boolean> {
    const { from, to } = this.direction;
    const { topic, countGivenUp, onGivenUp } = this.options;
    // Syncing would acknowledge the processed entries of a selected mirror anyway.
    const isSelected = this.roles.isSelected(target.name);
    const entries = isSelected ? unowed.unprocessed : unowed.entries;
    const loss = {
      topic,
      subscription: target.name,
      from: from.cluster,
      entries,
      wasUnselected: !isSelected || undefined,
    };
    const takeBack = entries > 0 ? await countGivenUp(to.cluster, loss) : undefined;
    let mayBeLost = false;
    try {
      if (!(await this.isStillAllowed(target))) return false;
      mayBeLost = true;
      await this.acknowledge(target, unowed);
      return true;
    } catch (error) {
      if (mayBeLost) mayBeLost = !(await this.stillHas(target, unowed).catch(() => false));
      throw error;
    } finally {
      if (!mayBeLost) await takeBack?.();
      else if (entries > 0) onGivenUp(to.cluster, loss);
    }
  }

  /** Only the statistics show a switch or a consumer that has come during the search. */
  private async isStillAllowed({ name, partition, near }: Target): Promise<boolean> {
    const { to, options } = this.direction;
    await to.readStatistics();
    const isAllowed = this.allowedAmong(name, near).includes(partition) && to.of(name).statistics.has(partition);
    return isAllowed && !options.signal.aborted;
  }

  private async acknowledge({ name, partition }: Target, { last, added }: Unowed): Promise<void> {
    const plan = { name, partition, added, acknowledgements: () => [{ upTo: last, entries: [] }] };
    await this.direction.to.acknowledge([plan], 'brief');
  }

  /** An acknowledgement can take effect although its call fails. */
  private async stillHas({ name, partition }: Target, { last }: Unowed): Promise<boolean> {
    const acknowledged = (await this.direction.to.topic.partitions()).get(partition)?.acknowledged.get(name);
    return acknowledged !== undefined && !hasReached(prefixOf(acknowledged), last);
  }
}
