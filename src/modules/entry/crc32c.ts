/**
 * CRC32C, and the arithmetic to update a checksum when only the metadata changes, without reading the payload. The
 * difference of the metadata's checksums is multiplied by x^(8 * payload length), modulo the CRC polynomial.
 */

const POLYNOMIAL = 0x82f63b78;
/** For inputs of at least this length in bytes, a call of native code is faster. */
const NATIVE_FROM = 192;

/** Computes the CRC32C of bytes, continuing from the CRC of the bytes before them. */
export type Crc32c = (bytes: Uint8Array, previous: number) => number;

const SLICES = /* @__PURE__ */ buildSlices();

function buildSlices(): Int32Array {
  const slices = new Int32Array(8 * 256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    slices[byte] = crc;
  }
  for (let i = 256; i < slices.length; i++) {
    const previous = slices[i - 256] as number;
    slices[i] = (slices[previous & 0xff] as number) ^ (previous >>> 8);
  }
  return slices;
}

/** The unsigned CRC32C of `bytes[start..end)`. `previous` is the CRC of the bytes before them. `native` gets the long inputs. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, previous = 0, native?: Crc32c): number {
  if (native !== undefined && end - start >= NATIVE_FROM) {
    return native(end - start === bytes.length ? bytes : bytes.subarray(start, end), previous) >>> 0;
  }
  const t = SLICES;
  let crc = ~previous;
  let at = start;
  // A view reads words faster, but creating it takes as long as a hundred bytes.
  const view = end - start > 128 ? new DataView(bytes.buffer, bytes.byteOffset, end) : undefined;
  for (const stop = end - ((end - start) & 7); at < stop; at += 8) {
    const low = crc ^ (view === undefined ? wordAt(bytes, at) : view.getInt32(at, true));
    const high = view === undefined ? wordAt(bytes, at + 4) : view.getInt32(at + 4, true);
    crc =
      (t[768 + (high & 0xff)] as number) ^
      (t[512 + ((high >>> 8) & 0xff)] as number) ^
      (t[256 + ((high >>> 16) & 0xff)] as number) ^
      (t[high >>> 24] as number) ^
      (t[1792 + (low & 0xff)] as number) ^
      (t[1536 + ((low >>> 8) & 0xff)] as number) ^
      (t[1280 + ((low >>> 16) & 0xff)] as number) ^
      (t[1024 + (low >>> 24)] as number);
  }
  for (; at < end; at++) crc = (t[(crc ^ (bytes[at] as number)) & 0xff] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** Reads four bytes in little-endian order. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

/** Multiplies two polynomials modulo the CRC polynomial. Bit 31 is x^0. */
function multiply(a: number, b: number): number {
  let product = 0;
  let factor = b;
  for (let mask = 0x80000000; mask !== 0; mask >>>= 1) {
    if (a & mask) product ^= factor;
    factor = factor & 1 ? (factor >>> 1) ^ POLYNOMIAL : factor >>> 1;
  }
  return product;
}

/**
 * Lazily built lookup tables that update a CRC as if zero bytes were appended to the input. The table at index `place * 64 +
 * digit` appends `digit * 64^place` zero bytes.
 */
const OPERATORS: (Int32Array | undefined)[] = [];
/** POWERS[place] is x^(8 * 64^place). Multiplying a CRC by it advances the CRC over 64^place zero bytes. */
const POWERS: number[] = [0x00800000];

function operator(place: number, digit: number): Int32Array {
  const index = place * 64 + digit;
  const known = OPERATORS[index];
  if (known !== undefined) return known;
  for (let p = POWERS.length; p <= place; p++) {
    let power = POWERS[p - 1] as number;
    for (let square = 0; square < 6; square++) power = multiply(power, power);
    POWERS.push(power);
  }
  let factor = 0x80000000;
  for (let i = 0; i < digit; i++) factor = multiply(factor, POWERS[place] as number);
  const built = new Int32Array(4 * 256);
  for (let bit = 0; bit < 32; bit++) {
    const image = multiply(factor, 1 << bit);
    const table = (bit >>> 3) * 256;
    const step = 1 << (bit & 7);
    for (let i = 0; i < step; i++) built[table + step + i] = (built[table + i] as number) ^ image;
  }
  OPERATORS[index] = built;
  return built;
}

/** For `a` and `b` of equal length: computes `crc(a + suffix) ^ crc(b + suffix)` from `crc(a) ^ crc(b)` and the suffix length. */
export function shiftCrc(difference: number, length: number): number {
  let crc = difference;
  let rest = length;
  for (let place = 0; rest > 0; place++) {
    const digit = rest % 64;
    if (digit !== 0) {
      const t = operator(place, digit);
      crc =
        (t[crc & 0xff] as number) ^
        (t[256 + ((crc >>> 8) & 0xff)] as number) ^
        (t[512 + ((crc >>> 16) & 0xff)] as number) ^
        (t[768 + (crc >>> 24)] as number);
    }
    rest = (rest - digit) / 64;
  }
  return crc >>> 0;
}
