/** Starts the thread that commits the changes of a folder, and exchanges messages with it. */
import { MessageChannel } from 'node:worker_threads';
import type { RootDatabaseOptions } from 'lmdb';
import { messageOf } from '../modules/errors.js';
import { resolveModule, startWorker } from '../platform/index.js';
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
  const [bell, opened] = [sharedNumber(), sharedNumber()];
  const tables = all.map((table) => ({ name: table.name, options: table.options }));
  const worker = startWorker(THREAD_SOURCE, {
    eval: true,
    workerData: { lmdbFile, path, options, tables, bell, opened, inbox },
    transferList: [inbox],
  });
  let answer = (_: Reply): void => undefined;
  let end: Reply | undefined;
  const fail = (message: string) => {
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

  return {
    async write({ id, holdMs, draft }) {
      const { changes, bytes } = pack(id === undefined ? undefined : draft(), all);
      try {
        requests.postMessage({ id, holdMs, changes, bytes }, [bytes.buffer]);
      } catch (error) {
        return { type: 'refused', message: messageOf(error) };
      }
      Atomics.add(bell, 0, 1);
      Atomics.notify(bell, 0);
      return nextReply();
    },
    async close() {
      requests.postMessage('close');
      await nextReply();
    },
  };
}

const sharedNumber = () => new Int32Array(new SharedArrayBuffer(4));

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
