/** A position in a topic as one number, so that `<` compares two. The entry id -1 is before the first entry of a ledger. */
export type Position = number;

export interface MessageId {
  readonly ledgerId: bigint;
  readonly entryId: bigint;
}

const PER_LEDGER = 1_000_000;

export const positionAt = (ledgerId: number, entryId: number): Position => ledgerId * PER_LEDGER + entryId + 1;
export const ledgerOf = (position: Position): number => Math.floor(position / PER_LEDGER);
export const entryOf = (position: Position): number => position - ledgerOf(position) * PER_LEDGER - 1;
export const showPosition = (position: Position): string => `${ledgerOf(position)}:${entryOf(position)}`;

export function toMessageId(position: Position): MessageId {
  return { ledgerId: BigInt(ledgerOf(position)), entryId: BigInt(entryOf(position)) };
}

/** Clients use the highest 64-bit number for "the end". It becomes a number that no world reaches. */
export function fromMessageId({ ledgerId, entryId }: MessageId): Position {
  return positionAt(Math.min(Number(ledgerId), 1e9), Math.min(Number(entryId), PER_LEDGER - 3));
}
