/**
 * Puts waiting transactions into one commit, so that they share one sync.
 *
 * Their work runs on a snapshot, without the lock. The writer stores the result only if nothing was committed since. Otherwise it
 * keeps the lock for a short time, and the work runs again. So a host whose event loop stands still does not keep the lock.
 */
import { setImmediate } from 'node:timers/promises';
import { Draft, type TableContext } from './table.js';
import type { Reply, Writer } from './thread.js';

/** The commit itself has failed, for example on a full disk. The state on disk is unknown. */
export class CommitFailure extends Error {}

interface Transaction {
  readonly work: () => void;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** A commit takes no further transaction once it has so many bytes, because copying them blocks the event loop. */
const MOST_BYTES = 8 * 1024 * 1024;
/** How long the writer keeps the lock for this thread. The time doubles with each attempt, so that slow work succeeds too. */
const FIRST_HOLD_MS = 250;

export class WriteLoop {
  private readonly waiting: Transaction[] = [];
  private running: Promise<void> | undefined;
  /** The id of the next transaction, unless another process commits first. */
  private nextId: number | undefined;
  /** False while other processes write too. The work then waits for the lock, instead of running twice. */
  private isAlone = false;

  /** `refresh` makes later reads see all commits so far. */
  constructor(
    private readonly writer: Writer,
    private readonly context: TableContext,
    private readonly refresh: () => void,
  ) {}

  transact(work: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ work, resolve, reject });
      this.running ??= this.drain();
    });
  }

  async close(): Promise<void> {
    await this.running;
    await this.writer.close();
  }

  private async drain(): Promise<void> {
    while (this.waiting.length > 0) {
      // Wait, so that the transactions of this turn of the event loop join the commit.
      await setImmediate();
      await this.commit(this.waiting);
    }
    this.running = undefined;
  }

  /** Takes the first transactions of the queue, and settles them. */
  private async commit(queue: Transaction[]): Promise<void> {
    let errors = new Map<Transaction, unknown>();
    let count = queue.length;
    const draft = () => {
      const result = this.run(queue);
      ({ errors, count } = result);
      return result.draft;
    };
    const reply = await this.write(draft).catch((error: unknown): Reply => ({ type: 'failed', message: `${error}` }));
    const batch = queue.splice(0, count);
    if (reply.type === 'refused' && batch.length > 1) {
      // Find the transaction that LMDB refuses, for example because a key is too long, and store the others.
      for (const transaction of batch) await this.commit([transaction]);
      return;
    }
    const failure = errorOf(reply);
    for (const transaction of batch) {
      if (errors.has(transaction)) transaction.reject(errors.get(transaction));
      else if (failure === undefined) transaction.resolve();
      else transaction.reject(failure);
    }
  }

  private async write(draft: () => Draft): Promise<Reply> {
    let id = this.isAlone ? this.nextId : undefined;
    for (let holdMs = FIRST_HOLD_MS; ; holdMs *= 2) {
      const reply = await this.writer.write({ id, holdMs, draft });
      if (reply.type !== 'locked') {
        this.nextId = reply.type === 'committed' ? reply.nextId : undefined;
        this.refresh();
        return reply;
      }
      this.isAlone = reply.id === this.nextId;
      id = reply.id;
    }
  }

  private run(queue: readonly Transaction[]) {
    const [draft, errors] = [new Draft(), new Map<Transaction, unknown>()];
    let count = 0;
    this.refresh();
    this.context.draft = draft;
    for (const transaction of queue) {
      if (draft.bytes >= MOST_BYTES) break;
      count++;
      try {
        draft.attempt(transaction.work);
      } catch (error) {
        errors.set(transaction, error);
      }
    }
    this.context.draft = undefined;
    return { draft, errors, count };
  }
}

function errorOf(reply: Reply): Error | undefined {
  if (reply.type !== 'refused' && reply.type !== 'failed') return undefined;
  const cause = Object.assign(new Error(reply.message), { code: reply.code });
  return reply.type === 'refused' ? cause : new CommitFailure(`the commit failed: ${reply.message}`, { cause });
}
