import { setImmediate, setTimeout } from 'node:timers/promises';
import type { BrokerStorage, StorageChange } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';

const NOTHING: StorageChange = { puts: [], deletes: [], appends: [], trims: [] };

/**
 * A storage that compares the keys at the commit, and starts again if one has changed. Like etcd, it refuses a transaction beyond
 * its limits. `seen` has the keys of each update, and the size of the largest record.
 */
export function optimisticStorage({ maxOperations = 128, maxBytes = 1_500_000, roundTripMs = 0 } = {}) {
  const inner = memoryStorage();
  const seen = { updates: [] as (readonly string[])[], written: new Set<string>(), largestRecord: 0 };
  const limited = (count: number, limit: number) => {
    if (count > limit) throw new Error(`the database refuses ${count}: its limit is ${limit}`);
  };
  async function checkSize({ puts, deletes, appends, trims }: StorageChange) {
    let operations = puts.length + deletes.length + appends.length;
    for (const { log, before } of trims) {
      const [first] = await inner.read(log, 0, { maxEntries: 1, maxBytes: 1 });
      operations += before - (first?.index ?? before);
    }
    limited(operations, maxOperations);
    const sizes = [
      ...puts.map(({ key, value }) => key.length + value.length),
      ...appends.map(({ log, bytes }) => log.length + bytes.length),
    ];
    limited(
      sizes.reduce((sum, size) => sum + size, 0),
      maxBytes,
    );
  }
  const storage: BrokerStorage = {
    updateLimits: { maxOperations, maxBytes },
    isOptimistic: true,
    read: inner.read,
    get: async (keys) => {
      limited(keys.length, maxOperations);
      return inner.get(keys);
    },
    update: async (keys, decide) => {
      seen.updates.push(keys);
      for (let isDone = false; !isDone;) {
        const before = await storage.get(keys);
        const change = decide(before);
        await (roundTripMs === 0 ? setImmediate() : setTimeout(roundTripMs));
        await checkSize(change);
        await inner.update(keys, (now) => {
          isDone = now.every((value, i) => value === before[i]);
          return isDone ? change : NOTHING;
        });
        for (const { key, value } of change.puts) {
          seen.written.add(key);
          seen.largestRecord = Math.max(seen.largestRecord, value.length);
        }
      }
    },
  };
  return { storage, seen };
}
