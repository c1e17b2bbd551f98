/** The cursors of pruned segments on a storage. */
import type { CursorRecord } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, vi } from 'vitest';
import { newRecord } from '../../../../src/supervisor/core/replication/index.js';
import { brokerOn, upTo } from '../../../support/storage.js';

const CURRENT = 'topic/orders/cursors/west';
const PRUNED = 'topic/orders/pruned/west';

/** Splits, drains and prunes the segments 0 to 5. Segment 6 is active. */
async function withHistory(ofThird: Partial<CursorRecord> = {}) {
  const storage = { ...memoryStorage() };
  const broker = await brokerOn(storage, { remotes: ['west'] });
  const topic = await broker.createTopic('orders');
  await topic.subscribe('app');
  for (const id of upTo(6)) await topic.split(id);
  const records = new Map<number, CursorRecord>();
  for (const [id, segment] of (await topic.loadLayout()).segments)
    if (id <= 6) records.set(id, { ...newRecord(segment, 5), drained: id < 6, ...(id === 3 && ofThird) });
  const cursors = topic.cursors('west');
  await cursors.write(records);
  expect(await topic.prune()).toEqual(upTo(6));
  const idsIn = async (key: string) => Object.keys(JSON.parse((await storage.get([key]))[0] ?? '{}')).map(Number);
  const write = (id: number, change: Partial<CursorRecord>) =>
    cursors.write(new Map([[id, { ...(records.get(id) as CursorRecord), ...change }]]));
  return { storage, broker, cursors, records, idsIn, write };
}

it('a cursor write touches only one cursor of a pruned segment, and a load returns all of them', async () => {
  const { storage, cursors, records, idsIn, write } = await withHistory();
  expect(await cursors.load()).toEqual(records);
  const update = vi.spyOn(storage, 'update');
  await write(6, { session: 6 });
  expect(update.mock.calls.map(([keys]) => keys)).toEqual([[CURRENT]]);
  expect(await idsIn(CURRENT)).toEqual([0, 6]);
});

it.each<Partial<CursorRecord>>([
  { losses: [{ certainty: 'possible', atMs: 1 }] },
  { stepBack: { side: 'source', atMs: 1 } },
  { incompleteUpTo: { ledgerId: 3n, entryId: 0n } },
])('a pruned cursor with %o stays in the record that earlier releases read', async (report) => {
  expect(await (await withHistory(report)).idsIn(CURRENT)).toEqual([0, 3, 6]);
});

it.each([0, 3])('the cursor of the pruned segment %i fences, changes and goes like any other', async (id) => {
  const { cursors, records, write } = await withHistory();
  expect(await write(id, { session: 4 })).toEqual({ type: 'fenced', session: 5 });
  for (const change of [{ createdAtMs: 1 }, { drained: false }]) {
    await write(id, change);
    expect(await cursors.load()).toEqual(new Map<number, unknown>(records).set(id, { ...records.get(id), ...change }));
  }
  await cursors.write(
    new Map([
      [id, undefined],
      [1, undefined],
    ]),
  );
  expect([...(await cursors.load()).keys()]).toEqual(upTo(7).filter((other) => other !== id && other !== 1));
});

it('the pruned cursors do not come back after an earlier release has removed the others', async () => {
  const { storage, cursors, idsIn, write } = await withHistory();
  await storage.update([CURRENT], () => ({ puts: [], deletes: [CURRENT], appends: [], trims: [] }));
  expect((await cursors.load()).size).toBe(0);
  await write(0, {});
  expect([[...(await cursors.load()).keys()], await idsIn(PRUNED)]).toEqual([[0], []]);
});

it('the deletion of a topic removes the pruned cursors', async () => {
  const { broker, idsIn } = await withHistory();
  expect(await idsIn(PRUNED)).toEqual(upTo(6));
  await broker.deleteTopic('orders');
  expect(await idsIn(PRUNED)).toEqual([]);
});
