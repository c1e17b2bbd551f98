/** Finds out who has a folder open. LMDB lists each reader with its process id, and keeps a file lock for each id. */
import { constants } from 'node:os';
import type { RootDatabase } from 'lmdb';
import { isRecord } from '../../modules/errors.js';

type Root = RootDatabase<unknown, string>;

/** The parts of lmdb-js that its types leave out. */
interface Native {
  readonly nativeAddon?: { readonly Txn?: new (environment: unknown, flags: number) => { abort(): void } };
}

const READ_ONLY = 0x20000;

/** The process id of each reader. A process with several readers, such as threads, is listed several times. */
export function readerIds(root: Root): readonly number[] {
  // The system releases the file lock when a process ends. The check removes the readers without a lock.
  root.readerCheck();
  return Array.from(root.readerList().matchAll(/^ *(\d+) /gm), ([, id]) => Number(id));
}

/**
 * Rejects if another process has the lock for this process id. An ordinary read would block the event loop for 10 s
 * before it fails, because lmdb-js retries it.
 */
export async function checkProcessId(lmdb: object, open: () => Root): Promise<void> {
  const Txn = (lmdb as Native).nativeAddon?.Txn;
  if (Txn === undefined) return;
  // Use a separate handle, because it keeps a pointer to the aborted transaction.
  const probe = open();
  try {
    if ('env' in probe) new Txn(probe.env, READ_ONLY).abort();
  } catch (cause) {
    // The first ordinary read reports any other error.
    if (!isRecord(cause) || cause.code !== constants.errno.EAGAIN) return;
    const other = `another process with the same id, ${process.pid}, has it open, for example in another container`;
    throw new Error(`${other}: stop that process`, { cause });
  } finally {
    await probe.close();
  }
}
