/** The two ways to keep batches in a file. */
import { crc32 } from '@node-rs/crc32';
import type { StoredBatch } from 'isthmus/replication';
import { type Batch, copyBatches, type Extent } from './batch.js';
import { positionAt, type Run, type Slice, startOf } from './runs.js';

const NO_DATA = new Uint8Array(0);

export interface StoredRun extends Run {
  /** Where its first batch starts in the file. */
  readonly offset: number;
  readonly checksums: Uint32Array;
}

export interface BatchAccess {
  checksumsOf(batches: readonly Uint8Array[]): Uint32Array;
  read(descriptor: number, slices: readonly Slice<StoredRun>[]): StoredBatch<Batch>[];
}

/**
 * Each batch gets a CRC-32. A read loads the bytes into a new buffer, and verifies each batch.
 * The checksum uses vector instructions, as that of NATS does. The `crc32` of `node:zlib` takes five times as long.
 */
export const PLAIN_ACCESS: BatchAccess = {
  checksumsOf: (batches) => new Uint32Array(batches.map((batch) => crc32(batch))),
  read(descriptor, slices) {
    const extents = slices
      .filter(({ needsData }) => needsData)
      .map(({ run, from, to }) => extentOf(descriptor, run, from, to));
    const bytes = Buffer.allocUnsafe(extents.reduce((sum, { length }) => sum + length, 0));
    copyBatches(extents, bytes, 0);
    const { buffer } = bytes;
    let at = bytes.byteOffset;
    return batchesOf(slices, (run, index) => {
      const length = startOf(run, index + 1) - startOf(run, index);
      const data = new Uint8Array(buffer, at, length);
      at += length;
      if (crc32(data) === run.checksums[index]) return data;
      throw new Error(`the batch at byte ${run.offset + startOf(run, index)} does not match its checksum`);
    });
  },
};

/** The batches have no checksums, and a read returns only their places. */
export const LEAN_ACCESS: BatchAccess = {
  checksumsOf: () => new Uint32Array(0),
  read: (descriptor, slices) => batchesOf(slices, (run, index) => extentOf(descriptor, run, index, index + 1)),
};

function batchesOf(
  slices: readonly Slice<StoredRun>[],
  dataOf: (run: StoredRun, index: number) => Batch,
): StoredBatch<Batch>[] {
  const batches: StoredBatch<Batch>[] = [];
  for (const { run, from, to, needsData } of slices) {
    for (let i = from; i < to; i++)
      batches.push({ position: positionAt(run, i), data: needsData ? dataOf(run, i) : NO_DATA, isCopy: run.isCopy });
  }
  return batches;
}

function extentOf(descriptor: number, run: StoredRun, from: number, to: number): Extent {
  return { descriptor, offset: run.offset + startOf(run, from), length: startOf(run, to) - startOf(run, from) };
}
