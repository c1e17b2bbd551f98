/** Starts the thread that commits the changes of a folder, and exchanges messages with it. */
import { MessageChannel } from 'node:worker_threads';
import type { RootDatabaseOptions } from 'lmdb';
import { messageOf } from '../../modules/errors.js';
import { resolveModule, startWorker } from '../index.js';
import type { AnyTable, Draft } from './table.js';
import { THREAD_SOURCE } from './thread-source.js';

export type Reply =
  /** Nothing is stored, because the transaction has another id than the request. The writer keeps the lock for `holdMs`. */
  | { readonly type: 'locked'; readonly id: number }
  | { readonly type: 'committed'; readonly nextId: number | undefined }
  /** After `refused`, nothing is stored. After `failed`, the state on disk is unknown. */
  | { readonly type: 'refused' | 'failed'; readonly message: string; readonly code?: unknown };

export interface Request {
  /** The id that LMDB gives the transaction if nothing was committed since the draft was made. Undefined only asks for the lock. */
  readonly id: number | undefined;
  readonly holdMs: number;
  /** Runs the work of the transaction. */
  draft(): Draft;
}

/** Commits drafts, one at a time. */
export interface Writer {
  write(request: Request): Promise<Reply>;
  close(): Promise<void>;
}

/** Rejects if no thread can be started, or if the thread cannot load lmdb. The thread keeps the process alive only while it works. */
export async function startThread(
  path: string,
  options: RootDatabaseOptions,
  all: readonly AnyTable[],
): Promise<Writer> {
  const lmdbFile = resolveModule('lmdb');
  // Requests have a channel of their own, because Deno cannot read the port of a thread synchronously.
  const { port1: requests, port2: inbox } = new MessageChannel();
  const signals = { bell: sharedNumber(), isWriting: sharedNumber(), isExiting: sharedNumber() };
  const opened = sharedNumber();
  const tables = all.map((table) => ({ name: table.name, options: table.options }));
  const worker = startWorker(THREAD_SOURCE, {
    eval: true,
    workerData: { lmdbFile, path, options, tables, ...signals, opened, inbox },
    transferList: [inbox],
  });
  let answer = (_: Reply): void => undefined;
  let end: Reply | undefined;
  const fail = (message: string) => {
    unwatch(signals);
    end ??= { type: 'failed', message };
    answer(end);
  };
  worker.on('message', (reply: Reply) => answer(reply));
  worker.on('error', (error) => fail(messageOf(error)));
  worker.on('exit', () => fail('the thread that writes has ended'));
  const nextReply = async (): Promise<Reply> => {
    worker.ref();
    const reply = end ?? (await new Promise<Reply>((resolve) => (answer = resolve)));
    worker.unref();
    return reply;
  };
  const ready = async () => {
    const reply = await nextReply();
    if (reply.type === 'failed') throw new Error(reply.message);
  };

  await ready();
  worker.postMessage('open');
  // Block until the thread has opened the folder, because an exit at that moment would crash or hang in lmdb-js.
  Atomics.wait(opened, 0, 0);
  await ready();
  watch(signals);

  return {
    async write({ id, holdMs, draft }) {
      const { changes, bytes } = pack(id === undefined ? undefined : draft(), all);
      try {
        requests.postMessage({ id, holdMs, changes, bytes }, [bytes.buffer]);
      } catch (error) {
        return { type: 'refused', message: messageOf(error) };
      }
      ring(signals.bell);
      return nextReply();
    },
    async close() {
      requests.postMessage('close');
      await nextReply();
      unwatch(signals);
    },
  };
}

const sharedNumber = () => new Int32Array(new SharedArrayBuffer(4));

function ring(bell: Int32Array): void {
  Atomics.add(bell, 0, 1);
  Atomics.notify(bell, 0);
}

/** The memory that a thread shares with its host. */
type Signals = Readonly<Record<'bell' | 'isWriting' | 'isExiting', Int32Array>>;

/** The longest time by which all folders together delay an exit. */
const EXIT_WAIT_MS = 2_000;
const openThreads = new Set<Signals>();

function watch(signals: Signals): void {
  if (openThreads.size === 0) process.on('exit', finishCommits);
  openThreads.add(signals);
}

function unwatch(signals: Signals): void {
  if (openThreads.delete(signals) && openThreads.size === 0) process.off('exit', finishCommits);
}

/**
 * Lets the commits under way end before Node stops their threads. If Node stops a thread in the callback of a transaction, the
 * call gives no result. `write_progress` in `writer.cpp` of lmdb 3.5.12 still reads its uninitialised `result`, which on Node 26
 * can end the process with a segmentation fault. Remove this listener once the oldest supported lmdb checks the status of that call.
 */
function finishCommits(): void {
  for (const { isExiting, bell } of openThreads) {
    Atomics.store(isExiting, 0, 1);
    ring(bell);
  }
  const endMs = performance.now() + EXIT_WAIT_MS;
  for (const { isWriting } of openThreads) Atomics.wait(isWriting, 0, 1, Math.max(0, endMs - performance.now()));
}

/**
 * Lists the table, the key and the value of each change. Binary values go into one buffer, and the list has their length, because
 * a message would copy the whole buffer of which a value is a part.
 */
function pack(draft: Draft | undefined, tables: readonly AnyTable[]) {
  const changes: unknown[] = [];
  const bytes = new Uint8Array(draft?.bytes ?? 0);
  let offset = 0;
  for (const [index, table] of tables.entries()) {
    const { encoding, keyEncoding } = table.options;
    for (const [id, { key, value }] of draft?.tables.get(table) ?? []) {
      const isBytes = encoding === 'binary' && value instanceof Uint8Array;
      changes.push(index, keyEncoding === 'binary' ? id : key, isBytes ? value.length : value);
      if (!isBytes) continue;
      bytes.set(value, offset);
      offset += value.length;
    }
  }
  return { changes, bytes };
}
