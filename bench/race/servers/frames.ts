/** A frame has an id, a text and batches. Its bytes are four numbers, the size of each batch, the text, and then the batches. */
import type { Socket } from 'node:net';
import { type Batch, copyBatches } from './batch.js';
import { returnBuffer, takeBuffer } from './buffer-pool.js';

export interface Frame {
  readonly id: number;
  readonly text: string;
  readonly batches: readonly Batch[];
}

/** The bytes after the head, the id, the number of batches, and the bytes of the text. */
const HEAD_BYTES = 16;
const SIZE_BYTES = 4;

export function writeFrame(socket: Socket, { id, text, batches }: Frame): void {
  const textAt = HEAD_BYTES + SIZE_BYTES * batches.length;
  const textBytes = Buffer.byteLength(text);
  const bytes = batches.reduce((sum, { length }) => sum + length, textAt + textBytes);
  const buffer = takeBuffer(bytes);
  let at = 0;
  for (const number of [bytes - HEAD_BYTES, id, batches.length, textBytes]) at = buffer.writeUInt32LE(number, at);
  for (const { length } of batches) at = buffer.writeUInt32LE(length, at);
  buffer.write(text, textAt);
  copyBatches(batches, buffer, textAt + textBytes);
  socket.write(buffer.subarray(0, bytes), () => returnBuffer(buffer));
}

/** The batches of the frame are valid until the result has resolved. */
type OnFrame = (frame: Frame) => Promise<void>;

/** Collects each frame in a buffer of its own. A socket can read straight into `space()`. */
export class FrameReader {
  readonly #onFrame: OnFrame;
  readonly #head = Buffer.alloc(HEAD_BYTES);
  #target: Buffer = this.#head;
  #filled = 0;
  #wanted = HEAD_BYTES;

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame;
  }

  space(): Buffer {
    return this.#target.subarray(this.#filled, this.#wanted);
  }

  /** Call it after this many bytes were written to `space()`. */
  advance(bytes: number): void {
    this.#filled += bytes;
    if (this.#filled < this.#wanted) return;
    const full = this.#target;
    this.#filled = 0;
    if (full === this.#head) {
      this.#wanted = full.readUInt32LE(0);
      this.#target = takeBuffer(this.#wanted);
    } else {
      this.#wanted = HEAD_BYTES;
      this.#target = this.#head;
      void this.#onFrame(parseFrame(this.#head, full)).then(() => returnBuffer(full));
    }
  }

  copyFrom(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const bytes = chunk.copy(this.space(), 0, at);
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
