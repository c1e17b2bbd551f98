import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { assign } from '../../../src/forwarding/kafka/decide/assignment.js';
import { changesOf, NO_SESSION, sessionAfter } from '../../../src/forwarding/kafka/decide/fetch-session.js';
import { newerOf, type TopicLayout } from '../../../src/forwarding/kafka/decide/layout.js';
import { FetchPoller } from '../../../src/forwarding/kafka/wire/fetch-poller.js';
import { firstResponse } from '../../../src/forwarding/kafka/wire/first-response.js';

const at = (partition: number, fetchOffset: bigint) => ({
  partition,
  fetchOffset,
  currentLeaderEpoch: 0,
  lastFetchedEpoch: 0,
  partitionMaxBytes: 100,
});
const requestsOf = (...all: ReturnType<typeof at>[]) => new Map(all.map((one) => [one.partition, one]));

it('a fetch names only the partitions that have changed, unless the broker keeps no session', () => {
  const before = requestsOf(at(0, 5n), at(1, 5n), at(2, 5n));
  const now = requestsOf(at(0, 5n), at(1, 6n), at(3, 0n));
  expect(changesOf(sessionAfter(NO_SESSION, before, 77), now)).toEqual({
    changed: [at(1, 6n), at(3, 0n)],
    forgotten: [2],
  });
  expect(changesOf(sessionAfter(NO_SESSION, before, 0), now)).toEqual({ changed: [...now.values()], forgotten: [] });
});

it.each(['currentLeaderEpoch', 'lastFetchedEpoch', 'partitionMaxBytes'])(
  'a fetch names a partition again when only its %s has changed',
  (field) => {
    const request = { ...at(0, 5n), [field]: 1 };
    const session = sessionAfter(NO_SESSION, requestsOf(at(0, 5n)), 77);
    expect(changesOf(session, requestsOf(request)).changed).toEqual([request]);
  },
);

it('the fetches of a session are numbered from 1, and again after the largest number', () => {
  const nextOf = (epoch: number) => sessionAfter({ ...NO_SESSION, epoch }, requestsOf(), 77).epoch;
  expect([0, 1, 2 ** 31 - 1].map(nextOf)).toEqual([1, 2, 1]);
});

describe('the reads of one broker', () => {
  /** The broker responds with the offset that was asked for, and knows a session for only one fetch. */
  const newPoller = () =>
    new FetchPoller(async (session, requests) => {
      await nextTurn();
      if (session.id !== 0) return { errorCode: 70, sessionId: 0, partitions: [] };
      const rest = { errorCode: 0, stableOffset: 0n, aborted: [], divergesAt: undefined };
      const partitions = Array.from(requests.values(), ({ partition, fetchOffset }) => ({
        ...rest,
        partition,
        log: Buffer.from(`${fetchOffset}`),
      }));
      return { errorCode: 0, sessionId: 1, partitions };
    });

  it('go on when the broker evicts their session', async () => {
    const poller = newPoller();
    for (const offset of [1n, 2n]) expect(`${(await poller.read(at(0, offset)))?.log}`).toBe(`${offset}`);
  });

  it.each([
    [undefined, 2_000],
    [1_000, 500],
  ])('give tiered storage time during a backlog, within the timeout %s', async (timeoutMs, waitMs) => {
    const waits: number[] = [];
    const response = {
      partition: 0,
      errorCode: 0,
      stableOffset: 9n,
      aborted: [],
      divergesAt: undefined,
      log: Buffer.from('a'),
    };
    const poller = new FetchPoller(async (_session, _requests, ms) => {
      waits.push(ms);
      return { errorCode: 0, sessionId: 0, partitions: [response] };
    }, timeoutMs);
    for (const offset of [0n, 8n, 9n]) await poller.read(at(0, offset));
    expect(waits).toEqual([10, waitMs, 10]);
  });

  it('never get the response to a fetch of another offset', async () => {
    const poller = newPoller();
    const replaced = poller.read(at(0, 900n));
    await nextTurn();
    expect(`${(await poller.read(at(0, 100n)))?.log}`).toBe('100');
    expect(await replaced).toBeUndefined();
  });
});

it('a request for any broker passes a hung and a failing broker, and rejects only if all fail', async () => {
  const failing = (text: string) => () => Promise.reject(new Error(text));
  const asked: string[] = [];
  const healthy = (name: string) => async () => asked.push(name);
  void firstResponse([() => new Promise(() => undefined), failing('refused'), healthy('third'), healthy('fourth')]);
  await expect.poll(() => asked).toEqual(['third']);
  await expect(firstResponse([failing('first'), failing('second')])).rejects.toThrow('first');
});

const layout = (topicId: string, ...epochs: number[]): TopicLayout => ({
  clusterId: 'east',
  topicId,
  leaders: epochs.map((epoch) => ({ epoch, address: { host: 'broker', port: epoch } })),
});

it('old metadata neither brings back a former leader nor removes a partition, but a new topic id replaces all', () => {
  expect(newerOf(layout('a', 4, 4, 0), layout('a', 3, 5), 0)).toMatchObject(layout('a', 4, 5, 0));
  expect(newerOf(layout('a', 4, 4), layout('b', 0), 0)).toEqual(layout('b', 0));
});

it('new metadata adds a partition, and that of another cluster replaces all although the topic id is the same', () => {
  expect(newerOf(layout('a', 4), layout('a', 4, 0), 0)).toEqual(layout('a', 4, 0));
  const mirror = { ...layout('a', 0), clusterId: 'west' };
  expect(newerOf(layout('a', 4, 4), mirror, 0)).toEqual(mirror);
});

it.each([
  ['wins if it lasts', [3, 3, 3, 3, 3], 5_000, 3],
  ['loses if it is brief', [3, 3, 3, 3, 3, 3], 250, 4],
  ['loses if few responses have it', [3, 3], 60_000, 4],
  ['loses while any broker has the higher one', [3, 3, 3, 4, 3, 3, 3], 10_000, 4],
])('a lower epoch %s', (_, epochs, everyMs, expected) => {
  const last = epochs.reduce(
    (known, epoch, turn) => newerOf(known, layout('a', epoch), 60_000 + turn * everyMs),
    layout('a', 4),
  );
  expect(last).toMatchObject(layout('a', expected));
});

it('a group assigns each partition that any member has seen to exactly one member', () => {
  const assigned = assign([
    { memberId: 'b', partitions: 2 },
    { memberId: 'a', partitions: 5 },
  ]);
  expect(Object.fromEntries(assigned)).toEqual({ a: [0, 2, 4], b: [1, 3] });
});
