/** Works out what a failover of one subscription would miss and skip. It reads entries only if the standby seems to lack some. */

import { timeOfDay } from '../../../platform/index.js';
import {
  type Condition,
  commandFor,
  type FailoverEffect,
  messagesText,
  movedCondition,
} from '../../../supervisor/core/health/index.js';
import { commonRanges, type PositionRanges } from '../../../supervisor/core/subscriptions/index.js';
import {
  type Amount,
  addedLosses,
  allOf,
  type BacklogPair,
  type Dropped,
  deficitOf,
  effectOf,
  entriesIn,
  estimatedLosses,
  findDropped,
  type Losses,
  lossesOf,
  NO_LOSSES,
  openOn,
  passedOn,
} from '../decide/index.js';
import { type Partitions, sideOf } from '../sync/index.js';
import { BacklogHeads } from './backlog-heads.js';
import type { ReplicatorWatch } from './direction.js';
import type { WatchOptions } from './site.js';

/** The least time between two searches, and the longest while the standby lacks no more entries than at the last one. */
const SEARCH_MS = { least: 55_000, most: 600_000 };
/** For this time, a search that has found a harmless deficit also holds for a greater one. The next search has ended by then. */
const USUAL_MS = 2 * SEARCH_MS.least;

interface Search {
  readonly dropped: Dropped;
  readonly deficit: number;
  readonly isSkipping: boolean;
  /** The acknowledged entries within the backlog of the standby. */
  readonly passed: number;
  readonly atMs: number;
}

/**
 * Markers leave only the backlog of the mirror, so they add to the deficit with each message. True if a search has found nothing but such
 * a deficit, and the mirror has acknowledged at least half as many entries as it has grown by since. The cursors are not read together.
 */
function growsByMarkers({ dropped, deficit, passed }: Search, now: BacklogPair): boolean {
  const newlyPassed = entriesIn(now.standby, passedOn(now.standby)) - passed;
  return deficit > 0 && dropped.entries.length === 0 && deficitOf(now) - deficit <= 2 * newlyPassed;
}

export class SubscriptionWatch {
  effect: FailoverEffect = {};
  readonly heads = new BacklogHeads();
  private hasMoved = false;
  private losses: Losses | undefined;
  private isSkipping = false;
  /** Both by partition. */
  private readonly searches = new Map<number, Search>();
  private due = new Map<number, Pick<Search, 'deficit' | 'passed'> & Pick<BacklogPair, 'sent'>>();

  constructor(
    private readonly name: string,
    private readonly direction: ReplicatorWatch,
    private readonly options: WatchOptions,
  ) {}

  get dropped(): Amount {
    return (this.losses ?? NO_LOSSES).missed;
  }

  get isSearchDue(): boolean {
    const { from, to } = this.direction;
    return this.due.size > 0 && !from.view?.lacksPositions && !to.view?.lacksPositions;
  }

  /** `partitions` are those that the meter has got last. `isSkipping` is what the follower has found. */
  update(partitions: Partitions, isSkipping: boolean): void {
    const { name } = this;
    const { from, to, meter } = this.direction;
    const standby = to.shared?.partitions;
    const waiting: Amount[] = [];
    let losses: Losses | undefined = NO_LOSSES;
    this.isSkipping = isSkipping;
    this.hasMoved = false;
    this.due = new Map();
    for (const [id, here] of partitions) {
      const partition = meter.partitions.get(id);
      if (partition === undefined || !here.acknowledged.has(name)) continue;
      const source = sideOf(from.cluster, name, here);
      const batchSize = (from.view?.of(name).statistics.get(id)?.usage.published ?? 0) / here.added;
      waiting.push(partition.amount(source.acknowledged, Number.isFinite(batchSize) ? Math.max(1, batchSize) : 1));
      const sent = partition.passed === undefined ? allOf(source) : partition.passedBefore;
      // The replicator's first cursor can be newer than those of the standby.
      const isTooEarly = sent.length === 0;
      if (entriesIn(source, commonRanges(openOn(source), partition.passed ?? sent)) === 0) this.searches.delete(id);
      else if (isTooEarly || !standby?.has(id)) losses = undefined;
      else {
        const pair = { source, standby: sideOf(to.cluster, name, standby.get(id)), sent };
        losses = addedLosses(losses, this.lossesIn(id, pair, partition.passed));
      }
    }
    this.losses = losses;
    // A subscription that is missing now can return with a backlog before the next reading.
    this.effect = waiting.length === 0 ? {} : effectOf(waiting, losses, timeOfDay(this.options.clock));
  }

  async search(): Promise<void> {
    const { name, due, isSkipping } = this;
    const { from, to } = this.direction;
    // In this order, neither a copy on its way nor an acknowledgement that is synced meanwhile looks like a loss.
    const standby = await to.fetch();
    const after = await from.fetch();
    for (const [id, { deficit, passed, sent }] of due) {
      const pair = {
        source: sideOf(from.cluster, name, after.partitions.get(id)),
        standby: sideOf(to.cluster, name, standby.partitions.get(id)),
        sent,
      };
      const dropped = await from.read(id, findDropped(pair), to);
      if (dropped !== undefined) this.searches.set(id, { dropped, deficit, passed, isSkipping, atMs: after.atMs });
    }
  }

  *conditions(): Iterable<Condition> {
    const { meter } = this.direction;
    const { from, to } = meter.place;
    const { messages, isEstimate } = this.dropped;
    if (messages === 0) return;
    const place = { ...meter.place, subscription: this.name };
    const cause = `a failover would miss ${messagesText(Math.round(messages), isEstimate)} that ${to} does not have, and that Pulsar will not send`;
    const remedy = `let the consumers on ${from} process them before a failover`;
    if (this.hasMoved) return yield movedCondition(place, Math.round(messages), isEstimate);
    const repair = {
      remedy: `${remedy}. If the replicator has lost them, send them again`,
      command: [...commandFor('verify', place), '--repair'],
    };
    yield {
      code: 'failoverAtRisk',
      place,
      cause,
      ...(meter.isExpected ? repair : { remedy: `${remedy}, and replicate the topic to ${to}` }),
    };
  }

  private lossesIn(id: number, pair: BacklogPair, passed: PositionRanges | undefined): Losses | undefined {
    const isUnreplicated = passed === undefined;
    const { isSkipping } = this;
    const deficit = deficitOf(pair);
    const last = this.searches.get(id);
    const losses = last && lossesOf(last.dropped, pair);
    // New messages can make up the deficit, so only another search ends a finding.
    const hasLosses = losses !== undefined && losses !== NO_LOSSES;
    // Consumers that keep up have no entry left from the reading before.
    const isLagging = entriesIn(pair.source, commonRanges(openOn(pair.source), pair.sent)) > 0;
    const isMoved = isLagging && this.heads.update(id, pair.source);
    this.hasMoved ||= isMoved === true;
    if (deficit <= 0 && !isSkipping && !isUnreplicated && !hasLosses && !isMoved)
      return isMoved === false ? NO_LOSSES : undefined;
    const search = { deficit, passed: entriesIn(pair.standby, passedOn(pair.standby)), sent: passed ?? pair.sent };
    // A rewind of the standby has outdated the search.
    if (hasLosses && last?.isSkipping && !isSkipping) {
      this.due.set(id, search);
      return undefined;
    }
    // A backlog whose beginning lacks nothing would only be read again.
    const isWorse =
      last === undefined || (deficit > last.deficit && last.dropped.isComplete) || (isSkipping && !last.isSkipping);
    const ageMs = this.options.clock.now() - (last?.atMs ?? Number.NEGATIVE_INFINITY);
    const isChanged =
      isWorse ||
      isUnreplicated ||
      (last.dropped.entries.length > 0 && (deficit !== last.deficit || isSkipping !== last.isSkipping));
    if (ageMs >= (isChanged ? SEARCH_MS.least : SEARCH_MS.most)) this.due.set(id, search);
    const isUsual = last !== undefined && !isSkipping && !isMoved && !isUnreplicated && growsByMarkers(last, pair);
    const isOutdated = isWorse && !(isUsual && ageMs < USUAL_MS);
    return (isOutdated && !hasLosses ? undefined : losses) ?? (isMoved ? estimatedLosses(deficit) : undefined);
  }
}
