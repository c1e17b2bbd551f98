/**
 * Reads and writes the commands that come with every entry: SEND, SEND_RECEIPT and MESSAGE. The general protobuf library would
 * take several times as long and create many objects.
 */
import { WireReader } from '../../../modules/entry/index.js';
import type { AckPosition } from './types.js';

/** The type number of each command. It is also the number of the command's field in BaseCommand. */
const SEND = 6;
const SEND_RECEIPT = 7;
const MESSAGE = 9;
/** The protobuf tag of the field `type`, which is the first byte of every Pulsar command. */
const TYPE_TAG = 0x08;

/** The most bytes that a SEND command can have. */
export const MAX_SEND_BYTES = 40;

/** The tags of the flags of a SEND command. Brokers exempt a chunk from the size limit of a topic only if its send says so. */
const FLAG_TAGS = { chunk: 0x38, marker: 0x40 } as const;
export type SendFlag = keyof typeof FLAG_TAGS;

/** Writes a SEND command at an offset, and returns the offset after it. The ids are 0..2^63-1. */
export function writeSend(
  target: Uint8Array,
  start: number,
  producerId: bigint,
  sequenceId: bigint,
  messages: number,
  flag?: SendFlag,
): number {
  const sizeAt = start + 3;
  target[start] = TYPE_TAG;
  target[start + 1] = SEND;
  target[start + 2] = (SEND << 3) | 2;
  target[sizeAt + 1] = 0x08;
  let at = writeId(target, sizeAt + 2, producerId);
  target[at] = 0x10;
  at = writeId(target, at + 1, sequenceId);
  target[at] = 0x18;
  at = writeId(target, at + 1, messages);
  if (flag !== undefined) {
    target[at++] = FLAG_TAGS[flag];
    target[at++] = 1;
  }
  target[sizeAt] = at - sizeAt - 1;
  return at;
}

function writeId(target: Uint8Array, start: number, id: bigint | number): number {
  let at = start;
  let rest = Number(id);
  if (rest > Number.MAX_SAFE_INTEGER) {
    let wide = BigInt(id);
    for (; wide > 0x7fn; wide >>= 7n) target[at++] = Number(wide & 0x7fn) | 0x80;
    target[at++] = Number(wide);
    return at;
  }
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 128)) target[at++] = (rest % 128) | 0x80;
  for (; rest > 0x7f; rest >>= 7) target[at++] = (rest & 0x7f) | 0x80;
  target[at++] = rest;
  return at;
}

/** Reads MESSAGE and SEND_RECEIPT commands. After each call of `read`, the fields contain the values of that command. */
export class EntryCommandReader {
  /** The id of the producer or consumer that the command is for. */
  endpointId = 0n;
  /** The sequence id of the stored entry. Only SEND_RECEIPT has one. */
  sequenceId = 0n;
  /** The position of the entry; undefined if the broker has sent none. */
  position: AckPosition | undefined;

  /** Decodes a MESSAGE or SEND_RECEIPT command. Returns undefined for other command types. Throws on malformed bytes. */
  read(bytes: Uint8Array, start: number, end: number): 'message' | 'sendReceipt' | undefined {
    const type = bytes[start] === TYPE_TAG ? bytes[start + 1] : undefined;
    if (type !== MESSAGE && type !== SEND_RECEIPT) return undefined;
    this.position = undefined;
    const reader = new WireReader(bytes, start, end, 'malformedEntry', 'a command');
    while (reader.next()) {
      if (reader.field !== type) continue;
      this.readBody(reader, type);
      return type === MESSAGE ? 'message' : 'sendReceipt';
    }
    return undefined;
  }

  private readBody(reader: WireReader, type: typeof MESSAGE | typeof SEND_RECEIPT): void {
    const { valueEnd: end } = reader;
    let ackSet: readonly bigint[] | undefined;
    reader.moveTo(reader.valueStart, end);
    while (reader.next()) {
      if (reader.field === (type === MESSAGE ? 2 : 3)) {
        const { valueEnd } = reader;
        this.position = readPosition(reader);
        reader.moveTo(valueEnd, end);
      } else if (reader.field === 1) this.endpointId = signed(reader);
      else if (reader.field === 2) this.sequenceId = signed(reader);
      else if (reader.field === 4 && type === MESSAGE) ackSet = [...(ackSet ?? []), signed(reader)];
    }
    if (ackSet !== undefined && this.position !== undefined) this.position = { ...this.position, ackSet };
  }
}

/** Decodes an entry's position, converting the unsigned wire values to signed ids. Returns undefined for ledger id -1. */
function readPosition(reader: WireReader): AckPosition | undefined {
  reader.moveTo(reader.valueStart, reader.valueEnd);
  let ledgerId = -1n;
  let entryId = 0n;
  while (reader.next()) {
    if (reader.field === 1) ledgerId = signed(reader);
    else if (reader.field === 2) entryId = signed(reader);
  }
  return ledgerId < 0n ? undefined : { ledgerId, entryId };
}

function signed({ high, low }: WireReader): bigint {
  if (high === 0) return BigInt(low >>> 0);
  return BigInt.asIntN(64, (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0));
}
