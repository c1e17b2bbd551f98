/**
 * Packs batches into runs, and unpacks them. A run is a row of frames. A frame has, in big-endian order: the length of its batch (4 bytes),
 * the two hashes of its stamp (2 bytes each), the length of its tag (2 bytes), that tag in ASCII, and the batch. Only copies have tags.
 */
import { ANY_BUCKET } from '../../modules/fit-checks/internal.js';
import type { SegmentBacklog, SegmentRead, Stamp, StoredBatch, TopicFacts } from '../index.js';
import type { Part, RunsBacklog, RunsPage, RunsQuery } from './database.js';
import { positionOf, timeOf } from './positions.js';

export const HEADER_BYTES = 10;
const AT = { stampMin: 4, stampMax: 6, tagLength: 8 };
/** Such a run fits into one page of PostgreSQL, and a read of one batch stays small. A larger batch is a run of its own. */
const RUN_BYTES = 7_900;
const NO_DATA = new Uint8Array();

/** `stamps` and `tags` have one element for each batch, or are empty. */
export function pack(
  place: Pick<Part, 'segmentId' | 'origin'>,
  batches: readonly Uint8Array[],
  stamps: readonly Stamp[] = [],
  tags: readonly string[] = [],
): Part {
  const frames = Buffer.allocUnsafe(
    batches.reduce((sum, batch, i) => sum + HEADER_BYTES + (tags[i]?.length ?? 0) + batch.length, 0),
  );
  const view = viewOf(frames);
  const runs: [number, number][] = [];
  let offset = 0;
  for (const [i, batch] of batches.entries()) {
    const { min, max } = stamps[i] ?? ANY_BUCKET;
    view.setUint32(offset, batch.length);
    view.setUint16(offset + AT.stampMin, min);
    view.setUint16(offset + AT.stampMax, max);
    const tag = tags[i] ?? '';
    frames.writeUInt16BE(tag.length, offset + AT.tagLength);
    if (tag !== '') frames.write(tag, offset + HEADER_BYTES, 'latin1');
    frames.set(batch, offset + HEADER_BYTES + tag.length);
    const frameBytes = HEADER_BYTES + tag.length + batch.length;
    offset += frameBytes;

    const run = runs.at(-1);
    if (run === undefined || run[1] + frameBytes > RUN_BYTES) runs.push([1, frameBytes]);
    else {
      run[0]++;
      run[1] += frameBytes;
    }
  }
  return { ...place, runs, frames };
}

/** The batches of a part, as views of its frames. */
export function batchesOf(frames: Uint8Array): Uint8Array[] {
  const reader = new FrameReader(frames);
  const batches: Uint8Array[] = [];
  while (reader.next()) batches.push(reader.data);
  return batches;
}

/** Returns the batches that the query asks for. The first one may exceed `maxBytes`. */
export function unpack(page: RunsPage, query: RunsQuery, factsAtEnd?: TopicFacts): SegmentRead<Uint8Array> {
  const deletedUpTo = page.deletedUpTo === null ? undefined : positionOf(page.deletedUpTo);
  const batches: StoredBatch<Uint8Array>[] = [];
  let bytes = 0;
  for (const { last, count, origin, life, frames } of page.runs) {
    const reader = new FrameReader(frames);
    const isCopy = origin !== null;
    const hasFrames = !(isCopy && query.ignoresCopyData);
    for (let number = last - count + 1; number <= last; number++) {
      if (hasFrames) reader.next();
      if (number <= query.after) continue;
      const data = hasFrames ? reader.data : NO_DATA;
      bytes += data.length;
      const isFull = batches.length >= query.maxBatches || (bytes > query.maxBytes && batches.length > 0);
      if (isFull) return { batches, deletedUpTo };
      const stamp = hasFrames ? reader.stamp : undefined;
      const tag = hasFrames && isCopy ? reader.tag : undefined;
      batches.push({ position: positionOf(number), data, isCopy, life: life ?? undefined, tag, stamp });
    }
  }
  return { batches, deletedUpTo, factsAtEnd };
}

/** Leaves out the batches of the first run that are not after the position. */
export function backlogAfter(backlog: RunsBacklog | null, after: number): SegmentBacklog {
  if (backlog === null) return { batches: 0, bytes: 0, oldestAtMs: undefined };
  const { batches, frameBytes, first } = backlog;
  const start = first.last - first.count + 1;
  const passed = batchesOf(first.frames).slice(0, Math.max(0, after + 1 - start));
  const passedBytes = passed.reduce((sum, batch) => sum + batch.length, 0);
  return {
    batches: batches - passed.length,
    bytes: frameBytes - batches * HEADER_BYTES - passedBytes,
    oldestAtMs: timeOf(start + passed.length),
  };
}

class FrameReader {
  readonly #view: DataView;
  readonly #bytes: Buffer;
  #text: string | undefined;
  #start = 0;
  #dataStart = 0;
  #end = 0;

  constructor(frames: Uint8Array) {
    this.#view = viewOf(frames);
    this.#bytes = Buffer.from(frames.buffer, frames.byteOffset, frames.byteLength);
  }

  /** Moves to the next frame. Returns false at the end. */
  next(): boolean {
    if (this.#end === this.#view.byteLength) return false;
    this.#start = this.#end;
    this.#dataStart = this.#start + HEADER_BYTES + this.#view.getUint16(this.#start + AT.tagLength);
    this.#end = this.#dataStart + this.#view.getUint32(this.#start);
    return true;
  }

  get data(): Uint8Array {
    const { buffer, byteOffset } = this.#view;
    return new Uint8Array(buffer, byteOffset + this.#dataStart, this.#end - this.#dataStart);
  }

  get tag(): string {
    const start = this.#start + HEADER_BYTES;
    if (this.#bytes.length > RUN_BYTES) return this.#bytes.toString('latin1', start, this.#dataStart);
    // One text for a whole run costs less than a text for each of its small batches.
    this.#text ??= this.#bytes.toString('latin1');
    return this.#text.slice(start, this.#dataStart);
  }

  get stamp(): Stamp | undefined {
    const min = this.#view.getUint16(this.#start + AT.stampMin);
    const max = this.#view.getUint16(this.#start + AT.stampMax);
    return min === ANY_BUCKET.min && max === ANY_BUCKET.max ? undefined : { min, max };
  }
}

function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}
