/** Waits for the locks of other processes. SQLite's own wait would block the event loop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isRecord } from '../../modules/errors.js';

const SQLITE_BUSY = 5;
/** The low byte of an extended result code is its kind. */
const KIND_MASK = 0xff;
const PAUSE_MS = 1;

export function isBusy(error: unknown): boolean {
  return isRecord(error) && typeof error.errcode === 'number' && (error.errcode & KIND_MASK) === SQLITE_BUSY;
}

export async function whenFree<Result>(timeoutMs: number, work: () => Result): Promise<Result> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    try {
      return work();
    } catch (cause) {
      if (!isBusy(cause)) throw cause;
      if (performance.now() >= endMs) {
        throw new Error(`another connection has locked the file of the store for ${timeoutMs} ms`, { cause });
      }
    }
    await sleep(PAUSE_MS);
  }
}
