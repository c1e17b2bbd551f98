import { afterEach, expect, it, vi } from 'vitest';
import type { Pool } from '../../../../src/supervisor/adapters/postgres/pool.js';
import { SharedConnections } from '../../../../src/supervisor/adapters/postgres/shared-connections.js';

afterEach(() => void vi.useRealTimers());

/** One ordinary connection, and a time limit of a second. The server is not part of these tests. */
function connections(): SharedConnections {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance', 'Date'] });
  const client = { release: () => undefined };
  return new SharedConnections({ connect: async () => client } as unknown as Pool, 2, 1_000);
}

const taking = (ms: number, result: string) => () => new Promise<string>((resolve) => setTimeout(resolve, ms, result));

it('a long queue of transactions fails no call while it moves, and a read of records does not wait after it', async () => {
  const shared = connections();
  const ended: string[] = [];
  const calls = Array.from({ length: 20 }, (_, i) => shared.lock([`k${i}`], taking(200, 'transaction')));
  await vi.advanceTimersByTimeAsync(1);
  for (const call of [...calls, shared.use(taking(1, 'read'), ['k'])])
    void call.catch(String).then((result) => ended.push(result));
  await vi.advanceTimersByTimeAsync(5_000);
  expect(ended).toEqual(['transaction', 'read', ...Array(19).fill('transaction')]);
});

it('a call fails if the queue stands still', async () => {
  const shared = connections();
  void shared.use(taking(60_000, 'stuck'));
  const late = shared.use(taking(1, 'entries')).catch(String);
  await vi.advanceTimersByTimeAsync(1_100);
  expect(await late).toContain('no connection has become free within 1000 ms');
});
