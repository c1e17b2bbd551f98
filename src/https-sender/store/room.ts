/**
 * Keeps room in the data file that new records cannot use. LMDB copies a page before it changes the page, so even
 * deleting sent records needs room. The room is in the file itself, where no other program on the disk can take it.
 */
import { constants } from 'node:fs';
import { appendFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { PageUsage } from '../../lmdb-folder/index.js';

/** A deletion copies a few pages of each level of the tree, and LMDB reuses a page only two commits later. */
const SPARE_PAGES = 96;
/** LMDB's list of free pages grows with the file, and is copied too. */
const SPARE_SHARE = 1 / 64;
/** The key of a record in the database, its time, and the names of its fields. */
const RECORD_OVERHEAD_BYTES = 128;
const STEP_BYTES = 256 * 1024;

/** The size that the file must have before it takes records of these sizes. */
function neededBytes({ pageBytes, usedPages }: PageUsage, recordSizes: readonly number[]): number {
  // A page can be only a third full, and a large record wastes up to one page.
  const withWaste = (bytes: number) => bytes + Math.min(2 * bytes, pageBytes);
  const added = recordSizes.reduce((sum, size) => sum + withWaste(size + RECORD_OVERHEAD_BYTES), 0);
  return (usedPages * (1 + SPARE_SHARE) + SPARE_PAGES) * pageBytes + added;
}

export class Room {
  private readonly file: string;
  /** The last known size of the file, which never shrinks. */
  private fileBytes = 0;

  constructor(folder: string) {
    this.file = join(folder, 'data.mdb');
  }

  /** Enlarges the file until it has room for the records, and the spare room. Rejects with the error of the disk. */
  async make(usage: PageUsage, recordSizes: readonly number[]): Promise<void> {
    const needed = neededBytes(usage, recordSizes);
    while (this.fileBytes < needed) {
      this.fileBytes = (await stat(this.file)).size;
      if (this.fileBytes >= needed) return;
      // LMDB ignores bytes after its last page. An append cannot overwrite a page, even during a commit.
      await appendFile(this.file, Buffer.alloc(STEP_BYTES), { flag: constants.O_WRONLY | constants.O_APPEND }).catch(
        async (error: unknown) => {
          if ((await stat(this.file)).size < needed) throw error;
        },
      );
    }
  }
}
