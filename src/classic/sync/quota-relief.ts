/**
 * A message that consumers on the active cluster will not get stays on a mirror, and all later ledgers count against the standby's quota.
 * Without isthmus, a mirror that it has created would not exist. So that gives the oldest of such messages up before the quota is full.
 */
import { openRuns } from '../../core/subscriptions/index.js';
import type { Clock } from '../../ports/index.js';
import { upTo } from '../decide/index.js';
import type { StandbyDirection } from './direction.js';
import type { Roles } from './roles.js';
import { oldestUnowed, type Unowed } from './unowed.js';

export interface ReliefOptions {
  /** Adds to the stored number of entries that a mirror has given up. A negative number takes entries back. */
  readonly countGivenUp: (subscription: string, from: string, to: string, entries: number) => Promise<void>;
  readonly onGivenUp: (subscription: string, from: string, to: string, entries: number) => void;
  readonly clock: Clock;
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

  /** `partitions` are near a quota that blocks producers. `measure` returns those that still are. */
  async relieve(name: string, partitions: readonly number[], measure: () => Promise<readonly number[]>): Promise<void> {
    const atMs = this.options.clock.now();
    const last = this.futile.get(name);
    if (last !== undefined && atMs - last.atMs < FUTILE_MS && last.facts === this.factsOf(name, partitions)) return;
    this.futile.delete(name);
    let near = partitions;
    for (const share of SHARES) {
      if (near.length === 0) return;
      if (!(await this.giveUp(name, near, share))) {
        this.futile.set(name, { atMs, facts: this.factsOf(name, near) });
        return;
      }
      near = await measure();
    }
  }

  /** What decides whether a search frees anything: the permission, and where each backlog of the active cluster begins. */
  private factsOf(name: string, partitions: readonly number[]): string {
    const { from, to } = this.direction;
    const starts = partitions.map((id) => {
      const { acknowledged, ledgers = [] } = from.partitions?.get(id) ?? {};
      const [first] = openRuns(acknowledged?.get(name) ?? upTo(ledgers.at(-1)), ledgers);
      return `${id} ${first?.ledgerId}:${first?.first}`;
    });
    return [this.roles.isDisposable(from, to, name), ...starts].join();
  }

  /** Returns false if it has freed nothing. */
  private async giveUp(name: string, partitions: readonly number[], share: number): Promise<boolean> {
    const { direction, roles } = this;
    const { from, to } = direction;
    if (!roles.isDisposable(from, to, name)) return false;
    const others = roles.views.filter((one) => one !== from && one !== to);
    const snapshot = await direction.snapshot(roles.refresh, others);
    // A partition that does not answer would look like one without the subscription.
    if (!roles.isDisposable(from, to, name)) return false;
    const verdict = roles.verdictOf(to, name);
    const isFollowing = verdict?.state === 'mirror' && !verdict.isGuess;
    let hasFreed = false;
    for (const partition of partitions) {
      const unowed = await oldestUnowed(direction, { name, partition, snapshot, share, isFollowing });
      if (unowed === undefined) continue;
      if (!(await this.acknowledgeCounted(name, partition, unowed))) break;
      hasFreed = true;
    }
    return hasFreed;
  }

  /** The count is stored first, so that a crash cannot hide a loss. */
  private async acknowledgeCounted(name: string, partition: number, unowed: Unowed): Promise<boolean> {
    const { from, to } = this.direction;
    const { countGivenUp, onGivenUp } = this.options;
    if (unowed.lost === 0) return this.acknowledge(name, partition, unowed);
    await countGivenUp(name, from.cluster, to.cluster, unowed.lost);
    let isDone = false;
    try {
      isDone = await this.acknowledge(name, partition, unowed);
      return isDone;
    } finally {
      if (isDone) onGivenUp(name, from.cluster, to.cluster, unowed.lost);
      else await countGivenUp(name, from.cluster, to.cluster, -unowed.lost);
    }
  }

  /** Returns false if the mirror may no longer give anything up. */
  private async acknowledge(name: string, partition: number, { last, added }: Unowed): Promise<boolean> {
    const { from, to, options } = this.direction;
    // Only the statistics show a switch or a consumer that has come during the search.
    await to.readStatistics();
    const isAllowed = this.roles.isDisposable(from, to, name) && to.of(name).statistics.has(partition);
    if (!isAllowed || options.signal.aborted) return false;
    await to.acknowledge([{ name, partition, added, acknowledgements: () => [{ upTo: last, entries: [] }] }], 'brief');
    return true;
  }
}
