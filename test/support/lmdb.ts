/** Temporary folders for LMDB. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export function storeFolder(): { readonly path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), 'isthmus-lmdb-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}
