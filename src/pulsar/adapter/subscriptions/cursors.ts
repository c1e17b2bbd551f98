/** Reads the ledgers and the acknowledgements of a partition from its internal statistics. */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { checkInteger, show } from '../../../modules/errors.js';
import { type PartitionCursors, type PositionRanges, unionOf } from '../../../supervisor/core/subscriptions/index.js';
import { objectOf } from '../admin/index.js';
import type { EntryPosition } from '../protocol/index.js';
import { boundAt } from '../reading/index.js';

/** The default of the brokers' setting `replicatorPrefix`, with the dot before the name of the destination. */
export const REPLICATOR = 'pulsar.repl.';

interface Cursors extends Pick<PartitionCursors, 'ledgers' | 'acknowledged'> {
  /** By destination cluster: the entries that the brokers' replicator has passed. */
  readonly replicated: PartitionCursors['acknowledged'];
  /** The positions before the first entry. */
  readonly deleted: PositionRanges;
  /** The position before the newest ledger. */
  readonly floor: SourcePosition | undefined;
}

/** Throws for anything unknown, because a ledger that is not listed counts as consumed. */
export function parseCursors(value: unknown): Cursors {
  const { ledgers, lastConfirmedEntry, cursors } = objectOf(value);
  if (!Array.isArray(ledgers) || ledgers.length === 0)
    throw new Error(`ledgers is ${show(ledgers)}: must list a ledger`);
  const last = positionIn(lastConfirmedEntry);
  const ends = ledgers.map(objectOf).map((ledger) => {
    const ledgerId = BigInt(checkInteger('ledgerId', ledger.ledgerId));
    // An open ledger is listed without entries.
    const entryId = ledgerId === last.ledgerId ? last.entryId : BigInt(checkInteger('entries', ledger.entries) - 1);
    return { ledgerId, entryId };
  });
  // A new subscription of an emptied topic stands at the start of a deleted ledger, whose entries it never gets.
  const deleted = rangeOf(undefined, { ledgerId: ends[0]?.ledgerId ?? 0n, entryId: -1n });
  const all = Object.entries(objectOf(cursors)).map(
    ([name, one]) => [subscriptionOfCursor(name), unionOf(deleted, rangesIn(one))] as const,
  );
  const replicators = all.filter(([name]) => name.startsWith(REPLICATOR));
  return {
    deleted,
    floor: boundAt({ ledgerId: ends.at(-1)?.ledgerId ?? 0n, entryId: -1n }),
    ledgers: ends.filter(({ ledgerId, entryId }) => entryId >= 0n && ledgerId <= last.ledgerId),
    acknowledged: new Map(all),
    replicated: new Map(replicators.map(([name, passed]) => [name.slice(REPLICATOR.length), passed])),
  };
}

/** True if a shadow topic follows the partition. Its replicator forwards copies too, so it would repeat each barrier for ever. */
export function hasShadows({ acknowledged }: Pick<Cursors, 'acknowledged'>): boolean {
  return [...acknowledged.keys()].some((name) => name.startsWith('pulsar.repl-'));
}

/** The other facts of statistics that `parseCursors` has accepted. A missing one gets the value that proves the least. */
export function parseProgress(value: unknown) {
  const { ledgers, entriesAddedCounter, lastLedgerCreatedTimestamp: began } = objectOf(value);
  const idAt = (index: number) => BigInt(checkInteger('ledgerId', objectOf([ledgers].flat().at(index)).ledgerId));
  const added = typeof entriesAddedCounter === 'number' ? entriesAddedCounter : Number.POSITIVE_INFINITY;
  const newestLedgerBegan = typeof began === 'string' ? began : undefined;
  return { oldestLedger: idAt(0), newestLedger: idAt(-1), newestLedgerBegan, added };
}

/** The name of a durable cursor is encoded like a field of a form. That of a reader is not. */
export function subscriptionOfCursor(name: string): string {
  if (!/[%+]/.test(name)) return name;
  return new URLSearchParams(`name=${name.replaceAll('&', '%26')}`).get('name') ?? name;
}

function rangesIn(cursor: unknown): PositionRanges {
  const { markDeletePosition, individuallyDeletedMessages: listed } = objectOf(cursor);
  const list = /^\[(.*)\]$/.exec(String(listed))?.[1];
  if (list === undefined) throw new Error(`individuallyDeletedMessages is ${show(listed)}: must be a list of ranges`);
  const singles = (list === '' ? [] : list.split(',')).flatMap((range) => {
    const [, after = range, through] = /^ ?\((.+)\.\.(.+)\]$/.exec(range) ?? [];
    return rangeOf(positionIn(after), positionIn(through));
  });
  return unionOf(rangeOf(undefined, positionIn(markDeletePosition)), singles);
}

function rangeOf(after: EntryPosition | undefined, through: EntryPosition): PositionRanges {
  const end = boundAt(through);
  return end === undefined ? [] : [[boundAt(after), end]];
}

function positionIn(text: unknown): EntryPosition {
  const [, ledger, entry] = /^(-?\d+):(-?\d+)$/.exec(String(text)) ?? [];
  if (ledger === undefined || entry === undefined) throw new Error(`a position is ${show(text)}: must be ledger:entry`);
  return { ledgerId: BigInt(ledger), entryId: BigInt(entry) };
}
