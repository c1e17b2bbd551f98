/** The one place that starts threads. */
import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Starts a thread without the host's options of Node, so that its preloaded modules and loaders do not run a second time. The
 * other environment variables are passed on, because native packages use them to find their binaries.
 */
export function startWorker(
  program: string | URL,
  options: Pick<WorkerOptions, 'eval' | 'workerData' | 'transferList'> = {},
): Worker {
  return new Worker(program, { ...options, execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } });
}
