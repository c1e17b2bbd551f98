/** Files for the tests of the ready store on SQLite. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { openSqliteStore, type ReadyStoreOptions } from 'isthmus/replication/sqlite';
import { onTestFinished } from 'vitest';
import type { KeyedMessage } from '../ready-store/batches.js';

/** Returns a path in a new folder, which exists until the test ends. */
export function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-sqlite-store-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'store.db');
}

export async function storeIn(file: string, options?: ReadyStoreOptions<KeyedMessage>) {
  const store = await openSqliteStore(file, options);
  onTestFinished(() => store.close());
  return store;
}

/** SQLite's online backup. Both files can be in use. */
export async function copyOnline(from: string, to: string): Promise<void> {
  using source = new DatabaseSync(from);
  await backup(source, to);
}
