/** The two users of LMDB, each as a log to which a test appends. */
import { lmdbStorage } from 'isthmus/adapters/lmdb';
import { openSenderStore } from 'isthmus/https-sender';

export interface Writer {
  write(n: number): Promise<unknown>;
  /** The number of stored writes. */
  count(): Promise<number>;
  close(): Promise<void>;
}

const bytesOf = (n: number) => new Uint8Array(9_000).fill(n);

export const USERS = {
  async lmdbStorage(folder: string): Promise<Writer> {
    const storage = await lmdbStorage(folder);
    return {
      write: (n) =>
        storage.update(['log'], ([end = '0']) => ({
          puts: [{ key: 'log', value: `${Number(end) + 1}` }],
          appends: [{ log: 'log', index: Number(end), bytes: bytesOf(n) }],
          deletes: [],
          trims: [],
        })),
      count: async () => (await storage.read('log', 0, { maxEntries: 1e6, maxBytes: 1e9 })).length,
      close: storage.close,
    };
  },
  async openSenderStore(folder: string): Promise<Writer> {
    const store = await openSenderStore(folder);
    await store.topics.create('log');
    return {
      write: (n) => store.topics.append('log', 0, { payload: bytesOf(n) }),
      count: async () => store.topics.count('log', 0, 0),
      close: () => store.close(),
    };
  },
};

export type UserName = keyof typeof USERS;
