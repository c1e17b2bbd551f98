/**
 * A replicator's cursor passes a message when the other cluster confirms that it has stored the copy. That receipt outlasts the copy.
 * But the cursor also passes messages without a receipt: a new cursor begins at the end, and a backlog can be cleared or expire.
 * This finds the messages for which the cursor proves nothing: they are older than the cursor, or the broker has counted too few sends.
 */

import {
  isAfter,
  later,
  lowestPosition,
  positionBefore,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import { type PositionRanges, prefixOf, withoutRanges } from '../../../../supervisor/core/subscriptions/index.js';
import { upTo } from './balance.js';
import { isLoadedSince } from './cursor-history.js';
import { allBefore, type ClassicSide, entriesIn, isMeantFor, type Reading, readRanges } from './twins.js';

/** A standby's replicator to the cluster `to` had made `sends` sends before the newest ledger, `ledgerId`, had more than `entries`. */
export interface SendCount {
  readonly to: string;
  readonly sends: number;
  readonly ledgerId: bigint;
  readonly entries: bigint;
}

/** A partition of the standby, which was read after its counter. Both counters begin at 0 each time that a broker loads the topic. */
export interface Sender {
  readonly sends: number;
  readonly added: number;
  readonly newestLedger: bigint;
  readonly ledgers: ClassicSide['ledgers'];
}

export interface Receipts {
  /** By origin: when its replicator to the source was created; infinite if it has none. An origin that does not answer is absent. */
  readonly sinceMs: ReadonlyMap<string, number>;
  /** Undefined if the broker does not count sends, or no message of the standby is in question. */
  readonly sender: Sender | undefined;
  /** The count that is stored with the mirror. */
  readonly earlier: SendCount | undefined;
}

/** The count reads at most this many entries before the first one in question. */
const MAX_EARLIER_ENTRIES = 10_000;

export function sendCountOf(to: string, { sends, newestLedger, ledgers }: Sender): SendCount {
  const last = ledgers.findLast(({ ledgerId }) => ledgerId === newestLedger);
  return { to, sends, ledgerId: newestLedger, entries: (last?.entryId ?? -1n) + 1n };
}

/** The last entry that the partition had at a count. */
export function endOfCount({ ledgerId, entries }: SendCount): SourcePosition | undefined {
  return positionBefore({ ledgerId, entryId: entries });
}

/** Returns the last of some entries that is older than the replicator of its origin. */
export function* lastBeforeReplicator(
  standby: ClassicSide,
  ranges: PositionRanges,
  sinceMs: Receipts['sinceMs'],
): Reading<SourcePosition | undefined> {
  let last: SourcePosition | undefined;
  yield* readRanges(standby, ranges, (_, { metadata: { replicatedFrom = standby.cluster, publishTimeMs } }, at) => {
    if (publishTimeMs < (sinceMs.get(replicatedFrom) ?? 0)) last = at;
    return true;
  });
  return last;
}

/** The entries from `first` on are in question. The standby's replicator to the cluster `to` has passed all up to `passed`. */
interface Passage {
  readonly to: string;
  readonly first: SourcePosition;
  readonly passed: SourcePosition | undefined;
}

/** Returns the position up to which the counter of the standby's replicator does not vouch for the standby's own messages. */
export function* lastUncounted(
  standby: ClassicSide,
  passage: Passage,
  { sender, earlier }: Receipts,
): Reading<SourcePosition | undefined> {
  if (sender === undefined || !Number.isFinite(sender.added)) return undefined;
  const { to, first, passed } = passage;
  const stored = earlier?.to === to ? earlier : undefined;
  const exceeds = (after: SourcePosition | undefined, sends: number) => hasMoreOwn(standby, passage, after, sends);
  if (stored !== undefined && continuesCount(sender, stored))
    return (yield* exceeds(endOfCount(stored), sender.sends - stored.sends)) ? passed : undefined;
  const beforeLoad = sender.ledgers.findLast(({ ledgerId }) => !isLoadedSince(ledgerId, sender));
  if (yield* exceeds(beforeLoad, sender.sends)) return passed;
  // Before its first count, a mirror can have a long history, for which no counter could vouch.
  if (stored === undefined) return undefined;
  // The load has reset the counter. So an earlier entry has a receipt only if the replicator has sent it after the load.
  const after = later(endOfCount(stored), positionBefore(first));
  if (!isAfter(beforeLoad, after)) return undefined;
  return (yield* exceeds(after, sender.sends)) ? lowestPosition([beforeLoad, passed]) : undefined;
}

/** True if the standby's replicator has passed more than `sends` of the standby's own messages after a position. */
function* hasMoreOwn(
  standby: ClassicSide,
  { to, first, passed }: Passage,
  after: SourcePosition | undefined,
  sends: number,
): Reading<boolean> {
  const start = later(after, prefixOf(allBefore(standby, first, MAX_EARLIER_ENTRIES)));
  const ranges = withoutRanges(upTo(passed), upTo(start));
  if (entriesIn(standby, ranges) <= sends) return false;
  let own = 0;
  yield* readRanges(standby, ranges, (_, entry) => {
    if (entry.metadata.replicatedFrom === undefined && isMeantFor(to, entry)) own++;
    return own <= sends;
  });
  return own > sends;
}

/** If the ledger of the count is deleted, the broker shows only that it has loaded the topic before some deleted entries. */
function continuesCount(sender: Sender, earlier: SendCount): boolean {
  const listed = sender.ledgers.reduce((sum, { entryId }) => sum + Number(entryId) + 1, 0);
  return isLoadedSince(earlier.ledgerId, sender) || (sender.added > listed + 1 && sender.sends >= earlier.sends);
}
