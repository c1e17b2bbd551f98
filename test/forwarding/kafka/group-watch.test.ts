import { expect, it, vi } from 'vitest';
import { type Watched, watchedAfter } from '../../../src/forwarding/kafka/decide/hidden.js';
import { positionAt } from '../../../src/forwarding/kafka/decide/positions.js';
import { GroupWatch } from '../../../src/forwarding/kafka/group-watch.js';
import { ID, SOURCE } from './sample.js';
import { newReporter, newStore } from './store.js';

// Each sighting is STORED/COMMITTED.
it.each([
  ['a window that follows the commits', '1/1 2/2 4/3 4/4 5/5 6/6', 'served'],
  ['a window that moves behind the commits', '1/2 2/3 3/4 4/5 5/6 6/7', 'served'],
  ['a commit that rises once, and a window that stays', '1/1 1/5 1/5 1/5 1/5 1/5 5/5', 'served hidden'],
  ['rising commits and no window', '0/1 0/2 0/3 0/4 0/5', 'served hidden'],
  ['a restore that its owner heals', '5/5 1/6 1/6 1/6 6/6 6/6', 'served'],
  ['a restore that its owner does not heal', '5/5 1/6 1/6 1/6 1/6 1/6 3/6 6/6', 'served lacking served'],
  ['a gap that closes slowly', '1/6 1/6 1/6 1/6 1/6 3/6', 'served lacking'],
  ['a gap from before the start', '1/6 1/6 1/6 1/6 1/6', 'served lacking'],
])('with %s (%s), the states of a partition are: %s', (_, sightings, expected) => {
  const states: string[] = [];
  let watched: Watched | undefined;
  for (const sighting of sightings.split(' ')) {
    const [stored, committed = 0n] = sighting.split('/').map(BigInt);
    watched = watchedAfter(watched, { stored, committed });
    if (watched.state !== states.at(-1)) states.push(watched.state);
  }
  expect(states.join(' ')).toBe(expected);
});

/** The group advances partition 3 under this source. `storedAs` is the window that follows it here. */
function setUp(source: string, storedAs?: string, lastCommit = 1_000n) {
  const { windows } = newStore();
  const { reports, reporter } = newReporter();
  const layout = { clusterId: 'east', topicId: ID.topicId, leaders: Array(4).fill({ epoch: 2 }) };
  let offset = 0n;
  const committed = async () => [{ partition: 3, offset, source }];
  const watch = new GroupWatch({ groupId: 'shop.orders', committed }, new Map(), reporter);
  async function check(times: number, assigned: readonly number[]) {
    for (let done = 0; done < times; done++) {
      if (offset < lastCommit) offset += 10n;
      if (storedAs !== undefined) await windows.raise(new Map([[storedAs, positionAt(2, offset - 1n)]]));
      await watch.check(layout, assigned, windows);
    }
    return watch.adopted;
  }
  return { check, reports, windows };
}

it.each([SOURCE, ''])(
  'a hidden partition with the commit "%s" is reported once, and copied until a rebalance',
  async (source) => {
    const { check, reports } = setUp(source);
    expect(await check(20, [0])).toEqual([3]);
    expect(reports).toMatchObject([{ code: 'sharedGroup', partition: 3 }]);
    expect(await check(1, [0])).toEqual([]);
  },
);

it.each([
  ['it belongs to this member', SOURCE, undefined, [3]],
  ['an earlier release stores it here', '', SOURCE, [0]],
  ['a member with a new restartAt stores it here', `${SOURCE}@5`, `${SOURCE}@5`, [0]],
  ['the commit is for another topic id', SOURCE.replace('0a', 'ff'), undefined, [0]],
])('a partition is not hidden if %s', async (_, source, storedAs, assigned) => {
  const { check, reports } = setUp(source, storedAs);
  expect([await check(20, assigned), reports]).toEqual([[], []]);
});

it('a failure of the destination ends a suspicion', async () => {
  const { check, windows } = setUp(SOURCE);
  await check(4, [0]);
  vi.spyOn(windows, 'read').mockRejectedValueOnce(new Error('shutting down'));
  await expect(check(1, [0])).rejects.toThrow('shutting down');
  expect(await check(4, [0])).toEqual([]);
});

it.each([
  [8n, [3]],
  [9n, []],
])('with 10 committed and the last stored offset %s, the process adopts %j', async (offset, adopted) => {
  const { check, windows } = setUp(SOURCE, undefined, 10n);
  await windows.raise(new Map([[SOURCE, positionAt(2, offset)]]));
  expect(await check(6, [0])).toEqual(adopted);
});
