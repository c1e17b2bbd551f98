/**
 * Runs LMDB transactions, and makes sure that the process can end during one.
 *
 * The writing thread of lmdb-js waits for the event loop to run a transaction, and Node waits for that thread before it exits. So
 * after `process.exit` or an uncaught error, the process would hang for ever, and keep the write lock of the folder.
 */
import { spawn } from 'node:child_process';
import { isMainThread } from 'node:worker_threads';
import type { RootDatabase } from 'lmdb';

/** Time for Node to run the other exit listeners, and to print an uncaught error. */
const GRACE_MS = 3_000;

/** No code of a hanging process runs, so a child ends it. The child's input closes if its parent ends by itself. */
const WATCHDOG = `
  process.stdin.on('close', () => process.exit()).resume();
  setTimeout(() => {
    if (process.ppid !== ${process.pid}) process.exit();
    console.error('isthmus: the process cannot exit during an LMDB write, so it is killed. Close the storage first.');
    process.kill(process.ppid, 'SIGKILL');
  }, ${GRACE_MS});`;

let running = 0;

/** Resolves once the work is on disk. If it throws, nothing is stored. */
export async function transact(root: RootDatabase<unknown, string>, work: () => void): Promise<void> {
  // The end of a worker is not the end of the process.
  if (running++ === 0 && isMainThread) process.on('exit', startWatchdog);
  try {
    // lmdb-js rolls back only a child transaction when its callback throws.
    await root.childTransaction(work);
  } finally {
    if (--running === 0) process.off('exit', startWatchdog);
  }
}

function startWatchdog(): void {
  const env = { ...process.env, NODE_OPTIONS: '' };
  spawn(process.execPath, ['--eval', WATCHDOG], { env, stdio: ['pipe', 'ignore', 'inherit'] });
}
