/** A ready store with its default options. */
import type { SourcePosition } from 'isthmus/replication';
import type { PostgresStore } from 'isthmus/replication/postgres';
import type { Log } from './log.js';

/** The store on SQLite has the same functions, and is never given a `client`. */
export function readyLog(store: PostgresStore): Log {
  return {
    append: (topic, messages, client) => store.append(topic, messages, client && { client }),
    async *read(topic) {
      let after: SourcePosition | undefined;
      do {
        const { batches } = await store.read(topic, { after });
        yield batches.map(({ data }) => data);
        after = batches.at(-1)?.position;
      } while (after !== undefined);
    },
    deleteOld: () => store.deleteOldBatches({ replication: 'none', keepMs: 0 }),
    close: () => store.close(),
  };
}
