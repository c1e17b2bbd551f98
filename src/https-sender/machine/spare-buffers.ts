/** Keeps the buffers of answered requests for the next bodies. New buffers of that size cause full garbage collections. */
import { Buffer } from 'node:buffer';
import { MAX_QUEUES } from './record.js';

export class SpareBuffers {
  private readonly spare: ArrayBufferLike[] = [];

  /** The buffer can have bytes of an earlier body. */
  take(leastBytes: number): Buffer {
    const spare = this.spare.pop();
    return spare !== undefined && spare.byteLength >= leastBytes ? Buffer.from(spare) : Buffer.alloc(leastBytes);
  }

  /** Nothing may read the body afterwards. */
  giveBack(body: Uint8Array): void {
    if (this.spare.length < MAX_QUEUES) this.spare.push(body.buffer);
  }
}
