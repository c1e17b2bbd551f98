/** Whether others have moved a cursor, when a broker has deleted a ledger between two readings. */
import { expect, it } from 'vitest';
import { CursorHistory } from '../../../../src/classic/decide/sync/cursor-history.js';
import { LAST_ID } from '../../../../src/modules/entry/index.js';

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
