/** A process that appends numbered pairs of batches to a file for ever, and reports each confirmed append. */
import { openSqliteStore } from 'isthmus/replication/sqlite';

const [file = '', name] = process.argv.slice(2);
process.on('disconnect', () => process.exit());
const store = await openSqliteStore(file);
for (let count = 0; ; count += 2) {
  await store.append('orders', [Buffer.from(`${name} ${count}`), Buffer.from(`${name} ${count + 1}`)]);
  process.send?.(count + 2);
}
