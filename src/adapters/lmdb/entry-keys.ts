/**
 * Keys of stored entries: topic id, segment id and entry id as big-endian numbers, so that entries sort in order. The ledger id
 * of a position is the segment id, which makes positions unique within a topic.
 */
import type { SourcePosition } from '../../modules/entry/index.js';

const KEY_BYTES = 20;
const TWO_32 = 0x1_0000_0000;

/** Returns the key of an entry. `topicId` has at most 32 bits; the other ids are safe integers. */
export function entryKey(topicId: number, segmentId: number, entryId: number): Uint8Array {
  const key = Buffer.allocUnsafe(KEY_BYTES);
  key.writeUInt32BE(topicId, 0);
  writeUint64(key, 4, segmentId);
  writeUint64(key, 12, entryId);
  return key;
}

export function positionOf(segmentId: number, entryId: number): SourcePosition {
  return { ledgerId: BigInt(segmentId), entryId: BigInt(entryId) };
}

/** Returns the id of the segment's first entry after the given position, which may belong to another segment. */
export function firstAfter(segmentId: number, after: SourcePosition | undefined): number {
  if (after === undefined || after.ledgerId < BigInt(segmentId)) return 0;
  return after.ledgerId > BigInt(segmentId) ? Number.MAX_SAFE_INTEGER : Number(after.entryId) + 1;
}

function writeUint64(target: Buffer, at: number, value: number): void {
  target.writeUInt32BE(Math.floor(value / TWO_32), at);
  target.writeUInt32BE(value % TWO_32, at + 4);
}
