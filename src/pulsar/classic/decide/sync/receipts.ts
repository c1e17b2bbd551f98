/**
 * A replicator's cursor passes a message when the other cluster confirms that it has stored the copy. That receipt outlasts the copy.
 * But the cursor also passes messages without a receipt: a new cursor begins at the end, and a backlog can be cleared or expire.
 * This finds the messages for which the cursor proves nothing: they are older than the cursor, or the broker has counted too few sends.
 */

import { type PositionRanges, prefixOf, withoutRanges } from '../../../../core/subscriptions/index.js';
import { later, positionBefore, type SourcePosition } from '../../../../modules/entry/index.js';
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

/** True if the standby's replicator has passed more of the standby's own messages than it has sent. */
export function* hasPassedUnsent(
  standby: ClassicSide,
  { to, first, passed }: Passage,
  { sender, earlier }: Receipts,
): Reading<boolean> {
  if (sender === undefined || !Number.isFinite(sender.added)) return false;
  const { after, sends } = sendsSince(sender, earlier?.to === to ? earlier : undefined);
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

/** Returns a position, and a number that includes each send of a later entry. A count from before the last load is useless. */
function sendsSince(sender: Sender, earlier: SendCount | undefined) {
  if (earlier !== undefined && isLoadedSince(earlier.ledgerId, sender))
    return { after: endOfCount(earlier), sends: sender.sends - earlier.sends };
  const beforeLoad = sender.ledgers.findLast(({ ledgerId }) => !isLoadedSince(ledgerId, sender));
  return { after: beforeLoad, sends: sender.sends };
}
