/** Reads runs by a binary COPY. For any other statement, `pg` takes bytes only as text, at twice their size. */
import type { Run, RunsPage, TopicHead } from '../ready-store/index.js';
import type { Session } from './connections.js';

/** The signature, the flags and the length of an empty extension. They come with the first row. */
const HEADER_BYTES = 19;
const END_OF_DATA = -1;
const NULL_LENGTH = -1;

/** `select` returns the columns of the function `read_runs`. */
export async function readPages(copy: Session['copy'], select: string): Promise<RunsPage[]> {
  const pages: RunsPage[] = [];
  let runs: Run[] = [];
  let start = HEADER_BYTES;
  await copy(`COPY (${select}) TO STDOUT (FORMAT binary)`, (row) => {
    const [last, count, origin, life, frames] = fieldsOf(row, start);
    start = 0;
    if (count === undefined || count === null) return;
    const position = last ? Number(last.readBigInt64BE()) : null;
    if (position === null || !frames) {
      pages.push({ runs, deletedUpTo: position, headAtEnd: origin && life ? headOf(origin, life) : null });
      runs = [];
      return;
    }
    runs.push({
      last: position,
      count: count.readInt32BE(),
      origin: origin?.toString() ?? null,
      life: life?.toString() ?? null,
      frames: Buffer.from(frames),
    });
  });
  return pages;
}

function headOf(columns: Buffer, life: Buffer): TopicHead {
  const [exists, generation, layout] = JSON.parse(columns.toString());
  return { exists, generation, layout, life: life.toString() };
}

function fieldsOf(row: Buffer, start: number): (Buffer | null)[] {
  const count = row.readInt16BE(start);
  const fields: (Buffer | null)[] = [];
  let offset = start + 2;
  while (count !== END_OF_DATA && fields.length < count) {
    const length = row.readInt32BE(offset);
    offset += 4;
    fields.push(length === NULL_LENGTH ? null : row.subarray(offset, offset + length));
    offset += Math.max(0, length);
  }
  return fields;
}
