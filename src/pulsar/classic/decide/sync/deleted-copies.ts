/**
 * Without retention, a broker deletes a ledger as soon as it is acknowledged, and often before the follower has read which messages
 * its copies were. Their twins would stay on a mirror for ever, and fill its backlog quota. This recognises them: the replicator has
 * sent such a message, its place is before all that the source has, and the source has deleted entries since the message was due.
 * A message that the replicator has dropped looks the same, so `deleted` is only a presumption until `receipts.ts` has checked it.
 */

import {
  earliest,
  hasReached,
  isAfter,
  later,
  lowestPosition,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import type { BacklogSet, Identity } from '../../../../supervisor/core/subscriptions/index.js';
import { commonRanges } from '../../../../supervisor/core/subscriptions/index.js';
import { firstOpenOf } from './backlogs.js';
import { RepairedOnSource } from './repaired-copies.js';
import { allOf, type ClassicSource, DISORDER_MS, entriesIn, openOn, type Reading, sample } from './twins.js';

/** `absent`: the source lacks the copy, and may never have had it. */
export type CopyPlace = 'ahead' | 'deleted' | 'absent';

/** The source has all that was `sent` up to its position `end`, except what a replicator has lost. */
interface Checkpoint {
  readonly sent: ClassicSource['sent'];
  readonly end: SourcePosition | undefined;
}

/** The first unacknowledged message of each origin, at a time when the source had all that was `sent`. */
interface Backlog extends Pick<ClassicSource, 'sent'> {
  readonly firstOpen: ReadonlyMap<string, SourcePosition> | undefined;
}

/** A replicator can confirm a message after the source has deleted its copy. That is expected within this many plans. */
const CONFIRMING_PLANS = 10;

export class DeletedCopies {
  /** By origin: all messages up to here are judged. One that is still unacknowledged never reached the source. */
  judged: ClassicSource['sent'] = new Map();
  private checkpoint: Checkpoint | undefined;
  /** The next `judged`. It holds only if the source turns out to have deleted nothing while it was read. */
  private pending: ClassicSource['sent'] = new Map();
  /** By origin: no later message had arrived at the last deletion, or before the first plan. Undefined until that is known. */
  private deletable: ClassicSource['sent'] | undefined;
  private plansSinceDeletion = 0;
  /** The first entries of the source, and its backlog. Each is read when it is first needed. */
  private oldest: readonly Identity[] | 'wanted' | undefined;
  private backlog: Backlog | 'wanted' | undefined;
  /** The repaired copies in that backlog. A repair can add some at any time, so they hold for one plan. */
  private repaired: BacklogSet | 'wanted' | 'heldBack' | undefined;
  private readonly repairs = new RepairedOnSource();
  /** By origin: the first message whose replicator had not confirmed it when it was judged. */
  private readonly awaited = new Map<string, SourcePosition>();
  private isOutdated = false;

  constructor(private source: ClassicSource) {}

  update(source: ClassicSource): void {
    const [before, now] = [this.source, source].map(({ ledgers }) => ledgers[0]?.ledgerId);
    const hasDeleted = source.oldestLedger !== this.source.oldestLedger;
    this.plansSinceDeletion = hasDeleted ? 0 : this.plansSinceDeletion + 1;
    if (hasDeleted) this.deletable = undefined;
    else this.judged = this.pending;
    this.pending = this.judged;
    if (hasDeleted || before !== now) this.oldest = undefined;
    const isSent = [...this.awaited].some(([origin, position]) => hasReached(source.sent.get(origin), position));
    this.isOutdated ||= hasDeleted || before !== now || isSent || this.repaired === 'heldBack';
    this.repaired = undefined;
    if (hasDeleted) this.backlog = undefined;
    this.source = source;
  }

  /** Reads what `placeOf` has lacked. Returns true if all twins have to be judged again. */
  *gather(): Reading<boolean> {
    const { source } = this;
    const isOutdated = this.isOutdated || [this.oldest, this.backlog, this.repaired].includes('wanted');
    if (this.oldest === 'wanted') this.oldest = yield* sample(source, allOf(source));
    if (this.backlog === 'wanted') this.backlog = { sent: source.sent, firstOpen: yield* firstOpenOf(source) };
    if (this.repaired === 'wanted') this.repaired = yield* this.repairs.read(source);
    if (isOutdated) this.awaited.clear();
    this.isOutdated = false;
    return isOutdated;
  }

  /**
   * Call this at the end of each plan. Both maps are by origin: `passed` has the last copy that was read before the source's
   * mark-delete position, and `seen` the last message that was judged on the destination.
   */
  settle(passed: ReadonlyMap<string, SourcePosition>, seen: ReadonlyMap<string, SourcePosition>): void {
    const { source, judged } = this;
    if (this.plansSinceDeletion > (this.awaited.size === 0 ? 0 : CONFIRMING_PLANS)) this.deletable ??= source.sent;
    const next = { sent: source.sent, end: source.ledgers.at(-1) };
    const isAcknowledged = (one: Checkpoint | undefined) =>
      one !== undefined && entriesIn(source, commonRanges(openOn(source), one.end ? [[undefined, one.end]] : [])) === 0;
    const reached = [next, this.checkpoint].find(isAcknowledged);
    if (reached !== undefined || this.checkpoint === undefined) this.checkpoint = next;
    const judgedOf = (origin: string) => {
      const arrived = later(reached?.sent.get(origin), passed.get(origin));
      return later(judged.get(origin), lowestPosition([arrived, seen.get(origin), source.sent.get(origin)]));
    };
    this.pending = new Map(Array.from(seen.keys(), (origin) => [origin, judgedOf(origin)]));
  }

  /** Judges a message of another cluster that is not among the acknowledged entries which were read. */
  placeOf(twin: Identity): CopyPlace {
    const place = this.placeByOrder(twin);
    if (place !== 'deleted') return place;
    this.repaired ??= 'wanted';
    return typeof this.repaired === 'object' && this.repaired.has(twin) === 'no' ? 'deleted' : 'ahead';
  }

  private placeByOrder({ cluster, position, publishTimeMs }: Identity): CopyPlace {
    this.oldest ??= 'wanted';
    const { oldest, source } = this;
    if (oldest === 'wanted') return 'ahead';
    const first = oldest.find((one) => one.cluster === cluster);
    if (first !== undefined && !isAfter(first.position, position)) return 'ahead';
    const otherwise = first || oldest.every((one) => publishTimeMs <= one.publishTimeMs) ? 'absent' : 'ahead';
    // A copy can be late, so only the source's own messages show since when it has kept everything.
    const isPlaceKept = oldest.some(
      (one) => one.cluster === source.cluster && one.publishTimeMs + DISORDER_MS < publishTimeMs,
    );
    const isNewer = this.deletable?.has(cluster) && isAfter(position, this.deletable.get(cluster));
    const isJudged = isNewer || hasReached(this.judged.get(cluster), position);
    // A copy without a source position is not recognised, so the source may still have the copies around this one.
    if (source.oldClusters?.has(cluster)) return otherwise;
    if (isPlaceKept || isJudged || publishTimeMs + DISORDER_MS < source.createdAtMs) return otherwise;
    // After a restore of its origin, a newer message can have a lower position.
    if (first !== undefined && publishTimeMs <= first.publishTimeMs) return 'deleted';
    return this.placeByBacklog(cluster, position) ?? otherwise;
  }

  private placeByBacklog(origin: string, position: SourcePosition): CopyPlace | undefined {
    const { backlog, source } = this;
    const known = backlog === 'wanted' ? undefined : backlog;
    if (hasReached(position, known?.firstOpen?.get(origin) ?? 'end')) return 'ahead';
    if (!source.sent.has(origin) || (known && known.firstOpen === undefined)) return undefined;
    if (hasReached(known?.sent.get(origin), position)) return 'deleted';
    if (hasReached(source.sent.get(origin), position)) this.backlog = 'wanted';
    else this.awaited.set(origin, earliest(this.awaited.get(origin) ?? position, position));
    return 'ahead';
  }
}
