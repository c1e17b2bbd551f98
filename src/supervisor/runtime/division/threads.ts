/** Divides batches on other threads, with the default codecs. A thread starts when all others are busy, and ends when it is unused. */
import { availableParallelism } from 'node:os';
import { pathToFileURL } from 'node:url';
import { markAsUntransferable, type Worker } from 'node:worker_threads';
import { resolveModule, startWorker } from '../../../platform/index.js';
import { type Plan, type PlanInput, slowPathCost } from '../../core/replication/index.js';
import { type JobResult, jobOf } from './jobs.js';

/** Less work than this is done sooner than it is handed over. */
const LEAST_BYTES = 32 * 1024;
/** Handing a batch over copies it twice. Without compression, that saves the main thread time only from about so many messages. */
const LEAST_MESSAGES = 500;
/** A job has about this size, so that the batches of one segment spread over the threads. */
const JOB_BYTES = 1024 * 1024;
/** The one thread that sends the parts cannot keep more busy. */
const MAX_THREADS = 8;
const UNUSED_MS = 30_000;

interface Thread {
  readonly worker: Worker;
  readonly waiting: ((plans: readonly Plan[]) => void)[];
  readonly unused: NodeJS.Timeout;
}

export class DivisionThreads {
  private readonly threads = new Set<Thread>();
  private isClosed = false;

  constructor(
    private readonly file: URL,
    /** After a failure, no thread is used any more. */
    private readonly onFailure: (error: unknown) => void,
    private readonly most = Math.min(MAX_THREADS, availableParallelism()),
  ) {}

  /** Undefined if a bundler has omitted the file of the threads. */
  static open(onFailure: (error: unknown) => void): DivisionThreads | undefined {
    try {
      return new DivisionThreads(pathToFileURL(resolveModule('./division-worker.js')), onFailure);
    } catch {
      return undefined;
    }
  }

  /**
   * Calls `onPlan` for those batches of one permit for which a thread helps; the caller divides the others itself. Never rejects.
   * Returns undefined if it takes none.
   */
  plan(
    batches: readonly PlanInput[],
    permitBytes: number,
    onPlan: (input: PlanInput, plan: Plan) => void,
  ): Promise<unknown> | undefined {
    // A function cannot be sent to a thread.
    if (this.isClosed || permitBytes < LEAST_BYTES || batches[0]?.source.segmentHash !== undefined) return undefined;
    const inputs = batches.filter(isWorthHandingOver);
    const bytes = inputs.reduce((sum, { entry, options }) => sum + slowPathCost(entry, options), 0);
    if (bytes < LEAST_BYTES) return undefined;
    const size = Math.ceil(inputs.length / Math.ceil(bytes / JOB_BYTES));
    const jobs = Array.from({ length: Math.ceil(inputs.length / size) }, async (_, i) => {
      const own = inputs.slice(i * size, (i + 1) * size) as [PlanInput, ...PlanInput[]];
      for (const [index, plan] of (await this.run(own)).entries()) onPlan(own[index] as PlanInput, plan);
    });
    return Promise.all(jobs).catch((error: unknown) => this.fail(error));
  }

  close(): void {
    this.isClosed = true;
    for (const thread of this.threads) this.end(thread);
  }

  private run(inputs: readonly [PlanInput, ...PlanInput[]]): Promise<readonly Plan[]> {
    const [freest] = [...this.threads].sort((a, b) => a.waiting.length - b.waiting.length);
    const { worker, waiting } =
      freest && (freest.waiting.length === 0 || this.threads.size >= this.most) ? freest : this.start();
    const job = jobOf(inputs);
    worker.postMessage(job, [job.bytes.buffer]);
    return new Promise((resolve) => waiting.push(resolve));
  }

  private start(): Thread {
    const worker = startWorker(this.file);
    const unused = setTimeout(() => thread.waiting.length === 0 && this.end(thread), UNUSED_MS);
    const thread: Thread = { worker, waiting: [], unused };
    worker.on('message', ({ bytes, plans }: JobResult) => {
      // All parts share this buffer, and the remote's port gets them.
      markAsUntransferable(bytes.buffer);
      if (this.threads.has(thread)) unused.refresh();
      thread.waiting.shift()?.(plans);
    });
    worker.on('error', (error) => this.fail(error));
    worker.on('exit', (code) => this.threads.has(thread) && this.fail(new Error(`it has ended with ${code}`)));
    this.threads.add(thread);
    return thread;
  }

  private fail(cause: unknown): void {
    if (!this.isClosed)
      this.onFailure(
        new Error(`batches are divided on the main thread, because another has failed: ${cause}`, { cause }),
      );
    this.close();
  }

  private end(thread: Thread): void {
    this.threads.delete(thread);
    clearTimeout(thread.unused);
    for (const resolve of thread.waiting.splice(0)) resolve([]);
    void thread.worker.terminate();
  }
}

function isWorthHandingOver({ entry: { metadata } }: PlanInput): boolean {
  return metadata.compression !== 'none' || (metadata.numMessagesInBatch ?? 0) >= LEAST_MESSAGES;
}
