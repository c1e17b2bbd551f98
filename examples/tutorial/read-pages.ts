/** Reads batches from the pages of a segment. A database would find the first page with an index on the positions. */
import type { ReadLimit } from 'isthmus/replication';
import type { LoggedBatch } from './page.js';

/** The pages of one segment, from `first` to the page before `end`. */
export interface Pages {
  readonly segmentName: string;
  readonly bookmarks: Bookmarks;
  readonly first: number;
  readonly end: number;
  load(page: number): Promise<LoggedBatch[]>;
}

/** If it is true for a batch, it must be true for all later batches. */
export type IsWanted = (logged: LoggedBatch) => boolean;

/** For each segment with a backlog, the page at which the last read has stopped. A wrong bookmark only makes the search longer. */
export type Bookmarks = Map<string, number>;
const MAX_BOOKMARKS = 10_000;

/** Returns the wanted batches up to the limit. It counts the length of a payload as its bytes, and the first batch may exceed them. */
export async function readPages(pages: Pages, isWanted: IsWanted, limit: ReadLimit): Promise<LoggedBatch[]> {
  const { segmentName, bookmarks } = pages;
  const found: LoggedBatch[] = [];
  let bytes = 0;
  for (let page = await findFirstPage(pages, isWanted); page < pages.end; page++) {
    for (const logged of (await pages.load(page)).filter(isWanted)) {
      bytes += logged.batch.payload.length;
      if (found.length === 0 || bytes <= limit.maxBytes) found.push(logged);
      if (found.length < limit.maxBatches && bytes < limit.maxBytes) continue;
      if (bookmarks.size >= MAX_BOOKMARKS) bookmarks.clear();
      if (found.length > 1) bookmarks.set(segmentName, page);
      return found;
    }
  }
  bookmarks.delete(segmentName);
  return found;
}

/** A binary search for the first page with a wanted batch. Without such a page, it returns the last page. */
async function findFirstPage({ segmentName, bookmarks, first, end, load }: Pages, isWanted: IsWanted): Promise<number> {
  // Most reads begin at the bookmark, on the last page or on the first page. Most others begin near the end.
  const bookmark = bookmarks.get(segmentName);
  const tries = [...(bookmark === undefined ? [] : [bookmark, bookmark - 1, bookmark + 1]), end - 2, first];
  for (let step = 4; step < end - first; step *= 2) tries.push(end - step);

  let low = first;
  let high = end - 1;
  while (low < high) {
    const page = tries.find((one) => low <= one && one < high) ?? Math.floor((low + high) / 2);
    const at = (await load(page)).findIndex(isWanted);
    if (at > 0) return page;
    if (at === 0) high = page;
    else low = page + 1;
  }
  return low;
}
