/** A cut-over reads its clients from the statistics of the brokers, and removes its subscriptions from the destination. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { PulsarAdmin, StateTopic } from '../../../../src/pulsar/adapter/index.js';
import type { MoveEnds } from '../../../../src/pulsar/adapter/move/cutover.js';
import { detach } from '../../../../src/pulsar/adapter/move/detach.js';
import { unusedSinceLoad } from '../../../../src/pulsar/adapter/move/fence-consumers.js';
import { groupMember } from '../../../../src/pulsar/adapter/move/group-member.js';
import { MoveRecords } from '../../../../src/pulsar/adapter/move/record.js';
import { directionNames, keeperOf } from '../../../../src/pulsar/adapter/topic/direction-names.js';

const TOPIC = 'persistent://t/n/a';
const move = { topic: 't/n/a', as: 't/n/a', from: 'old', to: 'new' };
const [PIN, KEEPER] = [directionNames('isthmus', move).pinSubscription, keeperOf('isthmus', move)];
const ok = (value?: unknown) => ({ type: 'ok', value });
const layout = async () => ok({ active: [{ segmentId: 0, legacyTopicName: `${TOPIC}-partition-0` }] });

function endsWith(admin: object): MoveEnds {
  const mark = { topic: TOPIC, segmentId: 0, createdAtMs: 0, partitions: 2 };
  const state = {
    loadMove: async () => ({ version: 1, source: mark, destination: mark }),
    ...{ cursors: () => ({}), audit: () => ({}), progress: () => ({}) },
  };
  return { move, subscriptionPrefix: 'isthmus', from: { admin, state }, to: { admin, state } } as unknown as MoveEnds;
}

afterEach(() => void vi.useRealTimers());

it('only an undo can begin after a topic of the move was deleted', async () => {
  const ends = endsWith({ layout: async () => ({ type: 'notFound' }) });
  await expect(groupMember(ends)).rejects.toThrow('was deleted or has more partitions');
  expect(await groupMember(ends, { isUndo: true })).toMatchObject({ topic: move.topic });
});

it('a client counts once, however many partitions it uses', async () => {
  const partition = (producers: number) => ({
    publishers: Array(producers).fill({}),
    subscriptions: { work: { consumers: [{}, {}] }, idle: { consumers: [] }, [PIN]: { consumers: [{}] } },
  });
  const statistics = async () => ok({ partitions: new Map([partition(3), partition(1)].entries()) });
  const { clients } = await groupMember(endsWith({ classic: { statistics } }), { isUndo: true });
  expect(Object.fromEntries((await clients?.count?.('source')) ?? [])).toEqual({
    'a producer': 3,
    'a consumer of work': 2,
  });
});

it('a subscription is unused since the load only if the broker reports that no consumer has asked for messages', async () => {
  const subscriptions = {
    unloaded: { lastConsumedFlowTimestamp: 0 },
    left: { lastConsumedFlowTimestamp: 5 },
    unknown: {},
  };
  const admin = { layout, read: async () => ok({ subscriptions }) } as unknown as PulsarAdmin;
  expect(await unusedSinceLoad(admin, TOPIC)).toEqual(['unloaded']);
});

it('the record of a group keeps the count of the waiting clients', async () => {
  let stored = '';
  const state = {
    writeMove: async (_store: unknown, _kind: string, record: object) =>
      (stored = JSON.stringify({ version: 1, ...record })),
    loadMove: async () => JSON.parse(stored),
  };
  const records = new MoveRecords(state as unknown as StateTopic, directionNames('isthmus', move).store);
  const group = {
    name: 't/n/*',
    phase: 'stopping',
    keepsClients: true,
    awaited: new Map([['a producer', 2]]),
  } as const;
  await records.setGroup(group);
  expect(await records.group()).toEqual(group);
});

describe('the end of a cut-over', () => {
  it.each([
    ['leaves the pin to a process that releases it, and deletes the keeper', 19_000, ok(), [KEEPER], []],
    ['deletes the pin if no process releases it', undefined, ok(), [PIN, KEEPER], []],
    [
      'warns of a pin that a process keeps',
      undefined,
      { type: 'conflict', reason: 'busy' },
      [PIN],
      [expect.stringContaining(PIN)],
    ],
  ])('%s', async (_, releasedAtMs, answer, deletions, warnings) => {
    vi.useFakeTimers();
    const names = new Map([PIN, KEEPER, 'work'].map((name) => [name, {}]));
    if (releasedAtMs !== undefined) setTimeout(() => names.delete(PIN), releasedAtMs);
    const deletePersistentSubscription = vi.fn(async (_topic: string, _name: string) => answer);
    const detached = detach(
      endsWith({ layout, subscriptions: async () => ok(names), deletePersistentSubscription }),
      TOPIC,
    );
    await vi.advanceTimersByTimeAsync(60_000);
    expect(await detached).toEqual(warnings);
    expect([...new Set(deletePersistentSubscription.mock.calls.map(([, name]) => name))]).toEqual(deletions);
  });

  it('deletes the keeper when a busy broker answers again', async () => {
    vi.useFakeTimers();
    const names = new Map([[KEEPER, {}]]);
    const freeAtMs = Date.now() + 25_000;
    const deletePersistentSubscription = async (_topic: string, name: string) =>
      Date.now() < freeAtMs ? { type: 'unavailable', reason: 'busy' } : ok(names.delete(name));
    const ends = endsWith({ layout, subscriptions: async () => ok(names), deletePersistentSubscription });
    const detached = detach(ends, TOPIC);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(await detached).toEqual([]);
    expect(names.size).toBe(0);
  });
});
