/** A segment forgets an old source only after it has been idle for an hour, and refuses new sources beyond its limit. */
import { memoryStorage } from 'isthmus/adapters/memory';
import { DedupWindow, mergeSegments, producerKey } from 'isthmus/core';
import { expect, it } from 'vitest';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { optimisticStorage } from '../../../support/optimistic-storage.js';
import { brokerOn, upTo } from '../../../support/storage.js';

const HOUR_MS = 3_600_000;
const nameOf = (client: number) => producerKey('proxy', { segmentId: client, createdAtMs: client + 1 });

/** A topic to which each of `count` clients has pushed its first batch. Each client looks replaced by the next. */
async function afterClients(count: number, storage = memoryStorage()) {
  const clock = new HandClock();
  const topic = await (await brokerOn(storage, { clock })).createTopic('orders');
  const push = async (client: number, entryId = 0n, segmentId = 0, sourceRange = FULL_RANGE) => {
    let type = '';
    await topic.copyStore().update?.(segmentId, (snapshot) => {
      const window = DedupWindow.restore(snapshot);
      const answer = window.offer(nameOf(client), {
        position: { ledgerId: 0n, entryId },
        previous: undefined,
        sourceRange,
      });
      if (answer.type === 'accept') answer.commit();
      type = answer.type;
      return { entries: [], window: window.snapshot() };
    });
    return type;
  };
  const known = async (segmentId = 0) =>
    Object.keys((await topic.copyStore().segment(segmentId))?.window.producers ?? {});
  for (const client of upTo(count)) await push(client);
  return { clock, topic, push, known };
}

it('each of 200 clients can repeat its batch within an hour', async () => {
  const { clock, push } = await afterClients(200);
  clock.aheadMs = HOUR_MS - 1;
  for (const client of upTo(200).reverse()) expect(await push(client)).toBe('duplicate');
});

it('after an hour, the old clients that have stored nothing are forgotten, and one that has is not', async () => {
  const { clock, push, known } = await afterClients(140);
  clock.aheadMs = HOUR_MS - 1;
  await push(3, 1n);
  clock.aheadMs = HOUR_MS;
  await push(139, 1n);
  expect(await known()).toEqual([3, ...upTo(140).slice(11)].map(nameOf));
});

it('a segment forgets first the sources that were replaced first, and not those that began first', async () => {
  const { clock, push } = await afterClients(0);
  const left = { start: 0, end: 0x7fff };
  const right = { start: 0x8000, end: 0xffff };
  // Source 0 stays active while its neighbour is replaced 139 times.
  await push(0, 0n, 0, left);
  for (const client of upTo(141).slice(1)) await push(client, 0n, 0, right);
  await push(141, 0n, 0, left);
  clock.aheadMs = 2 * HOUR_MS;
  await push(141, 1n, 0, left);
  expect([await push(0, 0n, 0, left), await push(1, 0n, 0, right)]).toEqual(['duplicate', 'accept']);
});

it('the idle time runs on through a split and a merge, unless the client has written to a parent', async () => {
  const { clock, topic, push, known } = await afterClients(140);
  await topic.split(0);
  clock.aheadMs = HOUR_MS - 1;
  await push(3, 1n, 2);
  const layout = await topic.loadLayout();
  await topic.layoutHost().store.commit(layout.epoch, mergeSegments(layout, 1, 2, { nowMs: clock.timeOfDay() }));
  clock.aheadMs = HOUR_MS;
  await push(139, 2n, 3);
  expect(await known(3)).toEqual([3, ...upTo(140).slice(11)].map(nameOf));
});

it('a source beyond the limit is refused until old ones are forgotten, while the known ones go on', async () => {
  const { clock, push } = await afterClients(161, optimisticStorage({ maxOperations: 16, maxBytes: 65_536 }).storage);
  await expect(push(161)).rejects.toThrow(/at most 160 earlier sources .* use isthmus\/forwarding/);
  expect([await push(0), await push(0, 1n)]).toEqual(['duplicate', 'accept']);
  clock.aheadMs = HOUR_MS;
  expect(await push(161)).toBe('accept');
});
