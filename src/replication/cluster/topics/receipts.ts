/**
 * Asks the peers whether they still have the copies that they have confirmed. A failover of a peer removes copies without a sign, so a
 * wait cannot rely on a confirmation from before its call.
 */
import type { MessageHashes } from '../../send-queue/index.js';
import { lacksCopies, type SegmentRecord, sourcesToCheck } from '../../send-queue/internal.js';
import type { Errand } from './errand.js';
import type { Pair } from './pair.js';

/** The checks of one wait that are under way for one peer. */
const CHECKS_AT_ONCE = 512;

/** What a peer had confirmed at one moment. Its windows only advance, so any later check can be compared with these records. */
export interface Receipt<Data, Message extends MessageHashes> {
  readonly pair: Pair<Data, Message>;
  readonly records: readonly SegmentRecord[];
}

export function receiptOf<Data, Message extends MessageHashes>(pair: Pair<Data, Message>): Receipt<Data, Message> {
  return { pair, records: pair.open?.loop.records() ?? pair.records };
}

/** Resolves when the peer has confirmed all writes so far, or when the pair is closed. */
export function nextReceipt<Data, Message extends MessageHashes>(
  errand: Errand,
  pair: Pair<Data, Message>,
): Promise<Receipt<Data, Message>> {
  const span = pair.wake();
  // A moment later, a healing can have moved the cursor back.
  return errand.find(pair, () => (span.isConfirmed || pair.isClosed ? receiptOf(pair) : undefined));
}

/** Resolves when the loop has examined the signs of a restore that it has now. The cursor passes a dropped batch before that. */
export function untilSearched<Data, Message extends MessageHashes>(
  errand: Errand,
  pair: Pair<Data, Message>,
  segmentId?: number,
): Promise<void> {
  const hasEnded = pair.open?.loop.markSearches(segmentId);
  return errand.watch(pair, () => hasEnded?.() ?? true);
}

/** Resolves when one round of checks has found the copies of all receipts. Lost copies are sent again first. */
export async function untilAllKept<Data, Message extends MessageHashes>(
  errand: Errand,
  first: readonly Receipt<Data, Message>[],
): Promise<void> {
  const senders = [...new Set(first.map(({ pair }) => pair.sender))];
  const countStarts = (): number => senders.reduce((sum, { starts }) => sum + starts, 0);
  let receipts = first;
  for (let rounds = 1; ; rounds++) {
    const starts = countStarts();
    const ofPeers = senders.map((sender) => receipts.filter(({ pair }) => pair.sender === sender));
    const lost = new Set((await Promise.all(ofPeers.map((ofPeer) => findLost(errand, ofPeer)))).flat());
    // An outage often ends with a failover, so the checks from before its end do not count.
    if (lost.size === 0 && countStarts() === starts) return;
    await errand.backOff(rounds);
    receipts = await Promise.all(receipts.map((one) => (lost.has(one) ? nextReceipt(errand, one.pair) : one)));
  }
}

/** Takes the receipts of one peer, and returns those whose copies it lacks. Their pairs then compare all their progress again. */
export async function findLost<Data, Message extends MessageHashes>(
  errand: Errand,
  receipts: readonly Receipt<Data, Message>[],
): Promise<Receipt<Data, Message>[]> {
  const withCopies = receipts.filter(({ records }) => sourcesToCheck(records).length > 0);
  const lost: Receipt<Data, Message>[] = [];
  for (let i = 0; i < withCopies.length; i += CHECKS_AT_ONCE) {
    const some = withCopies.slice(i, i + CHECKS_AT_ONCE);
    // A link keeps its jobs through an outage, also those of a wait that has ended.
    await errand.poll(() => some.every(({ pair }) => pair.isClosed || pair.sender.isRunning));
    const areLost = await Promise.all(some.map((receipt) => isLost(errand, receipt)));
    lost.push(...some.filter((_, index) => areLost[index]));
  }
  return lost;
}

/** A closed pair needs no copies. */
async function isLost<Data, Message extends MessageHashes>(
  errand: Errand,
  receipt: Receipt<Data, Message>,
): Promise<boolean> {
  const { pair } = receipt;
  const closing = errand.watch(pair, () => pair.isClosed).then(() => false);
  return Promise.race([closing, errand.insist('a check', () => check(receipt), pair.place)]);
}

/** Returns true if the peer lacks copies. */
async function check<Data, Message extends MessageHashes>({ pair, records }: Receipt<Data, Message>): Promise<boolean> {
  if (pair.isClosed) return false;
  const answer = await pair.sender.link.check(pair.topic.id, sourcesToCheck(records));
  if (pair.isClosed) return false;
  if (answer.type === 'failed') throw new Error(answer.reason);
  if (answer.type === 'described' && !lacksCopies(records, answer.segments)) return false;
  pair.takeLoss();
  return true;
}
