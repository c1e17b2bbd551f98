/**
 * A page is a row with consecutive batches of a segment, so that small batches share one statement of the store. Each batch has a line of
 * JSON, and then its payload as it is. Within JSON, each read and each write would encode the payload again.
 */
import { formatSourcePosition, parseSourcePosition, type SourcePosition } from 'isthmus/replication';
import type { Batch } from './message.js';

/** A page of this length takes no more batches, because each append writes the last page again. */
const FULL_LENGTH = 8_000;

export interface LoggedBatch {
  /** Counts the batches of the segment from 0. */
  readonly index: number;
  readonly position: SourcePosition;
  /** The cluster on which the messages were produced. */
  readonly origin: string;
  /** The life of the store at the write. A copy has none, and neither has a batch from before this broker had lives. */
  readonly life?: string | undefined;
  readonly batch: Batch;
}

export interface FilledPages {
  readonly pages: readonly string[];
  /** True if the first of them takes the place of the last page. */
  readonly replacesLast: boolean;
}

type Line = readonly [
  index: number,
  position: string,
  origin: string,
  min: number,
  max: number,
  length: number,
  life?: string | null,
];

/** Adds the texts of batches to the last page of a segment, and then to new pages. */
export function fillPages(lastPage: string | undefined, texts: readonly string[]): FilledPages {
  const isOpen = lastPage !== undefined && lastPage.length < FULL_LENGTH && !isSingleBatch(lastPage);
  const pages: string[] = [];
  let page = isOpen ? lastPage : '';
  for (const text of texts) {
    if (page.length >= FULL_LENGTH) {
      pages.push(page);
      page = '';
    }
    page += text;
  }
  if (page !== '') pages.push(page);
  return { pages, replacesLast: isOpen };
}

/** Returns the text to append to a page. */
export function formatBatch({ index, position, origin, life, batch: { stamp, payload } }: LoggedBatch): string {
  const line: Line = [
    index,
    formatSourcePosition(position),
    origin,
    stamp.min,
    stamp.max,
    payload.length,
    life ?? null,
  ];
  return `${JSON.stringify(line)}\n${payload}`;
}

export function parsePage(page: string, pageNumber: number): LoggedBatch[] {
  if (isSingleBatch(page)) return [parseSingleBatch(page, pageNumber)];
  const batches: LoggedBatch[] = [];
  for (let at = 0; at < page.length;) {
    const start = page.indexOf('\n', at) + 1;
    const [index, position, origin, min, max, length, life]: Line = JSON.parse(page.slice(at, start));
    at = start + length;
    const batch = { stamp: { min, max }, payload: page.slice(start, at) };
    batches.push({ index, position: parseSourcePosition(position), origin, life: life ?? undefined, batch });
  }
  return batches;
}

// Earlier versions of this broker have stored each batch as one JSON object, in a page of its own. A new broker needs nothing below.

type SingleBatch = Batch & { readonly origin: string; readonly position?: string; readonly timeMs?: number };

function isSingleBatch(page: string): boolean {
  return page.startsWith('{');
}

/** The position of a batch without `position` is its `timeMs` and its index. */
function parseSingleBatch(page: string, index: number): LoggedBatch {
  const { timeMs = 0, position = `${timeMs}:${index}`, origin, ...batch }: SingleBatch = JSON.parse(page);
  return { index, position: parseSourcePosition(position), origin, batch };
}
