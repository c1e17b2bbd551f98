/** Reads a small text file. It is UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it. */
import { closeSync, openSync, readSync } from 'node:fs';
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

const MAX_BYTES = 8 * 1024 * 1024;

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a folder',
  EACCES: 'the user of this process may not read it',
};

/** Throws an error that names the file and the cause, also if the file is no valid text. */
export function readTextFile(file: string): string {
  return read(file, validText);
}

/** Like `readTextFile`, but accepts any bytes between the blocks of a PEM file, because tools write names there in other encodings. */
export function readPemFile(file: string): string {
  return read(file, pemText);
}

function read(file: string, decode: (bytes: Buffer) => string): string {
  try {
    return decode(bytesOf(file));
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
    for (let size = 0; size <= MAX_BYTES;) {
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

function pemText(bytes: Buffer): string {
  const text = legacyHookDecode(bytes);
  if (!text.includes('\0') || text.includes('-----BEGIN ')) return text;
  throw new Error('it has zero bytes, like DER or UTF-16 without a byte order mark; save the file as PEM in UTF-8');
}

function validText(bytes: Buffer): string {
  const encoding = getBOMEncoding(bytes) ?? 'utf-8';
  if (bytes.includes(0) && encoding === 'utf-8') {
    throw new Error('it has zero bytes, like UTF-16 without a byte order mark; save the file as UTF-8');
  }
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const lines = legacyHookDecode(bytes).split(/\r\n|[\r\n]/);
    const line = lines.findIndex((text) => text.includes('\ufffd')) + 1;
    throw new Error(`line ${line} is not valid ${encoding.toUpperCase()}; save the file as UTF-8`);
  }
}
