/**
 * The queue for all writes of a store. It puts waiting writes into one transaction, so that many of them share one sync. Once the
 * transaction is on disk, it reports their results in order.
 */
import { IsthmusError, messageOf } from '../../core/errors.js';
import { CommitFailure } from '../../lmdb-folder/index.js';
import { callHost } from '../../platform/index.js';
import type { Environment } from './environment.js';
import { WriteTransaction } from './write-transaction.js';

export interface Work<T> {
  readonly bytes: number;
  /**
   * Performs the write in an LMDB transaction shared with other writes. An `IsthmusError` does not roll the transaction back, so
   * this method must not throw one after it has modified any data. It runs again if another process has written first.
   */
  run(transaction: WriteTransaction): T;
  /** Called once the write is on disk. */
  done(result: T): void;
  /** Called if the write failed, or if its outcome is unknown. */
  failed(error: unknown): void;
}

/** Thrown if the store accepts no more writes. Nothing of the refused write was stored. */
export class StoreStopped extends Error {}

/** Limits on the bytes and writes per transaction, because copying entries into LMDB blocks the event loop. */
const MOST_BYTES = 8 * 1024 * 1024;
const MOST_WORKS = 4096;

export class WriteQueue {
  private waiting: Work<unknown>[] = [];
  private running: Promise<void> | undefined;
  private stopped: StoreStopped | undefined;
  /** Number of queued writes that will still run during shutdown; infinite until the queue is stopped. */
  private accepted = Number.POSITIVE_INFINITY;

  constructor(private readonly environment: Environment) {}

  /** Queues a write. Its `done` or `failed` callback is always called asynchronously. */
  submit<T>(work: Work<T>): void {
    this.waiting.push(work as Work<unknown>);
    this.running ??= this.drain();
  }

  /** Runs work in a transaction, and resolves once it is on disk. */
  transact<T>(run: (transaction: WriteTransaction) => T): Promise<T> {
    return new Promise((done, failed) => this.submit({ bytes: 0, run, done, failed }));
  }

  /** Refuses new work, and resolves when all waiting work is finished. */
  async stop(): Promise<void> {
    this.accepted = Math.min(this.accepted, this.waiting.length);
    await this.running;
  }

  private async drain(): Promise<void> {
    // Wait, so that writes that are submitted later in this turn of the event loop join the same transaction.
    await undefined;
    while (this.waiting.length > 0) {
      if (this.accepted === 0) this.stopped ??= new StoreStopped(`the store ${this.environment.folder} is closed`);
      if (this.stopped === undefined) await this.commit();
      else this.refuseAll(this.stopped);
    }
    this.running = undefined;
  }

  private async commit(): Promise<void> {
    let batch: Work<unknown>[] = [];
    let outcomes: (() => void)[] = [];
    try {
      await this.environment.transaction((tables) => {
        if (batch.length === 0) batch = this.take();
        const transaction = new WriteTransaction(tables);
        outcomes = batch.map((work) => attempt(work, transaction));
        transaction.flush();
      });
    } catch (error) {
      // Refuse all further writes, because the state on disk is unknown after a failed commit.
      if (error instanceof CommitFailure) this.stopped ??= stoppedBy(error);
      for (const work of batch) report(() => work.failed(error));
      if (batch.length === 0) this.refuseAll(error);
      return;
    }
    for (const outcome of outcomes) report(outcome);
  }

  /** Dequeues as many writes as fit into one transaction, but at least one. */
  private take(): Work<unknown>[] {
    let bytes = 0;
    let count = 0;
    for (const work of this.waiting) {
      bytes += work.bytes;
      if (count > 0 && (bytes > MOST_BYTES || count === MOST_WORKS || count === this.accepted)) break;
      count++;
    }
    this.accepted -= count;
    return this.waiting.splice(0, count);
  }

  private refuseAll(error: unknown): void {
    for (const work of this.waiting.splice(0)) report(() => work.failed(error));
  }
}

/** Runs a write. The returned function reports its outcome. */
function attempt(work: Work<unknown>, transaction: WriteTransaction): () => void {
  try {
    const result = work.run(transaction);
    return () => work.done(result);
  } catch (error) {
    if (error instanceof IsthmusError) return () => work.failed(error);
    throw error;
  }
}

/** Runs a callback, which may be the application's. If it throws, the remaining callbacks still run. */
function report(tell: () => void): void {
  callHost('the callback of a write', tell);
}

function stoppedBy(error: unknown): StoreStopped {
  const reason = messageOf(error);
  return new StoreStopped(`the store accepts no more writes until it is opened again: ${reason}`, { cause: error });
}
