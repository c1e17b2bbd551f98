import { memoryStorage } from 'isthmus/adapters/memory';
import type { BrokerOptions } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

it.each<[string, Partial<BrokerOptions>, boolean, number[]]>([
  ['keeps all entries by default', {}, false, [0, 1, 2]],
  ['deletes the replicated entries on request', { pruneWithoutConsumers: true }, false, [2]],
  ['deletes them in a chosen topic', { pruneWithoutConsumers: (name) => name === 'orders' }, false, [2]],
  ['keeps them in another topic', { pruneWithoutConsumers: (name) => name !== 'orders' }, false, [0, 1, 2]],
  ['waits for a consumer that has subscribed', { pruneWithoutConsumers: true }, true, [0, 1, 2]],
  ['waits for each remote cluster', { pruneWithoutConsumers: true, remotes: ['west', 'north'] }, false, [0, 1, 2]],
  ['keeps the only copies', { pruneWithoutConsumers: true, remotes: [] }, false, [0, 1, 2]],
])('pruning on a cluster that only produces %s', async (_, given, subscribes, kept) => {
  const options = { remotes: ['west'], ...given };
  const topic = await (await brokerOn(memoryStorage(), options)).createTopic('orders');
  if (subscribes) await topic.subscribe('s');
  for (const i of upTo(3)) await topic.producer('app').send(numbered(i, 1));
  if (options.remotes.includes('west')) await topic.source('west').acknowledge(0, { ledgerId: 0n, entryId: 1n });
  await topic.prune();
  expect(await drain(await topic.subscribe('s'))).toEqual(kept);
});

it('a text is no request to prune', async () => {
  const opening = brokerOn(memoryStorage(), { pruneWithoutConsumers: 'false' as never });
  await expect(opening).rejects.toThrow('pruneWithoutConsumers is "false": must be true or false');
});
