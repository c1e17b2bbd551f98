/** Reads and writes properties. Entries and the messages of a batch store them as KeyValue fields. */
import type { IsthmusErrorCode } from '../errors.js';
import { KeyValue, MOVED_POSITION_PROPERTY, SOURCE_POSITION_PROPERTY } from './fields.js';
import { BYTES, decodeText, WireReader, WireWriter } from './wire.js';

const POSITION_KEY = new TextEncoder().encode(SOURCE_POSITION_PROPERTY);
/** The shorter of the two names. */
const MOVED_KEY = /* @__PURE__ */ new TextEncoder().encode(MOVED_POSITION_PROPERTY);

/** Returns the offsets of a property: key start, key end, value start, value end. */
export function locateKeyValue(
  bytes: Uint8Array,
  start: number,
  end: number,
  code: IsthmusErrorCode,
): [number, number, number, number] {
  const reader = new WireReader(bytes, start, end, code, 'a property');
  let keyStart = -1;
  let keyEnd = -1;
  let valueStart = -1;
  let valueEnd = -1;
  while (reader.next()) {
    if (reader.field === KeyValue.key) {
      reader.expect(BYTES);
      keyStart = reader.valueStart;
      keyEnd = reader.valueEnd;
    } else if (reader.field === KeyValue.value) {
      reader.expect(BYTES);
      valueStart = reader.valueStart;
      valueEnd = reader.valueEnd;
    }
  }
  if (keyStart < 0 || valueStart < 0) reader.refuse('has no key or no value, which are required');
  return [keyStart, keyEnd, valueStart, valueEnd];
}

/** True for a valid property as clients write it: a key and then a value, each shorter than 128 bytes. It needs no reader. */
export function isShortKeyValue(bytes: Uint8Array, start: number, end: number): boolean {
  const keyLength = bytes[start + 1] as number;
  const at = start + 2 + keyLength;
  if (!(at + 2 <= end) || bytes[start] !== 0x0a || bytes[at] !== 0x12) return false;
  const valueLength = bytes[at + 1] as number;
  return (keyLength | valueLength) < 0x80 && at + 2 + valueLength === end;
}

/** Reads one property. Throws an error with `code` if it is malformed. */
export function readKeyValue(bytes: Uint8Array, start: number, end: number, code: IsthmusErrorCode): [string, string] {
  const [keyStart, keyEnd, valueStart, valueEnd] = locateKeyValue(bytes, start, end, code);
  return [decodeText(bytes, keyStart, keyEnd), decodeText(bytes, valueStart, valueEnd)];
}

/** True if this property contains the source position. Throws `malformedEntry` if the property is malformed. */
export function isPositionProperty(bytes: Uint8Array, start: number, end: number): boolean {
  if (isShortKeyValue(bytes, start, end) && (bytes[start + 1] as number) < MOVED_KEY.length) return false;
  const [keyStart, keyEnd] = locateKeyValue(bytes, start, end, 'malformedEntry');
  // The two names have different lengths.
  const key = keyEnd - keyStart === MOVED_KEY.length ? MOVED_KEY : POSITION_KEY;
  if (keyEnd - keyStart !== key.length) return false;
  for (let i = 0; i < key.length; i++) if (bytes[keyStart + i] !== key[i]) return false;
  return true;
}

/** Encodes a key-value pair: a property (text value) or an encryption key (binary value). */
export function keyValue(key: string, value: string | Uint8Array): Uint8Array {
  const writer = new WireWriter();
  writer.text(KeyValue.key, key);
  if (typeof value === 'string') writer.text(KeyValue.value, value);
  else writer.bytesField(KeyValue.value, value);
  return writer.written();
}
