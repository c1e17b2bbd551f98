/**
 * Writes a record as an item of a batch: `{"key":...,"payload":...}`. A payload that is one JSON value is copied byte for byte,
 * any other payload is sent as base64. The target server chooses the partition.
 */
import { Buffer, isUtf8 } from 'node:buffer';
import { afterPlainText, isJson, isSpace, MAX_BODY_DEPTH } from './json.js';
import type { SourceRecord } from './record.js';

/** A payload is inside the batch, its list of messages, and one message. */
const MAX_DEPTH = MAX_BODY_DEPTH - 3;

export interface SendItem {
  readonly record: SourceRecord;
  /** Caches whether the record's payload is valid JSON. Undefined until the record is first encoded for a request. */
  raw?: boolean;
  /** True if the target server refused the raw payload. The payload is then sent as base64. */
  asBase64: boolean;
}

export function sendItem(record: SourceRecord): SendItem {
  return { record, asBase64: false };
}

export function goesRaw(item: SendItem): boolean {
  if (item.asBase64) return false;
  item.raw ??= isRawJson(item.record.payload);
  return item.raw;
}

/** True if a payload can be copied into a batch: one JSON value in valid UTF-8, without surrounding white space. */
export function isRawJson(bytes: Uint8Array): boolean {
  if (isSpace(bytes[0]) || isSpace(bytes[bytes.length - 1])) return false;
  return isJson(bytes, MAX_DEPTH) && isUtf8(bytes);
}

export function writeItem(body: BodyWriter, item: SendItem): void {
  const { key, payload } = item.record;
  body.ascii('{');
  if (key.length > 0) {
    if (isUtf8(key)) body.ascii('"key":').text(key).ascii(',');
    else body.ascii('"key":"').base64(key).ascii('","key_encoding":"base64",');
  }
  if (goesRaw(item)) body.ascii('"payload":').bytes(payload).ascii('}');
  else body.ascii('"payload":"').base64(payload).ascii('","payload_encoding":"base64"}');
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** A growing buffer for a request body. Reduce `length` to drop the last bytes. */
export class BodyWriter {
  length = 0;

  constructor(private buffer: Buffer) {}

  taken(): Uint8Array {
    return this.buffer.subarray(0, this.length);
  }

  ascii(text: string): this {
    this.reserve(text.length);
    for (let i = 0; i < text.length; i++) this.buffer[this.length++] = text.charCodeAt(i);
    return this;
  }

  bytes(bytes: Uint8Array): this {
    this.reserve(bytes.length);
    this.buffer.set(bytes, this.length);
    this.length += bytes.length;
    return this;
  }

  base64(bytes: Uint8Array): this {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
    this.reserve(text.length);
    this.length += this.buffer.write(text, this.length, 'latin1');
    return this;
  }

  text(utf8: Uint8Array): this {
    if (afterPlainText(utf8, 0) === utf8.length) return this.ascii('"').bytes(utf8).ascii('"');
    return this.bytes(encoder.encode(JSON.stringify(decoder.decode(utf8))));
  }

  private reserve(more: number): void {
    const needed = this.length + more;
    if (needed <= this.buffer.length) return;
    const grown = Buffer.alloc(Math.max(needed, this.buffer.length * 2));
    grown.set(this.taken());
    this.buffer = grown;
  }
}
