/**
 * Checks the syntax of JSON (RFC 8259) in bytes. `JSON.parse` would decode the text and build its objects, which takes several
 * times as long. It also drops duplicate keys, whose values may be the deepest.
 *
 * Each function `after...` gets the position of a token, and returns the position after it, or `INVALID`.
 */
const INVALID = -1;

const codeOf = (letter: string) => letter.charCodeAt(0);
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const COMMA = 0x2c;
const COLON = 0x3a;
const PLUS = 0x2b;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const LOWER_E = 0x65;
const UPPER_E = 0x45;
const LOWER_U = 0x75;
const ESCAPES: ReadonlySet<number | undefined> = new Set([...'"\\/bfnrt'].map(codeOf));
const HEX_DIGITS: ReadonlySet<number | undefined> = new Set([...'0123456789abcdefABCDEF'].map(codeOf));
const LITERALS = ['true', 'false', 'null'].map((word) => [...word].map(codeOf));

/** The deepest nesting of JSON that a target server written in Go accepts. */
export const MAX_BODY_DEPTH = 10_000;

/** True if the bytes are one JSON value with at most `maxDepth` levels. Does not check that its strings are valid UTF-8. */
export function isJson(json: Uint8Array, maxDepth: number): boolean {
  /** The closing bracket of each array or object that is open. */
  const closers: number[] = [];
  let at = 0;
  for (;;) {
    // A value begins here. Inside an object, its name comes first.
    if (closers.at(-1) === CLOSE_OBJECT) at = afterName(json, afterSpace(json, at));
    if (at === INVALID) return false;
    at = afterSpace(json, at);
    const byte = json[at];
    if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      if (closers.push(byte === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT) > maxDepth) return false;
      at = afterSpace(json, at + 1);
      if (json[at] !== closers.at(-1)) continue;
    } else {
      at = afterScalar(json, at);
      if (at === INVALID) return false;
      at = afterSpace(json, at);
    }
    // The value has ended. Closing brackets may follow, and then a comma or the end.
    while (closers.length > 0 && json[at] === closers.at(-1)) {
      closers.pop();
      at = afterSpace(json, at + 1);
    }
    if (closers.length === 0) return at === json.length;
    if (json[at++] !== COMMA) return false;
  }
}

function afterSpace(json: Uint8Array, start: number): number {
  let at = start;
  while (at < json.length && isSpace(json[at])) at++;
  return at;
}

export function isSpace(byte: number | undefined): boolean {
  return byte === SPACE || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

/** The name of a field, with its colon. */
function afterName(json: Uint8Array, start: number): number {
  const end = json[start] === QUOTE ? afterString(json, start) : INVALID;
  if (end === INVALID) return INVALID;
  const at = afterSpace(json, end);
  return json[at] === COLON ? at + 1 : INVALID;
}

function afterScalar(json: Uint8Array, start: number): number {
  const byte = json[start];
  if (byte === QUOTE) return afterString(json, start);
  return byte === MINUS || isDigit(byte) ? afterNumber(json, start) : afterLiteral(json, start);
}

function afterLiteral(json: Uint8Array, start: number): number {
  const word = LITERALS.find((letters) => letters.every((letter, i) => json[start + i] === letter));
  return word === undefined ? INVALID : start + word.length;
}

function afterString(json: Uint8Array, start: number): number {
  let at = afterPlainText(json, start + 1);
  while (json[at] === BACKSLASH) {
    const end = afterEscape(json, at);
    if (end === INVALID) return INVALID;
    at = afterPlainText(json, end);
  }
  return json[at] === QUOTE ? at + 1 : INVALID;
}

/** For each byte, 1 if a string can have it without an escape. */
const IS_PLAIN = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte >= SPACE && byte !== QUOTE && byte !== BACKSLASH),
);

/** A view for whole words costs about as much as a look at so many bytes. */
const SHORT_TEXT = 64;

/** Bytes that need no escape in a string. There may be none. */
export function afterPlainText(bytes: Uint8Array, start: number): number {
  const at = afterPlainBytes(bytes, start, Math.min(bytes.length, start + SHORT_TEXT));
  return at < start + SHORT_TEXT ? at : afterPlainBytes(bytes, afterPlainWords(bytes, at), bytes.length);
}

function afterPlainBytes(bytes: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && IS_PLAIN[bytes[at] as number] === 1) at++;
  return at;
}

const WORD_BYTES = 4;
const IN_EACH_BYTE = 0x01010101;
const HIGH_BITS = 0x80808080 | 0;

/** Looks at four bytes at once, and stops before the first word with a byte that is not plain. */
function afterPlainWords(bytes: Uint8Array, start: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const last = bytes.length - WORD_BYTES;
  let at = start;
  for (; at <= last; at += WORD_BYTES) {
    const word = view.getInt32(at, true);
    const noQuotes = word ^ (QUOTE * IN_EACH_BYTE);
    const noBackslashes = word ^ (BACKSLASH * IN_EACH_BYTE);
    // A subtraction sets the high bit of each byte that is too small: a control character, or a quote or a backslash, which are 0 here.
    const borrows = (word - SPACE * IN_EACH_BYTE) | (noQuotes - IN_EACH_BYTE) | (noBackslashes - IN_EACH_BYTE);
    if ((borrows & ~word & HIGH_BITS) !== 0) break;
  }
  return at;
}

function afterEscape(json: Uint8Array, start: number): number {
  if (json[start + 1] !== LOWER_U) return ESCAPES.has(json[start + 1]) ? start + 2 : INVALID;
  const end = start + '\\u0000'.length;
  for (let at = start + 2; at < end; at++) if (!HEX_DIGITS.has(json[at])) return INVALID;
  return end;
}

function afterNumber(json: Uint8Array, start: number): number {
  let at = json[start] === MINUS ? start + 1 : start;
  at = json[at] === ZERO ? at + 1 : afterDigits(json, at);
  if (at !== INVALID && json[at] === DOT) at = afterDigits(json, at + 1);
  if (at === INVALID || (json[at] !== LOWER_E && json[at] !== UPPER_E)) return at;
  const hasSign = json[at + 1] === PLUS || json[at + 1] === MINUS;
  return afterDigits(json, at + (hasSign ? 2 : 1));
}

/** At least one digit. */
function afterDigits(json: Uint8Array, start: number): number {
  let at = start;
  while (isDigit(json[at])) at++;
  return at === start ? INVALID : at;
}

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= ZERO && byte <= NINE;
}
