/** The store of the tutorial in one hash of Redis. It takes no lock: each transaction ends with a compare-and-set. */
import { randomUUID } from 'node:crypto';
import type { Call } from '../../../../examples/redis/server.js';
import { collecting, type Reads, type Store, type Transaction } from '../../../../examples/tutorial/store.js';

/** Each commit writes a random version, so a transaction also conflicts with a failover that has lost a commit. */
const COMMIT = `
  if (redis.call('HGET', KEYS[1], '') or '') ~= ARGV[1] then return 0 end
  for i = 3, #ARGV, 2 do
    if ARGV[i + 1] == '' then redis.call('HDEL', KEYS[1], ARGV[i]) else redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1]) end
  end
  if #ARGV > 2 then redis.call('HSET', KEYS[1], '', ARGV[2]) end
  return 1`;

export function redisStore(call: Call, hash: string): Store {
  const reads: Reads = {
    get: async (key) => (await call<string | null>(['HGET', hash, key])) ?? undefined,
    keys: async (prefix) =>
      (await call<string[]>(['HKEYS', hash])).filter((key) => key !== '' && key.startsWith(prefix)),
  };

  async function run<Result>(work: (transaction: Transaction) => Promise<Result>): Promise<Result> {
    for (;;) {
      const version = (await reads.get('')) ?? '';
      const changes = new Map<string, string | undefined>();
      const result = await work(collecting(reads, changes));
      const writes = [...changes].flatMap(([key, text]) => [key, text ?? '']);
      if ((await call(['EVAL', COMMIT, 1, hash, version, randomUUID(), ...writes])) === 1) return result;
    }
  }

  // The transactions of one process take turns, because they would always conflict with each other.
  let lastTurn: Promise<unknown> = Promise.resolve();
  return {
    ...reads,
    transaction(work) {
      const turn = lastTurn.then(() => run(work));
      lastTurn = turn.catch(() => undefined);
      return turn;
    },
  };
}
