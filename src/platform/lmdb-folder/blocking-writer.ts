/** Commits on the calling thread, where no other thread can do it. The event loop stands still until the disk has answered. */
import type { RootDatabase } from 'lmdb';
import { messageOf } from '../../modules/errors.js';
import type { AnyTable } from './table.js';
import type { Writer } from './thread.js';

export function blockingWriter(root: RootDatabase<unknown, string>, tables: readonly AnyTable[]): Writer {
  return {
    async write({ draft }) {
      let isApplied = false;
      try {
        root.readerCheck();
        root.transactionSync(() => {
          const changes = draft().tables;
          for (const table of tables) {
            for (const { key, value } of changes.get(table)?.values() ?? []) {
              if (value === undefined) table.stored.removeSync(key);
              else table.stored.putSync(key, value);
            }
          }
          isApplied = true;
        });
        return { type: 'committed', nextId: undefined };
      } catch (error) {
        return { type: isApplied ? 'failed' : 'refused', message: messageOf(error) };
      }
    },
    close: async () => undefined,
  };
}
