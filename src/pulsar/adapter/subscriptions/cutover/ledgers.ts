/** Lists the ledgers of a segment, for which brokers have no request. A reader at the start of one stands at the end of the one before. */
import { isAfter, type SourcePosition } from '../../../../modules/entry/index.js';
import { deletedUpTo, entryAt, entryUpTo, lastEntryOf } from '../../reading/index.js';

type Place = Parameters<typeof deletedUpTo>[0];

/** See `PartitionCursors.ledgers`. `before` is an earlier result, whose closed ledgers need no reader. */
export async function ledgersOf(place: Place, before: readonly SourcePosition[]): Promise<readonly SourcePosition[]> {
  const [last, deleted] = await Promise.all([
    lastEntryOf(place.client, place.topic, place.readerName),
    deletedUpTo(place),
  ]);
  const newestFirst: SourcePosition[] = [];
  for (let end = entryAt(last); end !== undefined && isAfter(end, deleted);) {
    const { ledgerId } = end;
    newestFirst.push(end);
    const index = before.findLastIndex((one) => one.ledgerId === ledgerId);
    if (index >= 0) return [...before.slice(0, index).filter((one) => isAfter(one, deleted)), ...newestFirst.reverse()];
    end = await entryUpTo(place, { ledgerId, entryId: -1n });
    // A ledger that is not listed counts as consumed, so the list must not end early.
    if (end !== undefined && end.ledgerId >= ledgerId)
      throw new Error(`the ledgers of ${place.topic} have changed while they were listed`);
  }
  return newestFirst.reverse();
}
