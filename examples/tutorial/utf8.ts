/** Encodes texts into buffers that are used again. Otherwise each text would cost a pass to count its bytes, and a new buffer. */

/** UTF-8 needs at most this much for each unit of a string's length. */
const MAX_BYTES_OF_UNIT = 3;
const MAX_FREE = 4;

const free: Buffer[] = [];

export interface Encoded {
  readonly bytes: Buffer;
  /** Lets a later call overwrite the bytes. Without it, the garbage collector frees them. */
  release(): void;
}

/** Encodes the texts one after the other. */
export function encode(texts: readonly string[]): Encoded {
  const room = MAX_BYTES_OF_UNIT * texts.reduce((sum, text) => sum + text.length, 0);
  const spare = free.pop();
  const buffer = spare !== undefined && spare.length >= room ? spare : Buffer.allocUnsafe(2 * room);
  let end = 0;
  for (const text of texts) end += buffer.write(text, end);
  return {
    bytes: buffer.subarray(0, end),
    release() {
      if (free.length < MAX_FREE) free.push(buffer);
    },
  };
}
