/** One buffer for encoding texts. Otherwise each text would cost a pass to count its bytes, and a new buffer. */

/** UTF-8 needs at most this much for each unit of a string's length. */
const MAX_BYTES_OF_UNIT = 3;

let scratch = Buffer.alloc(0);

/** Returns a buffer with room for texts of this length. Its bytes are valid until the next call. */
export function scratchFor(length: number): Buffer {
  if (scratch.length < MAX_BYTES_OF_UNIT * length) scratch = Buffer.allocUnsafe(2 * MAX_BYTES_OF_UNIT * length);
  return scratch;
}
