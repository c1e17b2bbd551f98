/** isthmus does not look into a batch. So a read of the lean host only names the place of each batch, and the transport loads it into its frame. */
import { readSync } from 'node:fs';

/** The bytes of a stored batch. */
export interface Extent {
  readonly descriptor: number;
  readonly offset: number;
  readonly length: number;
}

export type Batch = Uint8Array | Extent;

export function bytesOf(batch: Batch): Uint8Array {
  if (batch instanceof Uint8Array) return batch;
  const bytes = Buffer.allocUnsafe(batch.length);
  load(batch, bytes, 0);
  return bytes;
}

/** Writes the batches one after the other. Neighbours in a file need only one system call. */
export function copyBatches(batches: readonly Batch[], target: Uint8Array, start: number): void {
  let at = start;
  for (const piece of joinExtents(batches)) {
    if (piece instanceof Uint8Array) target.set(piece, at);
    else load(piece, target, at);
    at += piece.length;
  }
}

function joinExtents(batches: readonly Batch[]): Batch[] {
  const pieces: Batch[] = [];
  let last: { readonly descriptor: number; readonly offset: number; length: number } | undefined;
  for (const batch of batches) {
    if (batch instanceof Uint8Array) {
      last = undefined;
      pieces.push(batch);
    } else if (last?.descriptor === batch.descriptor && last.offset + last.length === batch.offset) {
      last.length += batch.length;
    } else {
      last = { ...batch };
      pieces.push(last);
    }
  }
  return pieces;
}

function load({ descriptor, offset, length }: Extent, target: Uint8Array, at: number): void {
  const bytes = readSync(descriptor, target, at, length, offset);
  if (bytes !== length) throw new Error(`the file has ${bytes} bytes at ${offset}: expected ${length}`);
}
