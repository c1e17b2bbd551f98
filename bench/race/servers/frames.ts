/** A frame has an id, a text and batches. Its bytes are four numbers, the size of each batch, the text, and then the batches. */
import type { Socket } from 'node:net';
import { joinNeighbours } from './pieces.js';

export interface Frame {
  readonly id: number;
  readonly text: string;
  readonly batches: readonly Uint8Array[];
}

/** The bytes after the head, the id, the number of batches, and the bytes of the text. */
const HEAD_BYTES = 16;
const SIZE_BYTES = 4;

export function writeFrame(socket: Socket, { id, text, batches }: Frame): void {
  const textAt = HEAD_BYTES + SIZE_BYTES * batches.length;
  const textBytes = Buffer.byteLength(text);
  const start = Buffer.allocUnsafe(textAt + textBytes);
  let restBytes = start.length - HEAD_BYTES;
  let at = HEAD_BYTES;
  for (const { length } of batches) {
    at = start.writeUInt32LE(length, at);
    restBytes += length;
  }
  for (const [i, number] of [restBytes, id, batches.length, textBytes].entries()) start.writeUInt32LE(number, 4 * i);
  start.write(text, textAt);

  socket.cork();
  for (const piece of [start, ...joinNeighbours(batches)]) socket.write(piece);
  socket.uncork();
}

/** Collects each frame in a buffer of its own. A socket can read straight into `space()`. */
export class FrameReader {
  readonly #onFrame: (frame: Frame) => void;
  readonly #head = Buffer.alloc(HEAD_BYTES);
  #target: Buffer = this.#head;
  #filled = 0;

  constructor(onFrame: (frame: Frame) => void) {
    this.#onFrame = onFrame;
  }

  space(): Buffer {
    return this.#target.subarray(this.#filled);
  }

  /** Call it after this many bytes were written to `space()`. */
  advance(bytes: number): void {
    this.#filled += bytes;
    if (this.#filled < this.#target.length) return;
    const full = this.#target;
    this.#filled = 0;
    this.#target = full === this.#head ? Buffer.allocUnsafe(full.readUInt32LE(0)) : this.#head;
    if (full !== this.#head) this.#onFrame(parseFrame(this.#head, full));
  }

  copyFrom(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const bytes = chunk.copy(this.#target, this.#filled, at);
      at += bytes;
      this.advance(bytes);
    }
  }
}

function parseFrame(head: Buffer, rest: Buffer): Frame {
  const textAt = SIZE_BYTES * head.readUInt32LE(8);
  const textEnd = textAt + head.readUInt32LE(12);
  const { buffer } = rest;
  const batches: Uint8Array[] = [];
  for (let sizeAt = 0, at = rest.byteOffset + textEnd; sizeAt < textAt; sizeAt += SIZE_BYTES) {
    const size = rest.readUInt32LE(sizeAt);
    batches.push(new Uint8Array(buffer, at, size));
    at += size;
  }
  return { id: head.readUInt32LE(4), text: rest.toString('utf8', textAt, textEnd), batches };
}
