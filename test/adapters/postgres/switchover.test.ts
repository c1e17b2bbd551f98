import { expect, it, vi } from 'vitest';
import type { Pool, Session } from '../../../src/adapters/postgres/pool.js';
import { followingSwitchovers } from '../../../src/adapters/postgres/switchover.js';

function stage() {
  const world = { primary: 'old', nowMs: 0 };
  const idle: { server: string; openedAtMs?: number }[] = [];
  const connect = async () => {
    const connection = idle.shift() ?? { server: world.primary };
    const release = (hasFailed: boolean) => hasFailed || idle.push(connection);
    return { ...connection, connection, query: async () => ({ rows: [connection] }), release } as unknown as Session;
  };
  const onMoved = vi.fn();
  const pool = followingSwitchovers({ connect } as Pool, { now: () => world.nowMs }, onMoved);
  const serversOf = async (length: number) => {
    const sessions = await Promise.all(Array.from({ length }, pool.connect));
    for (const session of sessions) session.release(false);
    return sessions.map(({ connection }) => (connection as { server: string }).server);
  };
  return { world, idle, onMoved, serversOf };
}

it('a connection to a former primary is replaced after 30 s', async () => {
  const { world, serversOf } = stage();
  await serversOf(1);
  Object.assign(world, { primary: 'new', nowMs: 29_999 });
  expect(await serversOf(1)).toEqual(['old']);
  world.nowMs++;
  expect(await serversOf(1)).toEqual(['new']);
});

it('all connections move as soon as one has reached the new primary', async () => {
  const { world, onMoved, serversOf } = stage();
  await serversOf(2);
  world.primary = 'new';
  await serversOf(3);
  expect(await serversOf(3)).toEqual(['new', 'new', 'new']);
  expect(onMoved).toHaveBeenCalledOnce();
});

it('an older connection of the host does not lead back to the former primary', async () => {
  const { world, idle, serversOf } = stage();
  Object.assign(world, { primary: 'new', nowMs: 1_000 });
  await serversOf(1);
  idle.unshift({ server: 'old', openedAtMs: 999 });
  expect(await serversOf(1)).toEqual(['new']);
});
