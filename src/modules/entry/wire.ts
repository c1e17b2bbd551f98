/**
 * Reads and writes protobuf's wire format. The reader returns offsets instead of values. It rejects varints of more
 * than ten bytes, lengths beyond the end, field number 0, and groups.
 */
import { IsthmusError, type IsthmusErrorCode } from '../errors.js';
import { allocate, forbidTransfer } from './memory.js';

export const VARINT = 0;
export const FIXED64 = 1;
export const BYTES = 2;
export const FIXED32 = 5;

/** Reads the fields of one message. `next()` moves to the next field and sets the public properties. */
export class WireReader {
  field = 0;
  wireType = 0;
  tagStart = 0;
  /** The offset of the field's value. For a field with bytes, this is after the length. */
  valueStart = 0;
  valueEnd = 0;
  /** The low and high 32 bits of the last varint. */
  low = 0;
  high = 0;

  constructor(
    private readonly bytes: Uint8Array,
    private at: number,
    private end: number,
    private readonly code: IsthmusErrorCode,
    private readonly what: string,
  ) {}

  /** Repositions the reader on the protobuf message at `[start..end)` of the same buffer. */
  moveTo(start: number, end: number): void {
    this.at = start;
    this.tagStart = start;
    this.end = end;
  }

  /** Moves to the next field. Returns false at the end of the protobuf message. */
  next(): boolean {
    const { bytes, end } = this;
    if (this.at >= end) return false;
    this.tagStart = this.at;
    let tag = bytes[this.at] as number;
    if (tag < 0x80) this.at++;
    else {
      this.varint();
      tag = this.low;
      // A protobuf tag has at most 32 bits. Treat a larger tag as 0, which is rejected as invalid.
      if (this.high !== 0) tag = 0;
    }
    const field = tag >>> 3;
    if (field === 0) this.refuse('has a field number outside 1..2^29-1');
    const wireType = tag & 7;
    this.field = field;
    this.wireType = wireType;
    this.valueStart = this.at;
    if (wireType === VARINT || wireType === BYTES) {
      const byte = this.at < end ? (bytes[this.at] as number) : 0x80;
      if (byte < 0x80) {
        this.at++;
        this.low = byte;
        this.high = 0;
      } else {
        this.varint();
      }
      if (wireType === BYTES) {
        this.valueStart = this.at;
        if (this.high !== 0 || this.low >>> 0 > end - this.at)
          this.refuse('has a field that is longer than the remaining bytes');
        this.at += this.low >>> 0;
      }
    } else {
      if (wireType === FIXED64) this.at += 8;
      else if (wireType === FIXED32) this.at += 4;
      else this.refuse(`has the unsupported wire type ${wireType}`);
      if (this.at > end) this.refuse('ends inside a field');
    }
    this.valueEnd = this.at;
    return true;
  }

  /** Throws unless the current field has this wire type. */
  expect(wireType: number): void {
    if (this.wireType !== wireType) {
      this.refuse(`has field ${this.field} with wire type ${this.wireType} instead of ${wireType}`);
    }
  }

  refuse(rule: string): never {
    throw new IsthmusError(this.code, `${this.what} ${rule} (at byte ${this.tagStart})`);
  }

  private varint(): void {
    const bytes = this.bytes;
    let at = this.at;
    const end = this.end;
    let byte = at < end ? (bytes[at++] as number) : this.refuse('ends inside a number');
    let low = byte & 0x7f;
    let high = 0;
    if (byte > 0x7f) {
      let shift = 7;
      do {
        byte = at < end ? (bytes[at++] as number) : this.refuse('ends inside a number');
        const bits = byte & 0x7f;
        if (shift < 28) low |= bits << shift;
        else if (shift === 28) {
          low |= bits << 28;
          high = bits >>> 4;
        } else if (shift < 64) high |= bits << (shift - 32);
        else this.refuse('has a number of more than ten bytes');
        shift += 7;
      } while (byte > 0x7f);
    }
    this.low = low;
    this.high = high;
    this.at = at;
  }
}

/** A view of `bytes[start..end)`. Faster than `subarray` on a Node `Buffer`. */
export function viewOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

const ASCII = new Uint8Array(64);

/** Encodes a short ASCII text, which is much faster than a call of the encoder. The next call overwrites the result. */
export function shortAscii(text: string): Uint8Array | undefined {
  if (text.length > ASCII.length) return undefined;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return undefined;
    ASCII[i] = code;
  }
  return ASCII.subarray(0, text.length);
}

/** Decodes UTF-8. Invalid bytes become U+FFFD. */
export function decodeText(bytes: Uint8Array, start: number, end: number): string {
  return decoder.decode(bytes.subarray(start, end));
}

export function toUint64(high: number, low: number): bigint {
  return high === 0 ? BigInt(low >>> 0) : (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
}

/** Writes an unsigned 32-bit number as a varint and returns the offset after it. */
export function writeVarint(target: Uint8Array, at: number, value: number): number {
  let rest = value;
  let to = at;
  while (rest > 0x7f) {
    target[to++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[to++] = rest;
  return to;
}

/** Writes a big-endian unsigned 32-bit number and returns the offset after it. */
export function writeUint32(target: Uint8Array, at: number, value: number): number {
  target[at] = value >>> 24;
  target[at + 1] = (value >>> 16) & 0xff;
  target[at + 2] = (value >>> 8) & 0xff;
  target[at + 3] = value & 0xff;
  return at + 4;
}

/** Reads a big-endian unsigned 32-bit number. The caller checks the bounds. */
export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)) >>>
    0
  );
}

/** Copies `source[start..end)` into `target`, and returns the next write offset. A loop is fastest for short ranges. */
export function copyBytes(target: Uint8Array, at: number, source: Uint8Array, start: number, end: number): number {
  if (end - start > 24) target.set(end - start === source.length ? source : viewOf(source, start, end), at);
  else for (let from = start, to = at; from < end; from++, to++) target[to] = source[from] as number;
  return at + end - start;
}

/** Writes the fields of a message. With `take`, it writes many results one after the other, without copying them again. */
export class WireWriter {
  private bytes: Uint8Array;
  /** The buffer of `bytes`, once results may share it. */
  private buffer: ArrayBuffer | undefined;
  /** The offset of the present message. Earlier bytes belong to results. */
  private start = 0;
  private length = 0;

  /** With `leastBytes`, the writer has buffers of at least that size for its results. */
  constructor(private readonly leastBytes = 0) {
    this.bytes = leastBytes > 0 ? new Uint8Array(0) : allocate(256);
  }

  private reserve(more: number): void {
    if (this.length + more <= this.bytes.length) return;
    const { size } = this;
    const grown = new Uint8Array(Math.max(this.leastBytes, 2 * size, size + more));
    if (this.leastBytes > 0 && forbidTransfer !== undefined) {
      this.buffer = grown.buffer;
      forbidTransfer(this.buffer);
    }
    this.length = copyBytes(grown, 0, this.bytes, this.start, this.length);
    this.start = 0;
    this.bytes = grown;
  }

  /** Writes a number of up to 64 bits. A negative one is written in two's complement. */
  uint64(field: number, value: bigint | number): void {
    this.reserve(20);
    this.length = writeVarint(this.bytes, this.length, (field << 3) | VARINT);
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) {
      // Arithmetic on a bigint allocates, and this runs for each message.
      let small = value;
      for (; small > 0x7f; small = Math.floor(small / 0x80)) this.bytes[this.length++] = (small & 0x7f) | 0x80;
      this.bytes[this.length++] = small;
      return;
    }
    let rest = BigInt.asUintN(64, BigInt(value));
    while (rest > 0x7fn) {
      this.bytes[this.length++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.bytes[this.length++] = Number(rest);
  }

  uint32(field: number, value: number): void {
    this.reserve(10);
    this.length = writeVarint(this.bytes, this.length, (field << 3) | VARINT);
    this.length = writeVarint(this.bytes, this.length, value);
  }

  bytesField(field: number, value: Uint8Array): void {
    this.reserve(10 + value.length);
    this.length = writeVarint(this.bytes, this.length, ((field << 3) | BYTES) >>> 0);
    this.length = writeVarint(this.bytes, this.length, value.length);
    this.bytes.set(value, this.length);
    this.length += value.length;
  }

  text(field: number, value: string): void {
    this.bytesField(field, shortAscii(value) ?? encoder.encode(value));
  }

  /** Writes a 64-bit number, given as two 32-bit halves. */
  uint64Halves(field: number, high: number, low: number): void {
    if (high === 0) this.uint32(field, low >>> 0);
    else this.uint64(field, toUint64(high, low));
  }

  raw(source: Uint8Array): void {
    this.reserve(source.length);
    this.bytes.set(source, this.length);
    this.length += source.length;
  }

  /** Appends `source[start..end)`, which must consist of complete, encoded protobuf fields. */
  copy(source: Uint8Array, start: number, end: number): void {
    this.reserve(end - start);
    this.length = copyBytes(this.bytes, this.length, source, start, end);
  }

  /** Appends a copy of the protobuf field that `reader` has just read, with its field number changed to `field`. */
  retagged(field: number, reader: WireReader, source: Uint8Array): void {
    this.reserve(20);
    this.length = writeVarint(this.bytes, this.length, ((field << 3) | reader.wireType) >>> 0);
    if (reader.wireType === BYTES) {
      this.length = writeVarint(this.bytes, this.length, reader.valueEnd - reader.valueStart);
    }
    this.copy(source, reader.valueStart, reader.valueEnd);
  }

  /** The number of bytes written so far. */
  get size(): number {
    return this.length - this.start;
  }

  /** Begins a new message, and leaves `gap` bytes for the caller to fill in. */
  clear(gap = 0): void {
    this.length = this.start;
    this.reserve(gap);
    this.length += gap;
  }

  /** The bytes written so far, as a view that is valid only until the next write. */
  written(): Uint8Array {
    return this.bytes.subarray(this.start, this.length);
  }

  /** The bytes written so far, which no later write changes. */
  take(): Uint8Array {
    if (this.buffer === undefined) return this.written().slice();
    const taken = new Uint8Array(this.buffer, this.start, this.size);
    this.start = this.length;
    return taken;
  }
}
