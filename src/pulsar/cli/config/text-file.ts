/** Reads a small text file, in the encodings that editors and shells write. */
import { closeSync, openSync, readSync } from 'node:fs';

const MAX_BYTES = 8 * 1024 * 1024;

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a folder',
  EACCES: 'the user of this process may not read it',
};

/** Throws an error that names the file and the cause. */
export function readTextFile(file: string): string {
  try {
    return decoded(bytesOf(file));
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    throw new Error(`${file}: cannot be read: ${code in CAUSES ? `${code}: ${CAUSES[code]}` : message}`);
  }
}

/** Reads in pieces, because a pipe has no size that could be checked before. */
function bytesOf(file: string): Buffer {
  const handle = openSync(file, 'r');
  try {
    const pieces: Buffer[] = [];
    for (let size = 0; size <= MAX_BYTES; ) {
      const piece = Buffer.allocUnsafe(64 * 1024);
      const length = readSync(handle, piece);
      if (length === 0) return Buffer.concat(pieces);
      pieces.push(piece.subarray(0, length));
      size += length;
    }
    throw new Error(`it is larger than the limit of ${MAX_BYTES / 2 ** 20} MiB`);
  } finally {
    closeSync(handle);
  }
}

/** Windows PowerShell writes UTF-16. Without a byte order mark, the zero byte of the first character shows it. */
function decoded(bytes: Buffer): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return decode('utf-16le', bytes);
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return decode('utf-16be', bytes);
  return decode('utf-8', bytes);
}

function decode(encoding: string, bytes: Buffer): string {
  return new TextDecoder(encoding).decode(bytes);
}
