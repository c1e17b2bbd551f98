/** Whether others have moved a cursor, when a broker has deleted a ledger between two readings. */
import { describe, expect, it } from 'vitest';
import { LAST_ID } from '../../../../../src/modules/entry/index.js';
import { CursorHistory, isLoadedSince } from '../../../../../src/pulsar/classic/decide/sync/cursor-history.js';

const at = (ledgerId: bigint, entryId: bigint) => ({ ledgerId, entryId });
const reading = (upTo: ReturnType<typeof at>, ...ledgers: ReturnType<typeof at>[]) => ({
  ...{ cluster: 'west', newestLedger: ledgers.at(-1)?.ledgerId ?? 0n, departed: 0 },
  ...{ ledgers, acknowledged: [[undefined, upTo]] as const },
});

it.each([
  ['a gap between two known ledgers', reading(at(1n, 2n), at(1n, 2n), at(3n, 0n)), false],
  ['an entry that was unacknowledged', reading(at(1n, 1n), at(1n, 2n), at(3n, 0n)), true],
  ['a place where entries may have come and gone', reading(at(1n, 2n), at(1n, 2n)), true],
])('a deletion that passes %s', (_, before, isDisturbed) => {
  const history = new CursorHistory(before);
  history.isDisturbed = false;
  history.add(reading(at(2n, LAST_ID), at(3n, 2n)));
  expect(history.isDisturbed).toBe(isDisturbed);
});

describe('isLoadedSince', () => {
  // The ledgers 3, 5 and 7 have 4, 3 and 2 entries.
  const ledgers = [
    [3n, 3n],
    [5n, 2n],
    [7n, 1n],
  ].map(([ledgerId = 0n, entryId = 0n]) => ({ ledgerId, entryId }));

  it.each([
    [7n, 0, true],
    [5n, 2, false],
    [5n, 3, false],
    [5n, 4, true],
    [3n, 6, false],
    [3n, 7, true],
    [1n, 100, false],
    [9n, 100, false],
    [5n, Number.POSITIVE_INFINITY, false],
  ])('for the ledger %i and %d entries since the load, it is %s', (ledgerId, added, isLoaded) => {
    const reading = { cluster: 'west', ledgers, acknowledged: [], newestLedger: 7n, departed: 0, added };
    expect(isLoadedSince(ledgerId, reading)).toBe(isLoaded);
  });
});
