/** Which entries of the active cluster the follower reads, because each of them crosses the link. */
import { describe, expect, it } from 'vitest';
import { follower, type Log, threeLogs } from './twin-logs.js';

const DAY_MS = 86_400_000;
const idsOn = (log: Log) => log.open.flatMap(({ id }) => id ?? []).sort();

/** The source retains a consumed history, and the follower has made its first rounds. */
async function running(clusters: 2 | 3 = 2) {
  const [east, west, north] = threeLogs(clusters);
  const round = follower(east, west, clusters === 3 ? north : undefined);
  const flow = async (count: number, keepsOpen = 0) => {
    east.publish(count);
    east.send(west);
    east.consume(east.open.slice(0, east.open.length - keepsOpen));
    return round();
  };
  await round();
  for (let i = 0; i < 3; i++) await flow(1_000);
  east.reads = 0;
  return { east, west, north, round, flow };
}

describe('while only the active cluster has producers', () => {
  it.each([0, 5, 400])('no entry is read there, with markers and %i open messages', async (open) => {
    const { east, west, round, flow } = await running();
    for (let i = 0; i < 10; i++) {
      await flow(500, open);
      await round();
      east.addMarker();
      east.consume(east.open.slice(-1));
    }
    expect([east.reads, idsOn(west)]).toEqual([0, idsOn(east)]);
  });

  it('a first round reads one entry of each ledger', async () => {
    const [east, west] = threeLogs(2);
    for (let i = 0; i < 3; i++, east.roll()) east.publish(1_000);
    east.send(west);
    east.consume(east.open);
    expect(await follower(east, west)()).toMatchObject({ messages: 3_000 });
    expect(east.reads).toBe(3);
  });
});

describe('after a restore that repeats positions', () => {
  it.each([
    ['between two rounds', false],
    ['while no follower runs', true],
  ])('%s, the forgotten messages stay, and the new ones follow', async (_, restarts) => {
    const [east, west] = threeLogs(2);
    const round = follower(east, west);
    east.publish(150);
    east.send(west);
    await round();
    const forgotten = idsOn(west);
    east.restore();
    east.publish(200);
    east.send(west);
    east.consume(east.open);
    expect(await (restarts ? follower(east, west) : round)()).toMatchObject({ messages: 200, unproven: 150 });
    expect(idsOn(west)).toEqual(forgotten);
  });

  it('a forgotten message stays although a marker has its position now', async () => {
    const [east, west] = threeLogs(2);
    east.publish(1);
    east.send(west);
    east.restore();
    east.addMarker();
    east.publish(2);
    east.send(west);
    east.consume(east.open);
    expect(await follower(east, west)()).toMatchObject({ messages: 2, unproven: 1 });
  });
});

describe.each([0, DAY_MS, -DAY_MS])('with a producer elsewhere whose clock is off by %i ms', (skewMs) => {
  it('a single message of the standby costs the read of its copy', async () => {
    const { east, west, flow } = await running();
    for (let i = 0; i < 5; i++) {
      west.publish(1, 10, skewMs);
      west.send(east);
      expect(await flow(600)).toMatchObject({ messages: 601 });
      await flow(600);
      await flow(600);
    }
    expect(east.reads).toBe(5);
  });

  it('a steady flow from both clusters is read once', async () => {
    const { east, west, flow } = await running();
    for (let i = 0; i < 20; i++) {
      west.publish(30, 500, skewMs);
      west.send(east);
      expect(await flow(20)).toMatchObject({ messages: 50 });
    }
    expect(east.reads).toBeLessThanOrEqual(20 * 50);
  });

  it('the messages of a third cluster are read once, although they reach the standby much later', async () => {
    const { east, west, north, round, flow } = await running(3);
    north.publish(1, 10, skewMs);
    for (const log of [east, west]) north.send(log);
    await flow(1);
    east.reads = 0;
    for (let i = 0; i < 20; i++) {
      north.publish(30, 500, skewMs);
      north.send(east);
      await flow(0);
    }
    north.send(west);
    expect(await round()).toMatchObject({ messages: 600 });
    expect(east.reads).toBe(600);
  });

  it('a new follower finds an old message of the standby, and does not read the history before it', async () => {
    const { east, west } = await running();
    west.publish(1, 10, skewMs);
    west.send(east);
    east.publish(2_000);
    east.send(west);
    east.consume(east.open);
    expect(await follower(east, west)()).toMatchObject({ messages: 2_001, unproven: 0 });
    expect(east.reads).toBeLessThan(10);
  });
});

it('a message of a third cluster is found deep in the backlog of the standby', async () => {
  const { east, west, north, flow } = await running(3);
  north.publish(1);
  north.send(east);
  east.publish(1_000);
  east.send(west);
  north.send(west);
  expect(await flow(0, 1_000)).toMatchObject({ messages: 1 });
});

it('a second copy from a third cluster is acknowledged, although the first one is forgotten', async () => {
  const [east, west, north] = threeLogs();
  const round = follower(east, west, north);
  north.publish(3);
  north.send(east);
  north.send(west, 3, 'twice');
  east.consume(east.open);
  expect(await round()).toMatchObject({ messages: 3 });
  north.send(west);
  expect(await round()).toMatchObject({ messages: 3, unproven: 0 });
});

it('a read that a transaction holds back leaves the messages after it for a later round', async () => {
  const [east, west] = threeLogs(2);
  const round = follower(east, west);
  west.publish(4);
  west.send(east);
  east.consume(east.open);
  east.openTransaction = east.entries[2];
  expect(await round()).toMatchObject({ messages: 2, unproven: 0 });
  east.openTransaction = undefined;
  expect(await round()).toMatchObject({ messages: 2, unproven: 0 });
});
